package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// scriptTime is how long the commands of one block may take, together.
const scriptTime = 3 * time.Minute

// book checks that the front page and the chapters are true: the code that they quote,
// the output that they show, the links, and the names of tests, scenes and so on.
func book(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("book", flag.ContinueOnError)
	number := flags.Int("stage", -1, "check only the chapter of this `stage`")
	update := flags.Bool("update", false, "replace output on the pages that has changed")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	pages := append([]stage{w.top()}, w.stages...)
	if *number >= 0 {
		s, err := w.stage(*number)
		if err != nil {
			return err
		}
		pages = []stage{s}
	}
	names, err := w.knownNames()
	if err != nil {
		return err
	}
	found := 0
	for _, s := range pages {
		n, err := w.checkPage(ctx, s, names, *update)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		found += n
	}
	if found > 0 {
		return fmt.Errorf("found %d problems; \"make book UPDATE=1\" replaces output that has changed", found)
	}
	return nil
}

// A checker runs the commands of one page.
type checker struct {
	page
	// work is a copy of the workbook, where the commands run. tmp takes the place of /tmp.
	work, tmp string
	problems  int
	updates   []output
}

// An output takes the place of lines[first:end].
type output struct {
	first, end int
	lines      []string
}

// copyWorkbook makes the copy a repository of its own, so that pages can use "git checkout".
const copyWorkbook = `mkdir "$1" "$2" && cp -R "$0"/* "$1" && cd "$1" && git init -q && git add . && git -c user.name=x -c user.email=x commit -qm copy`

// checkPage prints what is wrong in the chapter of a stage, and returns how much it is.
func (w workbook) checkPage(ctx context.Context, s stage, names []nameKind, update bool) (problems int, err error) {
	file := filepath.Join(s.dir, "README.md")
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	scratch, err := os.MkdirTemp("", "workbook-book-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch)
	c := checker{work: filepath.Join(scratch, "workbook"), tmp: filepath.Join(scratch, "tmp")}
	if c.page, err = parsePage(s, string(text)); err != nil {
		return 0, err
	}
	setUp := exec.CommandContext(ctx, "bash", "-c", copyWorkbook, w.root, c.work, c.tmp)
	if out, err := setUp.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("copying the workbook: %w: %s", err, out)
	}
	c.checkNames(names)
	c.checkLinks()
	if err := c.checkQuotes(w); err != nil {
		return 0, err
	}
	for _, s := range c.sessions {
		if err := c.play(ctx, s); err != nil {
			return 0, err
		}
	}
	if update && len(c.updates) > 0 {
		slices.SortFunc(c.updates, func(a, b output) int { return b.first - a.first }) // from the end, so that indexes stay right
		for _, u := range c.updates {
			c.lines = slices.Replace(c.lines, u.first, u.end, u.lines...)
		}
		err = os.WriteFile(file, []byte(strings.Join(c.lines, "\n")), 0o644)
	}
	return c.problems, err
}

// report prints a problem in lines[i].
func (c *checker) report(i int, format string, args ...any) {
	c.problems++
	fmt.Printf("%s:%d: %s\n", filepath.Join(c.stage.name, "README.md"), i+1, fmt.Sprintf(format, args...))
}

// endOfOutput is a command that no lab has. The error message that names it marks the
// end of the output before it.
const endOfOutput = "end-of-output"

var (
	labEnd   = regexp.MustCompile(`(?m)^line \d+: ` + endOfOutput + `.*\n`)
	labError = regexp.MustCompile(`(?m)^line \d+: .*: error .*\n`) // repeats an error response
)

// commandFailed follows the output of a command whose exit status isn't 0.
const commandFailed = "command-failed"

// failedOutput matches the output of a command that failed, or that tested nothing.
var failedOutput = regexp.MustCompile(commandFailed + `|no tests to run`)

// unchecked reports whether a shell command's output isn't compared with the page. It must at least succeed then.
func (s session) unchecked(command example) bool {
	if s.lab || s.output != nil {
		return false
	}
	return command.first == command.end || command.mark == "not compared"
}

// play runs the commands of a session and compares their output with the page.
func (c *checker) play(ctx context.Context, s session) error {
	script := "unset MAKEFLAGS MFLAGS MAKELEVEL STAGE UPDATE\n"
	for _, command := range s.steps {
		switch {
		case !s.lab && s.unchecked(command):
			script += command.typed + "\n[ $? = 0 ] || echo " + commandFailed + "\nprintf '\\0'\n"
		case !s.lab:
			script += command.typed + "\nprintf '\\0'\n"
		case command.shell:
			script += command.typed + "\necho " + endOfOutput + "\n"
		default:
			script += "cat <<'" + endOfOutput + "'\n" + command.typed + "\n" + endOfOutput + "\necho " + endOfOutput + "\n"
		}
	}
	if s.lab {
		script = "{\n" + script + "} | go run ./" + c.stage.name + " lab 2>&1"
	}
	text, err := c.bash(ctx, strings.ReplaceAll(script, "/tmp/", c.tmp+"/"))
	if err != nil {
		c.report(s.steps[0].first-1, "%v", err)
		return ctx.Err()
	}
	if s.lab {
		text = labError.ReplaceAllString(labEnd.ReplaceAllString(text, "\x00"), "")
	}
	outputs := strings.Split(strings.ReplaceAll(text, c.tmp+"/", "/tmp/"), "\x00")
	for i, command := range s.steps {
		if i >= len(outputs)-1 {
			c.report(command.first-1, "the shell or the lab ended before this command")
			return nil
		}
		if s.unchecked(command) && failedOutput.MatchString(outputs[i]) {
			c.report(command.first-1, "%s\nfails:\n%s", command.typed, outputs[i])
		}
		if command.first < command.end {
			c.compare(command, outputs[i])
		}
	}
	if s.output != nil {
		c.compare(*s.output, strings.Join(outputs, ""))
	}
	return nil
}

// bash runs a script and returns its output. Nothing that the script starts outlives it.
func (c *checker) bash(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, scriptTime, fmt.Errorf("the commands took longer than %v", scriptTime))
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir, cmd.Env = c.work, append(os.Environ(), "GOFLAGS=-trimpath") // all copies share one build cache
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	kill := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Cancel, cmd.WaitDelay = kill, time.Second
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		return "", err
	}
	kill() // what it left in the background; the exit status doesn't matter, the output shows errors
	return string(out), context.Cause(ctx)
}

// compare compares the output of a command with what the page shows.
func (c *checker) compare(s example, text string) {
	var got []string
	if text = strings.TrimRight(text, "\n"); text != "" {
		got = strings.Split(text, "\n")
	}
	want := c.lines[s.first:s.end]
	if s.mark == "not compared" || regexp.MustCompile(`^`+pattern(want, s.varies)+`$`).MatchString(normalize(got, s.varies)) {
		return
	}
	c.report(s.first-1, "%s\nreally prints\n    %s", strings.TrimSpace(c.lines[s.first-1]), strings.Join(got, "\n    "))
	c.updates = append(c.updates, output{s.first, s.end, got})
}

// fleeting matches what differs between two runs, on any page.
var fleeting = regexp.MustCompile(strings.Join([]string{
	`\b\d+(\.\d+)? ?(µs|ms|s)\b`, // times
	`\(cached\)`,                 // in place of a test's time
	`127\.0\.0\.1:\d+`,           // ports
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
		b.WriteString(fleeting.ReplaceAllString(strings.Join(strings.Fields(line), " "), "~") + "\n")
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
