package learn

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

const help = `  h       show the next hint; after the second hint, show the solution
  c       compare: show the workbook's solution
  n or s  go to the next exercise, or skip this one; your files are kept
  l       list the stage's exercises; type a number to open one
  t       test again
  a       test all the exercises that are marked ?, in every stage
  w       find a simulated run that goes wrong, and watch it in a browser
  r       run a cluster with your code
  reset   start this exercise over, keeping a copy of your files
  q       quit`

// A lesson guides the reader through the exercises.
type lesson struct {
	*session

	step courseStep
	// tested holds the current exercise or, in the "together" step, the exercises that were solved when it began.
	tested []folder

	shownComment string // the doc comment that this step has printed, if any
}

// start opens the named exercise. Without a name, it shows the reader's progress and resumes where they left off.
func (l *lesson) start(ctx context.Context, selected []stages.Stage, name string) error {
	var courses []course
	var strays []string
	for _, s := range selected {
		c, err := loadCourse(l.workbook, s)
		if err != nil {
			return err
		}
		courses = append(courses, c)
		strays = append(strays, c.strays(l.workbook)...)
	}
	if len(strays) > 0 {
		l.say("These exercises were renamed or removed. Your files stay where they are, but\naren't tested or run:")
		l.say("  %s\n", strings.Join(strays, "\n  "))
	}

	if name != "" {
		named, err := find(courses, name)
		if err != nil {
			return err
		}
		return l.open(ctx, named)
	}

	// Rebuild lost progress files. Verdicts that have merely expired can wait, because an update may expire them all.
	hasVerdict := func(f folder) bool { return f.progress().Tested != "" }
	if err := l.retest(ctx, slices.DeleteFunc(inState(courses, untested), hasVerdict)); err != nil {
		return err
	}
	next := resume(courses)
	if len(courses) > 1 {
		l.say("%s\nFor another stage, run: make learn STAGE=n", overview(courses))
	} else {
		l.say("%s", next.list())
	}
	if slices.ContainsFunc(selected, hasProject) {
		l.say("To write all of Raft from an empty file: make learn STAGE=%d EX=%s", exercise.ProjectStage, projectName)
	}
	return l.open(ctx, next)
}

func (l *lesson) execute(ctx context.Context, command string) error {
	switch command {
	case "?", "help":
		l.say(help)
	case "l":
		l.say("%s\nType a number to open an exercise.", l.step.list())
	case "n", "s":
		return l.next(ctx)
	case "h", "c", "reset":
		return l.executeInExercise(ctx, command)
	default:
		named, err := find([]course{l.step.course}, command)
		if err != nil {
			return fmt.Errorf("unknown command %q; type one of these:\n%s", command, help)
		}
		return l.open(ctx, named)
	}
	return nil
}

func (l *lesson) executeInExercise(ctx context.Context, command string) error {
	if l.step.isTogether() {
		return fmt.Errorf("%s only works inside an exercise; type an exercise's number first", command)
	}

	f := l.step.folder()
	switch command {
	case "h":
		return l.hint(f)
	case "c":
		return l.showSolution(f)
	}
	return l.reset(ctx, f)
}

// open makes s the current step, prints its task, and tests any code that the reader has already written.
func (l *lesson) open(ctx context.Context, s courseStep) error {
	l.stopJob()
	if len(l.tested) > 0 && !l.step.isTogether() {
		f := l.step.folder()
		if state := f.state(new(exercise.Hasher)); state == untested || state == expired {
			l.say("The tests for %s didn't finish. They'll run again at the end of the stage.", f.Name)
		}
	}
	if s.isTogether() {
		return l.openTogether(ctx, s)
	}

	f := s.folder()
	if err := l.handOut(f); err != nil {
		return err
	}
	l.report(f.update(func(p *progress) { p.Opened = time.Now() }))

	l.enter(s, f)
	a, err := f.attempt()
	l.report(err)
	file, line := a.Locate()
	l.say("\n── Stage %d, %d of %d: %s (about %d minutes)\n",
		s.stage.Number, s.index+1, len(s.folders), f.Name, f.Minutes)
	l.say("%s\n", wrap(f.Task))
	l.showComment(f)
	l.say("%s:%d\n", cmp.Or(file, f.mainFile()), line)
	l.say("%s\n%s", wrap(advice(f)), shortHelp)

	if !a.IsBlank() {
		l.startJob(ctx, l.test)
	}
	return nil
}

func advice(f folder) string {
	text := fmt.Sprintf("Edit that file. The tests run whenever you save, and missing imports are added for you. "+
		"%s in the same folder shows the rest of the package. For background, read %s.", givenFile, f.Reading())
	if warning := f.SpoilerWarning(); warning != "" {
		text += " " + warning
	}
	text += " Don't keep state in a package variable, because all the nodes and clients in a test run in one process " +
		"and would share it."

	solution, err := f.Solution()
	if err == nil && strings.Contains(solution.Text(), ".because(") {
		text += " You don't have to call r.because, which only records the reason for a decision."
	}
	return text
}

func (l *lesson) openTogether(ctx context.Context, s courseStep) error {
	// A failure may have been bad luck, such as a timeout on a busy machine.
	only := []course{s.course}
	if err := l.retest(ctx, inState(only, untested, expired, failing)); err != nil {
		return err
	}

	l.enter(s, inState(only, solved)...)
	l.say("\n── Stage %d: your functions together\n\n%s", s.stage.Number, s.list())
	if len(l.tested) < len(s.folders) {
		l.say("Exercises without a ✓ use the workbook's solution. Type a number to go back.")
	}
	l.startJob(ctx, l.test)
	return nil
}

func (l *lesson) enter(s courseStep, tested ...folder) {
	l.step = s
	l.tested = tested
	l.hints = 0
	l.shownComment = ""
	l.files = l.scanFiles()
}

// next opens the next unsolved exercise. The last exercise is followed by the "together" step and then the next stage.
func (l *lesson) next(ctx context.Context) error {
	if !l.step.isTogether() {
		return l.open(ctx, l.step.unsolvedFrom(l.step.index+1))
	}
	if l.step.stage == l.workbook.Last() {
		l.say(`This is the last stage. "make learn" shows what's left in the others.`)
		return nil
	}

	following := l.workbook.Stages[slices.Index(l.workbook.Stages, l.step.stage)+1]
	c, err := loadCourse(l.workbook, following)
	if err != nil {
		return err
	}
	return l.open(ctx, c.unsolvedFrom(0))
}

// hint shows the next hint, or the solution if there are no hints left.
func (l *lesson) hint(f folder) error {
	if l.hints == len(f.Hints) {
		l.hints = 0
		return l.showSolution(f)
	}

	l.nextHint(f.Hints)
	if l.hints == len(f.Hints) {
		l.say("Type h again to see the solution.")
	}
	return nil
}

func (l *lesson) showSolution(f folder) error {
	solution, err := f.Solution()
	if err != nil {
		return err
	}

	l.say("\nThe workbook's solution, from %s/%s\n(including any edits that you have made there):\n\n%s\n\n"+
		"Your file hasn't been changed.",
		f.Stage.Name, solution.Path, solution.Text())
	return nil
}

func (l *lesson) reset(ctx context.Context, f folder) error {
	l.stopJob()
	kept, err := f.startOver()
	if err != nil {
		return err
	}

	l.say("Your attempt is now in %s", kept)
	return l.open(ctx, l.step)
}
