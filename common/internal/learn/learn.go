// Package learn leads the reader through the exercises, and keeps their work in mine/. It's behind "make learn".
package learn

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftworkbook/common/internal/stages"
)

// pollTime is how often the files are checked for a save.
const pollTime = 150 * time.Millisecond

// A lesson is one run of the tool. Its job reads step and tested, so they change only while no job runs.
type lesson struct {
	*screen
	workbook stages.Workbook

	step   step
	tested []folder // the step's own, or all that were solved when together began
	files  scan     // as they were when the last save was answered
	hints  int      // how many the reader has seen in this step

	cancelJob context.CancelFunc
	job       sync.WaitGroup
}

// Two commands end the wait for commands.
var (
	errQuit    = errors.New("the reader quits")
	errCluster = errors.New("the reader wants a cluster")
)

// Run opens the exercise with a name in the selected stages. Without a name, it continues where the reader has stopped.
// It returns nil when the reader quits, after a signal, or when the standard input has ended and the tests are done.
func Run(out io.Writer, w stages.Workbook, selected []stages.Stage, name string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()

	l := &lesson{screen: newScreen(out), workbook: w, cancelJob: func() {}}
	defer l.endWait()
	go l.showDots(ctx)

	err := l.converse(ctx, func(ctx context.Context) error { return l.start(ctx, selected, name) })
	for errors.Is(err, errCluster) {
		l.report(l.runCluster(ctx)) // Ctrl-C belongs to the cluster's prompt now
		err = l.converse(ctx, l.comeBack)
	}

	if errors.Is(err, errQuit) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// converse calls first, and then answers commands and saves. Ctrl-C ends it.
func (l *lesson) converse(ctx context.Context, first func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	defer l.stopJob()

	if err := first(ctx); err != nil {
		return err
	}

	poll := time.Tick(pollTime)
	typed := readLine(os.Stdin)
	for {
		select {
		case <-ctx.Done():
			return errQuit
		case <-poll:
			l.report(l.answerSaves(ctx))
		case line, ok := <-typed:
			if !ok {
				l.job.Wait()
				return errQuit
			}

			err := l.execute(ctx, line)
			if errors.Is(err, errQuit) || errors.Is(err, errCluster) {
				return err
			}
			l.report(err)
			typed = readLine(os.Stdin)
		}
	}
}

// start shows the reader's progress, and opens the first step.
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

	if err := l.retest(ctx, courses, untested); err != nil {
		return err
	}
	next := resume(courses)
	if len(courses) > 1 {
		l.say("%s\nFor another stage, run: make learn STAGE=n", overview(courses))
	} else {
		l.say("%s", next.list())
	}
	return l.open(ctx, next)
}

func (l *lesson) comeBack(ctx context.Context) error {
	if ctx.Err() != nil {
		return errQuit
	}

	l.say("\nYou're back at the exercises. Type n to go on, or ? for all commands.")
	return nil
}

// startJob does long work in the background, so that the next command or save needn't wait. It ends the job before.
func (l *lesson) startJob(ctx context.Context, work func(context.Context) error) {
	l.stopJob()

	ctx, l.cancelJob = context.WithCancel(ctx)
	l.job.Go(func() {
		err := work(ctx)
		if ctx.Err() == nil {
			l.report(err)
		}
	})
}

func (l *lesson) stopJob() {
	l.cancelJob()
	l.job.Wait()
}

// report shows an error that doesn't end the lesson.
func (l *lesson) report(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		l.say("%v", err)
	}
}
