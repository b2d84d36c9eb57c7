// Package learn lets the reader write the functions of a stage, one after the other, in a copy of the stage.
// It's behind "make learn".
package learn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
)

const (
	keys     = "h hint   s skip   w watch your code fail   r run the cluster with your code   l list   q quit"
	pollTime = 200 * time.Millisecond
)

// Run continues the lesson on a stage, or begins it. The reader's copy is below dir.
// It returns nil when all functions are done, the reader quits, the input ends or ctx does.
func Run(ctx context.Context, in io.Reader, out io.Writer, w stages.Workbook, s stages.Stage, dir string) error {
	l, err := openLesson(out, w, s, dir)
	if err != nil {
		return err
	}
	return l.run(ctx, in)
}

var errQuit = errors.New("the reader has quit")

func (l *lesson) run(ctx context.Context, in io.Reader) error {
	fmt.Fprintf(l.out, "Your copy of stage %d is in %s. Delete it to start again.\n",
		l.own.Number, shortPath(l.own.Dir))
	fmt.Fprintln(l.out, "Save a file to test it. Missing imports are added for the test.")
	if l.stage.Number >= grammar.FirstDurable {
		fmt.Fprintln(l.out,
			"You needn't call because or n.tracer. They only explain decisions: without them, traces say less.")
	}

	input := &keyboard{in: in, scanner: bufio.NewScanner(in)}
	for i, e := range l.exercises {
		if l.isDone(e) {
			continue
		}
		if err := l.begin(i); err != nil {
			return err
		}

		for !l.isDone(e) {
			err := l.step(ctx, e, input)
			if errors.Is(err, errQuit) || ctx.Err() != nil {
				return nil
			}
			if err != nil {
				fmt.Fprintln(l.out, err)
			}
		}
	}

	fmt.Fprintf(l.out, "You have been through all %d functions of stage %d.\n", len(l.exercises), l.stage.Number)
	return nil
}

// begin makes an exercise the current one, and says what to do.
func (l *lesson) begin(i int) error {
	e := l.exercises[i]
	attempt, err := l.attempt(e)
	if err != nil {
		return err
	}

	l.lastSave = time.Time{}
	if l.progress.Current != e.String() {
		l.progress.Current = e.String()
		l.progress.Hints = 0
	}

	fmt.Fprintf(l.out, "\n%d of %d: write %s\n", i+1, len(l.exercises), e.decl)
	fmt.Fprintf(l.out, "%s:%d\n%s\n", shortPath(l.file(attempt.Path)), attempt.FirstLine(), keys)
	return l.saveProgress()
}

// step answers the reader's next key, or else looks for a saved file. Its error is for the reader, or errQuit.
func (l *lesson) step(ctx context.Context, e exercise, input *keyboard) error {
	line, typed := input.wait(pollTime)
	if !typed {
		return l.testIfSaved(ctx, e)
	}

	switch line {
	case "h":
		return l.hint(e)
	case "s":
		return l.skip(e)
	case "w":
		return l.record(ctx, e)
	case "r":
		// Ctrl-C reaches the lab too, where it only interrupts a command. So the lab decides when it ends.
		return l.build().Run(context.WithoutCancel(ctx), input.in, l.out, l.out, "run", ".")
	case "q":
		return errQuit
	case "l":
		for _, other := range l.exercises {
			fmt.Fprintf(l.out, "%-8s %s\n", l.progress.Done[other.String()], other)
		}
	default:
		fmt.Fprintln(l.out, keys)
	}
	return nil
}

// A keyboard reads a line only when one is wanted, so that the cluster's prompt can have the terminal in between.
type keyboard struct {
	in      io.Reader
	scanner *bufio.Scanner
	pending chan string // gets the line that is being read; nil if none is
}

// wait returns the next line, if it's typed in time. The end of the input is "q".
func (k *keyboard) wait(timeout time.Duration) (line string, typed bool) {
	if k.pending == nil {
		k.pending = make(chan string, 1)
		go k.read(k.pending)
	}

	select {
	case line := <-k.pending:
		k.pending = nil
		return line, true
	case <-time.After(timeout):
		return "", false
	}
}

func (k *keyboard) read(line chan<- string) {
	if k.scanner.Scan() {
		line <- strings.TrimSpace(k.scanner.Text())
	} else {
		line <- "q"
	}
}

// testIfSaved tests the function if its file has been saved since the last time.
func (l *lesson) testIfSaved(ctx context.Context, e exercise) error {
	attempt, err := l.attempt(e)
	if err != nil || !isWritten(attempt) {
		return nil // it's being edited
	}
	info, err := os.Stat(l.file(attempt.Path))
	if err != nil || info.ModTime().Equal(l.lastSave) {
		return nil
	}
	l.lastSave = info.ModTime()

	fmt.Fprintf(l.out, "Testing %s...\n", e.decl)
	if err := l.test(ctx, e); err != nil {
		return err
	}

	fmt.Fprintf(l.out, "It passes. This is the workbook's version:\n\n%s\n", e.solution.Text())
	l.progress.Done[e.String()] = "solved"
	return l.saveProgress()
}

// hint prints the next hint, or the last one again.
func (l *lesson) hint(e exercise) error {
	hints := e.hints()
	l.progress.Hints++
	if l.progress.Hints > len(hints) {
		l.progress.Hints = len(hints)
	}

	fmt.Fprintf(l.out, "Hint %d of %d. %s\n", l.progress.Hints, len(hints), hints[l.progress.Hints-1])
	return l.saveProgress()
}

var (
	bodyComment = regexp.MustCompile(`(?m)^\s*//.*$`)
	statement   = regexp.MustCompile(`(?m)^(\t+)[^\t/}](?:[^{\n]|\{\S)*[^{:\n]$`) // but not control flow
	usedName    = regexp.MustCompile(`\b[a-zA-Z]\w*(?:\.\w+)+|\b\w+\(|\b[a-z]+[A-Z]\w*`)
)

// hints returns the hints, each of which says more than the one before. The last is the solution.
func (e exercise) hints() []string {
	_, body, _ := strings.Cut(e.solution.Text(), "{")
	hints := []string{"It follows these rules:\n" + listRules(e.bugs)}

	names := usedName.FindAllString(bodyComment.ReplaceAllString(body, ""), -1)
	if len(names) > 0 {
		slices.Sort(names)
		list := strings.Join(slices.Compact(names), ", ")
		hints = append(hints, "The workbook's version uses "+strings.ReplaceAll(list, "(", "()"))
	}

	outline := strings.Split(statement.ReplaceAllString(body, "$1..."), "\n")
	outline = slices.Compact(outline)
	if len(outline) > 3 { // more than "..." in braces
		hints = append(hints, "This is its outline:"+strings.Join(outline, "\n"))
	}

	return append(hints, e.solution.Text())
}
