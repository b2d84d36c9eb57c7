package book

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
)

const (
	// separator follows the output of each command.
	separator = "\x00"

	// endOfOutput is a command that no lab has. The error that names it becomes the separator.
	endOfOutput = "end-of-output"

	// commandFailed follows the output of a command that had to succeed, and didn't.
	commandFailed = "command-failed"
)

var (
	labEnd   = regexp.MustCompile(`(?m)^line \d+: ` + endOfOutput + `.*\n`)
	labError = regexp.MustCompile(`(?m)^line \d+: .*: error .*\n`) // repeats an error response

	// failedOutput matches the output of a command that failed, or that tested nothing.
	failedOutput = regexp.MustCompile(commandFailed + `|no tests to run`)
)

// checkSessions runs the page's commands, and compares their output with the page.
func (c *checker) checkSessions(ctx context.Context) error {
	// This isn't in TMPDIR, because it replaces /tmp in commands that have no quotes around it.
	temp, err := os.MkdirTemp("/tmp", "workbook-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	box, err := newSandbox(temp, c.files)
	if err != nil {
		return fmt.Errorf("copying the workbook: %w", err)
	}

	for _, s := range c.sessions {
		line := s.commands[0].output.first - 1
		output, err := s.run(ctx, box)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			c.report(line, "%v", err)
		default:
			c.checkOutput(s, output)
		}

		if changed := box.changed(c.files); len(changed) > 0 {
			c.report(line, "these commands must leave the reader's files alone: %s", strings.Join(changed, " "))
			return nil // later commands would run other code
		}
	}
	return nil
}

// run returns the output of the commands, with a separator after each.
func (s *session) run(ctx context.Context, box sandbox) (string, error) {
	if s.lab == "" {
		return box.run(ctx, s.shellScript())
	}

	output, err := box.run(ctx, s.labScript())
	output = labEnd.ReplaceAllString(output, separator)
	return labError.ReplaceAllString(output, ""), err
}

func (s *session) shellScript() string {
	var lines []string
	for _, cmd := range s.commands {
		lines = append(lines, cmd.typed)
		if s.mustSucceed(cmd) {
			lines = append(lines, "[ $? = 0 ] || echo "+commandFailed)
		}
		lines = append(lines, `printf '\0'`)
	}
	return strings.Join(lines, "\n")
}

func (s *session) labScript() string {
	var lines []string
	for _, cmd := range s.commands {
		if cmd.forShell {
			lines = append(lines, cmd.typed)
		} else {
			lines = append(lines, "cat <<'TYPED'", cmd.typed, "TYPED")
		}
		lines = append(lines, "echo "+endOfOutput)
	}
	return fmt.Sprintf("{\n%s\n} | %s 2>&1", strings.Join(lines, "\n"), s.lab)
}

// mustSucceed reports whether a command is judged by its exit status, because its output isn't compared.
func (s *session) mustSucceed(cmd command) bool {
	if s.lab != "" || s.output != nil {
		return false
	}
	return cmd.output.isEmpty() || cmd.output.mark == notCompared
}

func (c *checker) checkOutput(s *session, output string) {
	outputs := strings.Split(output, separator)
	finished := len(outputs) - 1

	for i, cmd := range s.commands {
		line := cmd.output.first - 1
		if i >= finished {
			c.report(line, "the shell or the lab ended before this command")
			return
		}

		if s.mustSucceed(cmd) && failedOutput.MatchString(outputs[i]) {
			c.report(line, "%s\nfails:\n%s", cmd.typed, outputs[i])
		}
		if !cmd.output.isEmpty() {
			c.compare(cmd.output, outputs[i])
		}
	}

	if s.output != nil {
		c.compare(*s.output, strings.Join(outputs, ""))
	}
}

// compare compares what the page shows with the real output.
func (c *checker) compare(shown block, output string) {
	if shown.mark == notCompared {
		return
	}

	var got []string
	output = strings.TrimRight(output, "\n")
	if output != "" {
		got = strings.Split(output, "\n")
	}

	want := regexp.MustCompile(`^` + pattern(c.lines[shown.first:shown.end], shown.varies) + `$`)
	if want.MatchString(normalize(got, shown.varies)) {
		return
	}

	above := shown.first - 1
	c.report(above, "%s\nreally prints\n    %s", strings.TrimSpace(c.lines[above]), strings.Join(got, "\n    "))
	c.updates = append(c.updates, replacement{first: shown.first, end: shown.end, lines: got})
}

// fleeting matches what differs between two runs, on any page.
var fleeting = regexp.MustCompile(strings.Join([]string{
	`\b\d+(\.\d+)? ?(µs|ms|s)\b`, // times
	`\(cached\)`,                 // in place of a test's time
	`127\.0\.0\.1:\d+`,           // ports
	`_test\.go:\d+`,              // lines of tests
	`^[0-9a-f]{8} \{`,            // checksums
	`^n\d+ running .*`,           // a node's role, term and leader
}, "|"))

// normalize returns the lines with equal spaces, and with "~" for all that may differ.
func normalize(lines []string, varies []*regexp.Regexp) string {
	var b strings.Builder
	for _, line := range lines {
		for _, v := range varies {
			line = v.ReplaceAllString(line, "~")
		}
		line = strings.Join(strings.Fields(line), " ")
		line = fleeting.ReplaceAllString(line, "~")
		b.WriteString(line + "\n")
	}
	return b.String()
}

// pattern returns a regular expression for normalized lines. A line "..." stands for
// any number of lines.
func pattern(lines []string, varies []*regexp.Regexp) string {
	quoted := "\n" + regexp.QuoteMeta(normalize(lines, varies))
	return anyLines.ReplaceAllString(quoted, "\n(?:.*\n)*")[1:]
}

var anyLines = regexp.MustCompile(`\n(?:// )?\\\.\\\.\\\.(?:\n|$)`)
