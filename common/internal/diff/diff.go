package diff

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"

	"golang.org/x/term"
)

// diff shows the step between two stages, or a table of all steps.
func diff(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("diff", flag.ContinueOnError)
	from := flags.Int("from", -1, "the earlier stage's `number`")
	to := flags.Int("to", -1, "the later stage's `number`")
	tests := flags.Bool("tests", false, "show tests too")
	file := flags.String("file", "", "show only this `path` inside the stage, such as raft/raft.go")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	if *from < 0 && *to < 0 {
		return w.stepTable(os.Stdout)
	}
	earlier, err := w.stage(*from)
	if err != nil {
		return err
	}
	later, err := w.stage(*to)
	if err != nil {
		return err
	}
	differences, err := w.compare(earlier, later)
	if err != nil {
		return err
	}
	var shown []difference
	for _, d := range differences {
		if *file == d.path || *file == "" && (isCode(d.path) || *tests && strings.HasSuffix(d.path, "_test.go")) {
			shown = append(shown, d)
		}
	}
	if len(shown) == 0 {
		return fmt.Errorf("stages %d and %d don't differ in %s", *from, *to, *file)
	}
	return showDiff(ctx, shown, earlier, later)
}

// parseFlags parses the flags of a command that takes no other arguments.
func parseFlags(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return errUsage
	}
	if flags.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "unexpected argument %q; options start with -\n", flags.Arg(0))
		return errUsage
	}
	return nil
}

// showDiff lets git compare both versions, color the result and start the pager. It
// works on copies, in which import paths don't differ.
func showDiff(ctx context.Context, shown []difference, from, to stage) error {
	steps, err := parseSteps(stepsText)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "workbook-diff-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	differs := make(map[string]bool)
	for _, d := range shown {
		differs[d.path] = true
		err := errors.Join(writeFile(filepath.Join(dir, from.name, d.path), d.before), writeFile(filepath.Join(dir, to.name, d.path), d.after))
		if err != nil {
			return err
		}
	}
	var list, patterns string
	for _, s := range steps {
		for _, f := range s.files {
			if from.number <= s.from && s.to <= to.number && differs[f.path] {
				list += fmt.Sprintf("%-23s %s\n", f.path, f.note)
				patterns += "*/" + f.path + "\n"
			}
		}
	}
	list += "\n"
	err = errors.Join(writeFile(filepath.Join(dir, "order"), []byte(patterns)), writeFile(filepath.Join(dir, "list"), []byte(list)))
	if err != nil {
		return err
	}
	git := exec.CommandContext(ctx, "git", "diff", "--no-index", "--no-prefix", "-Oorder", from.name, to.name)
	git.Dir, git.Stdin, git.Stdout, git.Stderr = dir, os.Stdin, os.Stdout, os.Stderr
	if !term.IsTerminal(int(os.Stdout.Fd())) {
		if _, err := os.Stdout.WriteString(list); err != nil {
			return err
		}
	} else if pager, err := exec.CommandContext(ctx, "git", "var", "GIT_PAGER").Output(); err == nil {
		git.Env = append(os.Environ(), "GIT_PAGER=cat list - | "+strings.TrimSpace(string(pager)))
	}
	err = git.Run()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if ok && (exit.ExitCode() == 1 || exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGPIPE) {
		return nil // they differ, or the reader has seen enough
	}
	return err
}

// writeFile writes text and creates the directory. No text means no file.
func writeFile(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil || text == nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}

// stepTable prints the size of each step.
func (w workbook) stepTable(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "step\tfiles +\t~\t-\tlines +\t-\ttotal\t")
	for i, to := range w.stages {
		name, from := fmt.Sprint(to.number), stage{}
		if i > 0 {
			from = w.stages[i-1]
			name = fmt.Sprintf("%d→%d", from.number, to.number)
		}
		differences, err := w.compare(from, to)
		if err != nil {
			return err
		}
		var added, changed, removed int
		for _, d := range differences {
			switch {
			case !isCode(d.path):
			case d.before == nil:
				added++
			case d.after == nil:
				removed++
			default:
				changed++
			}
		}
		plus, minus := size(differences)
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t\n", name, added, changed, removed, plus, minus, plus+minus)
	}
	return t.Flush()
}
