package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// learn lets the reader write the functions of a stage, one after the other. The workbook's versions stand in for those
// that aren't written yet.
func learn(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("learn", flag.ContinueOnError)
	number := flags.Int("stage", 3, "the `stage` to write")
	dir := flags.String("dir", filepath.Join(w.root, "mine"), "the `directory` for the reader's code")
	sample := flags.Int("check", 0, "instead, see the tests of so `many` random exercises fail while the function is empty")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	s, err := w.stage(*number)
	if err != nil {
		return err
	}
	if *sample > 0 {
		return w.checkExercises(ctx, s, *sample)
	}
	l, err := w.newLesson(s, *dir)
	if err != nil {
		return err
	}
	return l.run(ctx, os.Stdin)
}

// checkExercises sees the tests of some exercises fail while their function is empty.
func (w workbook) checkExercises(ctx context.Context, s stage, count int) error {
	all, err := w.exercises(s)
	if err != nil {
		return err
	}
	var trials []trial
	for _, i := range rand.Perm(len(all))[:min(count, len(all))] {
		b, err := all[i].asBug(s)
		if err != nil {
			return err
		}
		trials = append(trials, trial{b, s})
	}
	return tryAll(ctx, trials)
}

// A lesson is a reader's work on a stage. The exported fields are kept in a file.
type lesson struct {
	stage, own stage // the workbook's, and the reader's
	exercises  []exercise
	file       string
	tested     time.Time     // when the code that was tested last was saved
	timeout    time.Duration // for the tests of one function

	Done    map[string]string // solved or skipped, by exercise
	Current string            // the exercise whose function is empty, or was
	Hints   int               // that the reader has seen for it
}

// newLesson continues the lesson on a stage in dir, or begins it.
func (w workbook) newLesson(s stage, dir string) (*lesson, error) {
	all, err := w.exercises(s)
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	own, err := w.copyStage(s, dir)
	if err != nil {
		return nil, err
	}
	l := &lesson{stage: s, own: own, exercises: all, file: filepath.Join(own.dir, "progress.json"), timeout: 10 * time.Second, Done: map[string]string{}}
	text, err := os.ReadFile(l.file)
	if errors.Is(err, os.ErrNotExist) {
		return l, l.emptyAll()
	}
	if err == nil {
		err = json.Unmarshal(text, l)
	}
	return l, err
}

// emptyAll empties the functions, so that the file with the current one doesn't give away the next.
func (l *lesson) emptyAll() error {
	for _, e := range l.exercises {
		p, err := findFunction(l.own.dir, e.pkg, e.decl)
		if err != nil {
			return err
		}
		if err := l.keepAttempt(e, p); err != nil {
			return err
		}
		src, err := p.empty()
		if err != nil {
			return err
		}
		if err := os.WriteFile(p.file, src, 0o644); err != nil {
			return err
		}
	}
	return l.save()
}

