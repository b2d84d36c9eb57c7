package learn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/web/player"
)

func (l *lesson) test(ctx context.Context) error {
	if l.step.isTogether() {
		return l.testTogether(ctx)
	}

	f := l.step.folder()
	l.begin("\nTesting %s at %s", f.Name, time.Now().Format(time.TimeOnly))
	err := l.judge(ctx, f, l.screen)
	if failure, failed := errors.AsType[exercise.Failure](err); failed {
		l.say("%v\n\n%s\n\nType h for a hint.", err, howToRepeat(failure, f.Stage, f.Name))
		if f.CanRecord() && l.hasRecording(ctx) {
			l.say("Or type w to watch a cluster go wrong with this code.")
		}
		return nil
	}
	if err != nil {
		return err
	}

	l.say("✓ %s is solved. Type c to compare it with our solution, or n to continue.", f.Name)
	return nil
}

// judge tests the attempt in f and saves the verdict. It reports its progress on s.
func (l *lesson) judge(ctx context.Context, f folder, s *screen) error {
	a, err := f.attempt()
	if err != nil {
		return err
	}

	fingerprint := new(exercise.Hasher).Attempt(a) // first, so that an edit during the tests expires their verdict
	err = testAttempt(ctx, a, s)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if exercise.IsVerdict(err) {
		l.report(f.update(func(p *progress) {
			p.Tested = fingerprint
			p.Passed = err == nil
		}))
	}
	return err
}

func testAttempt(ctx context.Context, a exercise.Attempt, s *screen) error {
	b, err := exercise.NewBuild(a.Stage, a)
	if err != nil {
		return err
	}
	defer b.Close()

	if err := b.TestExercise(ctx, a.Exercise); err != nil {
		return b.Confirm(ctx, err)
	}
	shown := b.Printed()
	s.say("%sThe exercise's own tests pass. Now running the longer tests:", shown)

	err = b.TestLonger(ctx, s.beginPart)
	if err == nil && shown == "" {
		s.print(b.Printed())
	}
	return b.Confirm(ctx, err)
}

func (s *screen) beginPart(name string) {
	s.begin("  %s", name)
}

// retest tests the attempts in the given folders, and only saves their verdicts.
func (l *lesson) retest(ctx context.Context, folders []folder) error {
	for _, f := range folders {
		if ctx.Err() == nil {
			l.begin("Testing what you wrote in %s", f.dir)
			l.judge(ctx, f, newScreen(io.Discard)) // the reader will see any failure on opening the exercise
		}
	}
	return ctx.Err()
}

func (l *lesson) testExpired(ctx context.Context) error {
	var courses []course
	for _, s := range l.workbook.Stages {
		c, err := loadCourse(l.workbook, s)
		if err != nil {
			return err
		}
		courses = append(courses, c)
	}

	folders := inState(courses, expired)
	if err := l.retest(ctx, folders); err != nil {
		return err
	}

	l.say("%s", overview(courses))
	var h exercise.Hasher
	for _, f := range folders {
		if f.state(&h) != solved {
			l.say("%s didn't pass. To see why, run: make learn STAGE=%d EX=%[1]s", f.Name, f.Stage.Number)
		}
	}
	return nil
}

func (l *lesson) testTogether(ctx context.Context) error {
	b, err := l.build()
	if err != nil {
		return err
	}
	defer b.Close()

	l.say("\nTesting your functions together:")
	err = b.Confirm(ctx, b.TestTogether(ctx, l.beginPart))
	if failure, failed := errors.AsType[exercise.Failure](err); failed {
		return fmt.Errorf("%w\n\n%s", err, howToRepeat(failure, l.step.stage, together))
	}
	if err != nil {
		return err
	}

	l.say("✓ The stage works with your code, which covers %d of its %d exercises.", len(l.tested), len(l.step.folders))
	l.say("Type r to run it live, or n to continue.")
	return nil
}

// build returns the stage with the reader's code for the current step swapped in. The caller must close the build.
func (l *lesson) build() (*exercise.Build, error) {
	if len(l.tested) == 0 {
		return nil, errors.New("only solved exercises run together; solve at least one first")
	}

	var attempts []exercise.Attempt
	for _, f := range l.tested {
		a, err := f.attempt()
		if err != nil {
			return nil, err
		}
		if !a.IsBlank() {
			attempts = append(attempts, a)
		}
	}

	if len(attempts) == 0 {
		return nil, fmt.Errorf("you have no code to run yet; write some in %s/%s first", mine, l.step.stage.Name)
	}
	return exercise.NewBuild(l.step.stage, attempts...)
}

// record looks for a simulated run in which the reader's code fails, and saves a recording of it.
func (l *lesson) record(ctx context.Context) error {
	i := slices.IndexFunc(l.tested, folder.CanRecord)
	if i < 0 {
		return errors.New("only code in package raft can be recorded; type r to watch yours in a live cluster")
	}

	l.begin("\nSimulating random runs of a cluster until one goes wrong")
	return l.showRecording(l.tested[i].directory, l.simulate(ctx))
}

// hasRecording reports whether record would find a run to show. Not every mistake makes a cluster go wrong.
func (l *lesson) hasRecording(ctx context.Context) bool {
	const patience = 20 * time.Second // the code may have an endless loop
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	failure, _ := errors.AsType[exercise.Failure](l.simulate(ctx))
	return failure.Recording != nil
}

func (l *lesson) simulate(ctx context.Context) error {
	b, err := l.build()
	if err != nil {
		return err
	}
	defer b.Close()

	return b.Confirm(ctx, b.Simulate(ctx))
}

// showRecording reports the result of a simulation and saves the recording of the failed run, if there is one.
func (s *session) showRecording(d directory, result error) error {
	if result == nil {
		return errors.New("none of these runs went wrong with your code, so there's nothing to watch")
	}
	failure, _ := errors.AsType[exercise.Failure](result)
	if failure.Recording == nil {
		return result
	}

	s.say("%v\n", failure)
	return s.keepRecording(d, failure)
}

func (s *session) keepRecording(d directory, failure exercise.Failure) error {
	if err := d.replace(recordingFile, failure.Recording); err != nil {
		return err
	}

	s.say("To watch it: %s %s", player.Opener(), stages.FromHere(d.abs(recordingFile)))
	return nil
}

// runCluster hands the terminal over to a lab whose nodes run the reader's code.
func (l *lesson) runCluster(ctx context.Context) error {
	b, err := l.build()
	if err != nil {
		return err
	}
	defer b.Close()

	return l.runLab(ctx, b, l.step.stage)
}

func (s *session) runLab(ctx context.Context, b *exercise.Build, stage stages.Stage) error {
	s.begin("\nBuilding stage %d with your code", stage.Number)
	return b.RunLab(ctx, func() {
		s.say("Try chapter %d's experiments on your code. Type exit to come back here.", stage.Number)
	})
}
