package exercise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/web/player"
)

// gradeRecording is where Grade keeps the run that it tells, from the workbook's root.
const gradeRecording = ".watch/grade.html"

// Grade tests the core in a directory, prints a line for each step, and explains the first failure. It fails unless
// all steps pass. It's behind "make grade".
func (p Project) Grade(ctx context.Context, out io.Writer, dir string) error {
	c, err := ReadCore(dir)
	if errors.Is(err, os.ErrNotExist) && c.Dir == "" {
		return fmt.Errorf("there is no folder %s; choose another, or begin with: make learn EX=raft",
			strings.TrimPrefix(dir, root(p.Stage)+string(filepath.Separator)))
	}
	if err != nil {
		return err
	}

	b, broken := p.compile(ctx, c)
	if broken == nil {
		defer b.Close()
	}

	explanation := ""
	failed := 0
	for i, s := range p.Steps {
		err := broken
		if err == nil {
			err = b.TestStep(ctx, s)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			fmt.Fprintf(out, "✓ %d %s\n", i+1, s.Name)
			continue
		}

		fmt.Fprintf(out, "✗ %d %s\n", i+1, s.Name)
		failed++
		if explanation == "" {
			explanation = fmt.Sprintf("Step %d, %s:\n%v%s", i+1, s.Name, err, p.keepRecording(err))
		}
	}

	if failed > 0 {
		fmt.Fprintf(out, "\n%s\n\n", explanation)
		return fmt.Errorf("%d of %d steps pass", len(p.Steps)-failed, len(p.Steps))
	}
	fmt.Fprintf(out, "All %d steps pass.\n", len(p.Steps))
	return nil
}

// compile is NewBuild, and compiles the core's tests. So a broken core is compiled once, and not for each step.
func (p Project) compile(ctx context.Context, c Core) (*Build, error) {
	b, err := p.NewBuild(c)
	if err != nil {
		return nil, err
	}
	if _, err := b.testProgram(ctx, core); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// keepRecording saves the recording of a failure, and returns a paragraph that says where. Without one, it returns "".
func (p Project) keepRecording(err error) string {
	failure, _ := errors.AsType[Failure](err)
	if failure.Recording == nil {
		return ""
	}
	if err := stages.WriteFile(filepath.Join(root(p.Stage), gradeRecording), failure.Recording); err != nil {
		return "\n\n" + err.Error()
	}
	return "\n\nTo replay it: grade the folder again.\nTo watch it: " + player.Opener() + " " + gradeRecording
}