// keepAttempt adds a function to attempts.txt before it's overwritten, if the reader has written any of it.
func (l *lesson) keepAttempt(e exercise, p place) error {
	solution, err := findFunction(l.stage.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	isEmpty := strings.HasSuffix(p.text(), "{\n\t"+notWritten+"\n}")
	if isEmpty || p.text() == solution.text() {
		return nil
	}

	file := filepath.Join(l.own.dir, "attempts.txt")
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	fmt.Printf("Keeping your version of %s in %s.\n", e.decl, shortPath(file))
	_, err = fmt.Fprintf(f, "// %s\n%s\n\n", e, p.text())
	return errors.Join(err, f.Close())
}

const (
	keys     = "h hint   s skip   w watch your code fail   r run the cluster with your code   l list   q quit"
	pollTime = 200 * time.Millisecond
)

func (l *lesson) run(ctx context.Context, in io.Reader) error {
	fmt.Printf("Your copy of stage %d is in %s. Delete it to start again.\n", l.stage.number, shortPath(l.own.dir))
	fmt.Println("Save a file to test it. Remove the _ before an import that you need.")
	if l.stage.number >= firstPaperStage {
		fmt.Println("You needn't call because or n.tracer. They only explain decisions: without them, traces say less.")
	}
	lines, resume := make(chan string), make(chan struct{})
	go readLines(ctx, in, lines, resume)
	poll := time.NewTicker(pollTime)
	defer poll.Stop()
	for ctx.Err() == nil {
		i := slices.IndexFunc(l.exercises, func(e exercise) bool { return l.Done[e.String()] == "" })
		if i < 0 {
			fmt.Printf("You have been through all %d functions of stage %d.\n", len(l.exercises), l.stage.number)
			return nil
		}
		e := l.exercises[i]
		if e.String() != l.Current {
			l.Current, l.Hints, l.tested = e.String(), 0, time.Time{}
			if err := l.save(); err != nil {
				return err
			}
		}
		if l.tested.IsZero() {
			if err := l.introduce(i); err != nil {
				return err
			}
		}
		var err error
		select {
		case <-ctx.Done():
		case line, more := <-lines:
			if !more || line == "q" {
				return nil
			}
			err = l.command(ctx, e, line)
			resume <- struct{}{}
		case <-poll.C:
			err = l.poll(ctx, e)
		}
		if err != nil {
			fmt.Println(err)
		}
	}
	return nil
}

// readLines sends the lines of the input. It reads the next only after resume: another program may want the terminal.
func readLines(ctx context.Context, in io.Reader, lines chan<- string, resume <-chan struct{}) {
	defer close(lines)
	for scanner := bufio.NewScanner(in); scanner.Scan(); {
		select {
		case lines <- strings.TrimSpace(scanner.Text()):
			<-resume
		case <-ctx.Done():
			return
		}
	}
}

func (l *lesson) save() error {
	text, err := json.MarshalIndent(l, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(l.file, append(text, '\n'), 0o644)
}

// introduce says what to do next.
func (l *lesson) introduce(i int) error {
	e := l.exercises[i]
	p, err := findFunction(l.own.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	l.tested = time.Unix(0, 1)
	if info, err := os.Stat(p.file); err == nil && strings.Contains(p.text(), notWritten) {
		l.tested = info.ModTime()
	}
	line := strings.Count(string(p.src[:p.start]), "\n") + 1
	fmt.Printf("\n%d of %d: write %s\n%s:%d\n%s\n", i+1, len(l.exercises), e.decl, shortPath(p.file), line, keys)
	return nil
}

// shortPath is the path from the current directory, if the file is in it.
func shortPath(file string) string {
	if here, err := os.Getwd(); err == nil {
		if short, err := filepath.Rel(here, file); err == nil && filepath.IsLocal(short) {
			return short
		}
	}
	return file
}

func (l *lesson) command(ctx context.Context, e exercise, line string) error {
	switch line {
	case "h":
		return l.hint(e)
	case "s":
		return l.skip(e)
	case "w":
		return l.record(ctx, e)
	case "r":
		return l.runCluster(ctx)
	case "l":
		for _, e := range l.exercises {
			fmt.Printf("%-8s %s\n", l.Done[e.String()], e)
		}
	default:
		fmt.Println(keys)
	}
	return nil
}

func (l *lesson) runCluster(ctx context.Context) error {
	m, err := l.build()
	if err != nil {
		return err
	}
	defer m.remove()
	cmd := m.command(ctx, "run", ".")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd.Run()
}

// skip takes the workbook's version.
func (l *lesson) skip(e exercise) error {
	solution, err := findFunction(l.stage.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	p, err := findFunction(l.own.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	if err := l.keepAttempt(e, p); err != nil {
		return err
	}
	src, err := p.replace(solution.text())
	if err != nil {
		return err
	}
	l.Done[e.String()] = "skipped"
	return errors.Join(os.WriteFile(p.file, src, 0o644), l.save())
}

var (
	bodyComment = regexp.MustCompile(`(?m)^\s*//.*$`)
	statement   = regexp.MustCompile(`(?m)^(\t+)[^\t/}](?:[^{\n]|\{\S)*[^{:\n]$`) // but not control flow
	usedName    = regexp.MustCompile(`\b[a-zA-Z]\w*(?:\.\w+)+|\b\w+\(|\b[a-z]+[A-Z]\w*`)
)

// hint prints the next hint, each of which says more than the one before.
func (l *lesson) hint(e exercise) error {
	p, err := findFunction(l.stage.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	_, body, _ := strings.Cut(p.text(), "{")
	outline := slices.Compact(strings.Split(statement.ReplaceAllString(body, "$1..."), "\n"))
	names := usedName.FindAllString(bodyComment.ReplaceAllString(body, ""), -1)
	slices.Sort(names)
	hints := []string{"It follows these rules:\n  " + strings.Join(e.rules(), "\n  ")}
	if len(names) > 0 {
		hints = append(hints, "The workbook's version uses "+strings.ReplaceAll(strings.Join(slices.Compact(names), ", "), "(", "()"))
	}
	if len(outline) > 3 {
		hints = append(hints, "This is its outline:"+strings.Join(outline, "\n"))
	}
	hints = append(hints, p.text())
	l.Hints = min(l.Hints+1, len(hints))
	fmt.Printf("Hint %d of %d. %s\n", l.Hints, len(hints), hints[l.Hints-1])
	return l.save()
}

// poll tests the function if its file has been saved since the last time.
func (l *lesson) poll(ctx context.Context, e exercise) error {
	p, err := findFunction(l.own.dir, e.pkg, e.decl)
	if err != nil {
		return nil // it's being edited
	}
	info, err := os.Stat(p.file)
	if err != nil || info.ModTime().Equal(l.tested) {
		return nil
	}
	l.tested = info.ModTime()
	if strings.Contains(p.text(), notWritten) {
		return nil
	}
	fmt.Printf("Testing %s...\n", e.decl)
	if err := l.test(ctx, e); err != nil {
		return err
	}
	solution, err := findFunction(l.stage.dir, e.pkg, e.decl)
	if err != nil {
		return err
	}
	fmt.Printf("It passes. This is the workbook's version:\n\n%s\n", solution.text())
	l.Done[e.String()] = "solved"
	return l.save()
}

// test runs the tests of the function, then all of its package. The error explains the first failure.
func (l *lesson) test(ctx context.Context, e exercise) error {
	m, err := l.build("-failfast")
	if err != nil {
		return err
	}
	defer m.remove()
	quick := m
	quick.variant.flags = append(quick.variant.flags, "-timeout="+l.timeout.String())
	for _, t := range e.tests {
		if events := quick.run(ctx, t.pkg, t.names...); judge(events, "", true).result != gotAway {
			return cmp.Or(ctx.Err(), errors.New(l.explain(e, events)))
		}
	}
	if events := m.run(ctx, e.pkg); judge(events, "", true).result != gotAway {
		return cmp.Or(ctx.Err(), errors.New(l.explain(e, events)))
	}
	return nil
}

// build returns the reader's code as a mutant, with the workbook's versions of the functions that aren't written yet. A
// correct solution may word the reasons in a trace in its own way, so the flags leave out the tests of those. Without
// optimizations, the stack of an endless loop has the right lines.
func (l *lesson) build(flags ...string) (mutant, error) {
	m := mutant{stage: l.own, copies: map[string]string{}}
	m.variant.flags = append(flags, "-gcflags=mine/...=-N", "-skip=^TestGoldenReasons$|^TestExplain_|^TestTrace_")
	files, err := l.complete()
	if err != nil {
		return m, err
	}
	if m.dir, err = os.MkdirTemp("", "learn-"); err != nil {
		return m, err
	}
	for file, src := range files {
		if fixed, err := fixImports(file, src); err == nil { // or else go test says what's wrong
			src = fixed
		}
		err = errors.Join(err, m.replace(file, src))
	}
	if err != nil {
		m.remove()
	}
	return m, err
}

// complete returns the files with functions that aren't written yet, with the workbook's versions in their places.
func (l *lesson) complete() (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, e := range l.exercises {
		p, err := findFunction(l.own.dir, e.pkg, e.decl)
		if err != nil || !strings.Contains(p.text(), notWritten) {
			continue // if it's missing, the compiler says so
		}
		solution, err := findFunction(l.stage.dir, e.pkg, e.decl)
		if err != nil {
			return nil, err
		}
		if files[p.file] == nil {
			files[p.file] = p.src
		}
		// The comment keeps the line numbers of what follows.
		text := fmt.Sprintf("%s\n//line %s:%d", solution.text(), p.file, bytes.Count(p.src[:p.end], []byte("\n"))+2)
		files[p.file] = bytes.Replace(files[p.file], []byte(p.text()), []byte(text), 1)
	}
	return files, nil
}

var savedRecording = regexp.MustCompile(`To see what happened, open (.*\.html)`)

// record names a recording in which the reader's code goes wrong: of the shortest golden trace, or else of the simulator.
func (l *lesson) record(ctx context.Context, e exercise) error {
	dir := filepath.Join(l.own.dir, "recordings")
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	m, err := l.build("-artifacts", "-outputdir="+dir, "-timeout=20s")
	if err != nil {
		return err
	}
	defer m.remove()
	if page, trace := shortestRecording(m.run(ctx, e.pkg, "TestGolden")); page != "" {
		expected := filepath.Join(l.stage.dir, e.pkg, "testdata", trace+".trace")
		fmt.Printf("To see what your code does, open %s\nThis is what should happen: %s\n", shortPath(page), shortPath(expected))
		return nil
	}
	fmt.Println("Looking for a failure in the simulator, for 20 seconds at most...")
	for _, event := range m.run(ctx, e.pkg, "TestSim_KeepsAllProperties", "TestSim_SafeFailoverKeepsAllProperties") {
		if found := savedRecording.FindStringSubmatch(event.Output); found != nil {
			fmt.Printf("To see what your code does, open %s\n", shortPath(found[1]))
			return nil
		}
	}
	return errors.New("there is no recording of a failure")
}

// shortestRecording returns the smallest page that a failed test has left, and the name of its golden trace.
func shortestRecording(events []event) (page, trace string) {
	size, pages := int64(math.MaxInt64), map[string]string{} // by test
	for _, event := range events {
		switch event.Action {
		case "artifacts":
			pages[event.Test] = filepath.Join(event.Path, "recording.html")
		case "fail":
			if info, err := os.Stat(pages[event.Test]); err == nil && info.Size() < size {
				page, trace, size = pages[event.Test], path.Base(event.Test), info.Size()
			}
		}
	}
	return page, trace
}
