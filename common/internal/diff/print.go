package diff

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"raftworkbook/common/lab/prompt"
)

// A printer collects the text of "make diff". Changes have the unified format.
type printer struct {
	strings.Builder
	color bool
}

// A style is an ANSI escape sequence.
type style string

const (
	plain   style = ""
	bold    style = "\x1b[1m"
	inverse style = "\x1b[1;7m"
	red     style = "\x1b[31m"
	green   style = "\x1b[32m"
	cyan    style = "\x1b[36m"
	reset   style = "\x1b[m"
)

var lineStyles = map[Kind]style{Same: plain, Removed: red, Added: green}

func (p *printer) line(s style, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if p.color && s != plain {
		text = string(s) + text + string(reset)
	}
	p.WriteString(text + "\n")
}

// table prints the size of each step.
func (p *printer) table(steps []Step) {
	const row = "%-17s  %-24s  %5v  %11v  %7v"
	p.line(bold, row, "to see a step", "it leads to", "parts", "lines added", "removed")

	for _, step := range steps {
		command := fmt.Sprintf("make diff STAGE=%d", step.To.Number)
		added, removed := Size(step.Parts...)
		p.line(plain, row, command, step.To.Name, len(step.Parts), added, removed)
	}
}

// contents prints the title and size of each part.
func (p *printer) contents(step Step) {
	const row = "%4v  %-50s  %11v  %7v"
	title := fmt.Sprintf("from stage %d to %d", step.From.Number, step.To.Number)
	p.line(bold, row, "part", title, "lines added", "removed")

	for i, part := range step.Parts {
		added, removed := Size(part)
		p.line(plain, row, i+1, part.Title, added, removed)
	}
	p.line(plain, "\nAdd PART=1 to see one part alone, or TESTS=1 to see the tests too.")
	p.line(plain, "A file can be in several parts. § cites the Raft paper, D§ the dissertation.\n")
}

// parts prints the parts that aren't empty.
func (p *printer) parts(step Step) {
	for i, part := range step.Parts {
		if len(part.Files) == 0 {
			continue
		}

		p.line(inverse, "== Part %d of %d: %s ==", i+1, len(step.Parts), part.Title)
		if part.Note != "" {
			p.line(plain, "%s", part.Note)
		}
		p.line(plain, "")

		for _, file := range part.Files {
			p.file(step, file)
		}
	}
}

// tests prints the commands that run the new tests, part by part.
func (p *printer) tests(step Step, withNames bool) {
	list := &printer{color: p.color}
	for i, part := range step.Parts {
		list.testsOf(fmt.Sprintf("Part %d: %s", i+1, part.Title), part.Tests, withNames)
	}
	list.testsOf("Several parts together", step.Tests, withNames)
	if list.Len() == 0 {
		return
	}

	p.line(inverse, "== New tests ==")
	if !withNames {
		p.line(plain, "A command may run some older ones too. TESTS=1 shows their names and code.")
	}
	p.WriteString(list.String())
}

func (p *printer) testsOf(title string, packages []Tests, withNames bool) {
	count := 0
	for _, tests := range packages {
		count += len(tests.Names)
	}
	if count == 0 {
		return
	}

	p.line(plain, "")
	p.line(bold, "%s (%d)", title, count)
	for _, tests := range packages {
		p.line(cyan, "  %s", tests.Command())
		if withNames {
			p.line(plain, "    %s", strings.Join(tests.Names, "\n    "))
		}
	}
}

func (p *printer) file(step Step, file File) {
	before := step.From.Name + "/" + file.Path
	after := step.To.Name + "/" + file.Path
	switch file.Kind {
	case Added:
		before = "/dev/null"
	case Removed:
		after = "/dev/null"
	}
	p.line(bold, "--- %s", before)
	p.line(bold, "+++ %s", after)

	for _, hunk := range file.Hunks {
		p.line(cyan, "%s", hunkHeader(hunk))
		for _, line := range hunk {
			p.line(lineStyles[line.Kind], "%c%s", line.Kind, line.Text)
		}
	}
	p.line(plain, "")
}

func hunkHeader(hunk []Line) string {
	count := map[Kind]int{}
	for _, line := range hunk {
		count[line.Kind]++
	}

	first := hunk[0]
	before := lineRange(first.Before, count[Same]+count[Removed])
	after := lineRange(first.After, count[Same]+count[Added])
	return strings.TrimSpace(fmt.Sprintf("@@ -%s +%s @@ %s", before, after, subject(hunk)))
}

// subject names the first thing that a hunk changes.
func subject(hunk []Line) string {
	for _, line := range hunk {
		if line.Kind != Same && len(line.names) > 0 {
			return line.names[len(line.names)-1]
		}
	}
	return ""
}

// lineRange names the first line of a range, or the line above an empty range.
func lineRange(above, length int) string {
	if length == 0 {
		return fmt.Sprintf("%d,0", above)
	}
	return fmt.Sprintf("%d,%d", above+1, length)
}

func isTerminal(out io.Writer) bool {
	return os.Getenv("TERM") != "dumb" && prompt.IsScreen(out)
}

func hasColor(out io.Writer) bool {
	return isTerminal(out) && os.Getenv("NO_COLOR") == ""
}

// page writes text, in a terminal through $PAGER or less. Ctrl-C is the pager's business.
func page(out io.Writer, text string) error {
	program := os.Getenv("PAGER")
	if _, err := exec.LookPath("less"); err == nil && program == "" {
		program = "less"
	}
	_, noShell := exec.LookPath("sh") // as on Windows
	if program == "" || noShell != nil || !isTerminal(out) {
		_, err := io.WriteString(out, text)
		return err
	}

	pager := exec.Command("sh", "-c", "exec env "+program)
	pager.Env = append(os.Environ(), "LESS=-FRX -x5,9 "+os.Getenv("LESS")) // colors, and narrow tabs
	pager.Stdin = strings.NewReader(text)
	pager.Stdout = out
	pager.Stderr = os.Stderr
	if err := pager.Run(); err != nil {
		return fmt.Errorf("the pager %q failed: %w; export PAGER=cat to do without one", program, err)
	}
	return nil
}
