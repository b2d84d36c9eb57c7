package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/prompt"
	"raftworkbook/common/lab/wording"
)

const (
	// maxLine is the longest line of a scene or a pipe, in bytes. The largest value fits, even with escapes.
	maxLine = 1 << 20

	// byteOrderMark is what some editors put at the beginning of a file.
	byteOrderMark = "\ufeff"
)

// A numberedLine is a line of a scene or a pipe.
type numberedLine struct {
	grammar.Line
	number int
	text   string
	err    error // why it can't be parsed
}

// play calls do for each line until it fails or exits.
func play(ctx context.Context, r io.Reader, do func(numberedLine) error) error {
	err := eachLine(r, func(line numberedLine) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return do(line)
	})
	if errors.Is(err, errExit) {
		return nil
	}
	return err
}

// failure is why the line has failed, with its number; nil if it hasn't.
func (line numberedLine) failure(answer string, err error) error {
	if err := failure(line.Line, answer, err); err != nil {
		return fmt.Errorf("line %d: %s: %w", line.number, grammar.Shorten(line.text), err)
	}
	return nil
}

func eachLine(r io.Reader, do func(numberedLine) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)

	number := 1
	for ; lines.Scan(); number++ {
		text := strings.TrimSpace(strings.TrimPrefix(lines.Text(), byteOrderMark))
		line, err := grammar.Parse(text)
		if err := do(numberedLine{Line: line, number: number, text: text, err: err}); err != nil {
			return err
		}
	}

	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than %d bytes", number, maxLine)
	}
	return lines.Err()
}

// Scene plays a scene and prints its comments, commands and answers to out. It stops at the first line that fails: one
// that can't run, has another outcome than expected, or gets an error that it doesn't expect.
func (l *Lab) Scene(ctx context.Context, scene io.Reader, out io.Writer) error {
	return l.playScene(ctx, scene, out, prompt.StyleOf(out))
}

func (l *Lab) playScene(ctx context.Context, scene io.Reader, out io.Writer, style prompt.Style) error {
	err := play(ctx, scene, func(line numberedLine) error { return l.playLine(ctx, line, out, style) })
	if err != nil {
		return err
	}
	return l.deferred.await(ctx)
}

func (l *Lab) playLine(ctx context.Context, line numberedLine, out io.Writer, style prompt.Style) error {
	if _, err := fmt.Fprintln(out, line.echo(l.opt.Stage)); err != nil {
		return err
	}

	l.settleBefore(ctx, line.text)
	answer, err := l.Run(ctx, line.text)
	if errors.Is(err, errExit) {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err() // the answer of an interrupted line says nothing
	}

	shown := l.display(answer)
	if err := line.failure(answer, err); err != nil {
		printAnswer(out, strings.TrimSpace(shown+style.Bad(" ✗")))
		return err
	}

	checked := line.Outcome != "" && line.After == 0
	if checked {
		shown += style.Good(" ✓")
	}
	return printAnswer(out, shown)
}

// echo is how a scene shows a line: a comment as plain text, and a command as if it were typed.
func (line numberedLine) echo(stage int) string {
	comment, isComment := strings.CutPrefix(line.text, "#")
	switch {
	case line.text == "":
		return ""
	case isComment:
		return strings.TrimPrefix(strings.TrimPrefix(comment, "#"), " ")
	case len(line.Words) == 0:
		return "> " + wording.Printable(line.text)
	default:
		return "> " + line.AsTyped(stage)
	}
}

func printAnswer(out io.Writer, answer string) error {
	if answer == "" {
		return nil
	}
	_, err := fmt.Fprintln(out, answer)
	return err
}

// errReported is the error of a pipe whose failures have been printed already.
var errReported = errors.New("a line failed")

// pipe plays all lines, also after one that fails. It prints answers to out, also those that are errors, and other
// failures to errs.
func (c *console) pipe(ctx context.Context, in io.Reader, out, errs io.Writer) error {
	anyFailed := false
	err := play(ctx, in, func(line numberedLine) error {
		answer, err := c.run(ctx, line.text, out)
		if errors.Is(err, errExit) {
			return err
		}

		if err := line.failure(answer, err); err != nil {
			anyFailed = true
			if !isError(answer) {
				fmt.Fprintln(errs, wording.OneLine(err.Error()))
			}
		}
		return printAnswer(out, answer)
	})

	if err == nil {
		err = c.lab().deferred.await(ctx)
	}
	if err == nil && anyFailed {
		return errReported
	}
	return err
}

// A Preview says how a scene would go in a stage.
type Preview struct {
	// Lacks is what the scene needs and the stage doesn't have, a command or a node; empty if it has everything.
	Lacks string

	// Wrong means that the scene shows a problem of this stage: it expects another outcome than in most stages.
	Wrong bool
}

// nodeName matches the names of nodes in a command: kill n6, get x @n6, cut n1>n6.
var nodeName = regexp.MustCompile(`[ @,<>]n(\d+)\b`)

// Look reads a scene without running it, as a stage would play it. It fails if a line is wrong in every stage.
func Look(scene io.Reader, stage int) (p Preview, err error) {
	err = eachLine(scene, func(line numberedLine) error {
		if line.err != nil || len(line.Words) == 0 {
			return line.err
		}

		if line.OutcomeIn(stage) != line.Outcome {
			p.Wrong = true
		}
		if missing := lacks(line.Line, stage); missing != "" {
			p.Lacks = missing
		}
		return nil
	})
	return p, err
}

// lacks returns what a line needs and a stage doesn't have, or "".
func lacks(line grammar.Line, stage int) string {
	command := line.WithoutOutcome()
	if stage < grammar.FirstMembers {
		for _, m := range nodeName.FindAllStringSubmatch(command, -1) {
			if wording.Number(m[1]) > UsualNodes(stage) {
				return "node n" + m[1]
			}
		}
	}

	if stage < grammar.FirstSession && strings.Contains(command, " within ") {
		return "within"
	}
	if _, err := grammar.Find(line.Words[0].Text, stage); err != nil {
		return err.Error()
	}
	return ""
}
