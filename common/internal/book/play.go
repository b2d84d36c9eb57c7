package book

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
)

// typingTime is the time that a slow reader takes to type a line. It's long enough for a node's timers to fire.
const typingTime = 2 * time.Second

// errGaveUp means that the rest of a page can't be played because of a problem that has already been reported.
var errGaveUp = errors.New("gave up")

// A reader types the commands of one page.
type reader struct {
	*checker
	workbook string              // the directory of a temporary copy of the workbook
	labs     map[string][]string // the in-memory replacement for each command that opens a lab

	shell   *terminal
	lab     *terminal   // nil if no prompt is open
	opened  pageStep    // the step that opened the lab
	servers []*terminal // the commands that keep running
}

// play runs the page's commands in a fresh copy of the workbook under temp, and compares their output with the page.
func (c *checker) play(ctx context.Context, temp string, labs map[string][]string) (err error) {
	if len(c.sections) == 0 {
		return nil
	}

	r := reader{checker: c, labs: labs, workbook: filepath.Join(temp, "workbook")}
	defer os.RemoveAll(r.workbook)
	if err := r.copyWorkbook(); err != nil {
		return fmt.Errorf("copying the workbook: %w", err)
	}

	for range max(c.options.Times, 1) {
		if err = r.playPage(ctx); err != nil {
			break
		}
	}
	if errors.Is(err, errGaveUp) {
		return nil
	}
	return err
}

func (r *reader) copyWorkbook() error {
	if err := stages.WriteTree(r.workbook, r.files); err != nil {
		return err
	}

	for path, text := range r.files {
		if !bytes.HasPrefix(text, []byte("#!")) {
			continue
		}
		if err := os.Chmod(filepath.Join(r.workbook, path), 0o755); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) playPage(ctx context.Context) (err error) {
	r.shell, err = openTerminal(r.workbook, "bash")
	if err != nil {
		return err
	}
	defer r.shell.close()
	defer r.leaveLab()

	for _, s := range r.sections {
		open, opened := r.lab, r.opened
		if err := r.playSection(ctx, s); err != nil {
			return err
		}
		if !r.options.Slow {
			continue
		}

		if err := r.returnTo(ctx, open, opened); err != nil {
			return err
		}
		if err := r.playSection(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// returnTo reopens the lab that was open before a section, if the section left it. open is nil if no lab was open.
func (r *reader) returnTo(ctx context.Context, open *terminal, opened pageStep) error {
	if open == r.lab {
		return nil
	}
	if open == nil {
		r.leaveLab()
		return nil
	}
	_, err := r.openLab(ctx, opened)
	return err
}

func (r *reader) playSection(ctx context.Context, s section) error {
	defer r.stopServers(regexp.MustCompile(``))

	for _, step := range s {
		output, err := r.take(ctx, step)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			r.report(step.line(), "%s\n%v%s", step.typed, err, indented(output))
			return errGaveUp
		}
	}

	if changed := r.changedFiles(); len(changed) > 0 {
		r.report(s[0].line(), "this section must not change the reader's files: %s", strings.Join(changed, " "))
		return errGaveUp
	}
	return nil
}

// take performs one step and reports any mismatch in its output. An error means that the step couldn't be performed, in
// which case output may show why.
func (r *reader) take(ctx context.Context, s pageStep) (output []string, err error) {
	if r.options.Times > 0 && !s.inMemory {
		return nil, nil
	}
	if r.options.Slow {
		r.pause(ctx)
	}

	switch s.action {
	case openLab:
		return r.openLab(ctx, s)
	case typeInLab:
		return r.typeInLab(ctx, s)
	case typeInShell:
		return r.typeInShell(ctx, s)
	case startServer:
		return nil, r.startServer(s.typed)
	case readServer:
		return r.readServer(ctx, s)
	case stopServers:
		r.stopServers(s.servers)
	}
	return nil, nil
}

// pause waits for typingTime. An in-memory lab runs in virtual time, so it's told to sleep instead, and anything that
// it prints in the meantime is discarded.
func (r *reader) pause(ctx context.Context) {
	if r.lab != nil && r.opened.inMemory {
		r.lab.askLab(ctx, fmt.Sprint("sleep ", typingTime))
	} else {
		time.Sleep(typingTime)
	}
}

func (r *reader) openLab(ctx context.Context, s pageStep) (output []string, err error) {
	r.leaveLab()

	r.opened = s
	if s.inMemory {
		r.lab, err = openProgram(r.workbook, r.labs[s.typed])
	} else {
		r.lab, err = openTerminal(r.workbook, "export "+lab.Patiently+"; "+s.typed)
	}
	if err != nil {
		return nil, err
	}
	return r.lab.askLab(ctx, "") // waits for the prompt
}

func (r *reader) leaveLab() {
	r.lab.close()
	r.lab = nil
}

func (r *reader) typeInLab(ctx context.Context, s pageStep) ([]string, error) {
	if r.lab == nil {
		return nil, errors.New(`no prompt is open; begin with "$ make run"`)
	}
	if s.typed == "exit" {
		r.leaveLab()
		return nil, nil
	}

	output, err := r.lab.askLab(ctx, s.typed)
	if err == nil {
		r.compare(s, output)
	}
	return output, err
}

func (r *reader) typeInShell(ctx context.Context, s pageStep) ([]string, error) {
	output, succeeded, err := r.shell.askShell(ctx, s.typed)
	if err != nil {
		return output, err
	}

	testedNothing := strings.Contains(indented(output), "no tests to run")
	if !s.output.isEmpty() {
		r.compare(s, output)
	} else if !succeeded || testedNothing {
		r.report(s.line(), "%s\nfails%s", s.typed, indented(output))
	} else if promisesStory.MatchString(s.typed) && !strings.Contains(indented(output), "✓ ") {
		r.report(s.line(), "%s\nprints no explanation; begin the test with rule.Tell, or give its script a rule",
			s.typed)
	}
	return output, nil
}

var promisesStory = regexp.MustCompile(`^go test .*-v\b`)

func (r *reader) startServer(command string) error {
	r.leaveLab() // the lab uses the same ports

	server, err := openTerminal(r.workbook, command)
	if err != nil {
		return err
	}
	r.servers = append(r.servers, server)
	return nil
}

// readServer waits until a server has printed the output that the page shows or, if the page shows none, until it
// announces that it's listening. Any other line could be a warning, or the error that it exits with.
func (r *reader) readServer(ctx context.Context, s pageStep) ([]string, error) {
	i := slices.IndexFunc(r.servers, func(t *terminal) bool { return t.command == s.typed })
	return r.servers[i].readUntil(ctx, func(output []string) bool {
		if s.output.isEmpty() {
			return strings.Contains(output[len(output)-1], " listening on ")
		}
		return r.shows(s.output, output)
	})
}

func (r *reader) stopServers(commands *regexp.Regexp) {
	var running []*terminal
	for _, server := range r.servers {
		if commands.MatchString(server.command) {
			server.close()
		} else {
			running = append(running, server)
		}
	}
	r.servers = running
}

// changedFiles returns the paths of the files that were modified or deleted in the copy of the workbook.
func (r *reader) changedFiles() []string {
	var paths []string
	for path, original := range r.files {
		text, err := os.ReadFile(filepath.Join(r.workbook, path))
		if err != nil || !bytes.Equal(text, original) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}
