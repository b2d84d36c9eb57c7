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
	"raftworkbook/common/node/quote"
	"raftworkbook/common/node/textfile"
)

// maxLine is the maximum length of a line in a scene or a pipe, in bytes. It leaves room for the largest value, even
// with escapes.
const maxLine = 1 << 20

// A numberedLine is a line of a scene or a pipe.
type numberedLine struct {
	grammar.Line
	number int
	text   string
	err    error // the parse error, if any
}

// play calls do for each line of r, stopping at the first error or at an "exit" command.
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

// failure returns the reason why the line failed, prefixed with its number and text, or nil if it succeeded.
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
		text := strings.TrimSpace(lines.Text())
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

// Scene plays a scene and prints its comments, commands and answers to out. It stops at the first line that can't be
// run, doesn't produce the expected outcome, or gets an unexpected error.
func (l *Lab) Scene(ctx context.Context, scene io.Reader, out io.Writer) error {
	return l.playScene(ctx, scene, out, prompt.StyleOf(out))
}

func (l *Lab) playScene(ctx context.Context, scene io.Reader, out io.Writer, style prompt.Style) error {
	scene = textfile.NewReader(scene)
	err := play(ctx, scene, func(line numberedLine) error { return l.playLine(ctx, line, out, style) })
	if err != nil {
		return err
	}
	return l.deferred.await(ctx)
}

func (l *Lab) playLine(ctx context.Context, line numberedLine, out io.Writer, style prompt.Style) error {
	if _, err := fmt.Fprintln(out, quote.Printable(line.echo(l.opt.Stage))); err != nil {
		return err
	}

	l.settleBefore(ctx, line.text)
	answer, err := l.Run(ctx, line.text)
	if errors.Is(err, errExit) {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err() // an interrupted command has no meaningful answer
	}

	if err := line.failure(answer, err); err != nil {
		printAnswer(out, strings.TrimSpace(answer+style.Bad(" ✗")))
		return err
	}

	checked := line.Outcome != "" && line.After == 0
	if checked {
		answer += style.Good(" ✓")
	}
	return printAnswer(out, answer)
}

// echo formats a line for a scene's output. Comments appear as plain text, and commands appear as if they had been
// typed.
func (line numberedLine) echo(stage int) string {
	comment, isComment := strings.CutPrefix(line.text, "#")
	switch {
	case line.text == "":
		return ""
	case isComment:
		return strings.TrimPrefix(strings.TrimPrefix(comment, "#"), " ")
	case len(line.Words) == 0:
		return "> " + line.text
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

// errReported indicates that some piped commands failed and that their errors have already been printed.
var errReported = errors.New("at least one command failed")

// pipe runs every line of in, continuing after failures. It prints answers, including the cluster's error responses, to
// out, and all other failures to errs. If the lines are typed at a terminal, it refuses any that may have been cut.
func (c *console) pipe(ctx context.Context, in io.Reader, typed bool, out, errs io.Writer) error {
	if !typed {
		in = textfile.NewReader(in)
	}

	anyFailed := false
	err := play(ctx, in, func(line numberedLine) error {
		answer, err := "", prompt.ErrTooLong
		if !typed || !prompt.MayBeCut(line.text) {
			answer, err = c.run(ctx, line.text, out)
		}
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

// A Preview predicts how a scene would behave in a particular stage.
type Preview struct {
	// Lacks describes a command or node that the scene needs but the stage lacks. It is empty if the stage can play the
	// scene.
	Lacks string

	// Wrong is true if the scene demonstrates a flaw in this stage: at least one of its lines expects an outcome in
	// this stage that differs from the line's default outcome.
	Wrong bool
}

// nodeName matches the names of nodes in a command: kill n6, get x @n6, cut n1>n6.
var nodeName = regexp.MustCompile(`[ @,<>]n(\d+)\b`)

// Look previews a scene for the given stage without running it. It fails if a line can't be parsed.
func Look(scene io.Reader, stage int) (p Preview, err error) {
	err = eachLine(textfile.NewReader(scene), func(line numberedLine) error {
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

// lacks describes a command or node that the line needs but the stage doesn't have. It returns "" if nothing is
// missing.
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
