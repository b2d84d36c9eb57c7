package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/lab/grammar"
)

const (
	// waitTimeout limits how long "wait" repeats a command, and waitPause is the delay between attempts.
	waitTimeout = 5 * time.Second
	waitPause   = 20 * time.Millisecond

	// maxDeferred is the maximum number of pending "after" commands.
	maxDeferred = 16
)

// Run runs one line of input and returns the answer, which is either the cluster's response or a report of what the lab
// did. An error response from the cluster, such as "error not_leader: ...", is also an answer. Run returns an error
// only if the line is invalid, the lab couldn't run it, or the answer doesn't match the expected outcome. In the last
// case, it returns the answer as well.
func (l *Lab) Run(ctx context.Context, text string) (answer string, err error) {
	line, err := grammar.Parse(text)
	if err == nil && len(line.Words) == 0 {
		l.recordComment(strings.TrimSpace(text))
		return "", nil
	}

	var command grammar.Command
	if err == nil {
		command, err = l.find(line.Words[0].Text)
	}
	if err != nil {
		err = cmp.Or(grammar.Misplaced(text), err)
		done := l.recordCommand(strings.TrimSpace(text))
		done("", err)
		return "", err
	}

	if ctx.Err() != nil && !slices.Contains(sessionCommands, command.Name) { // Ctrl-C, while the cluster was settling
		return l.errorAnswer(unavailable("not sent: interrupted")), nil
	}

	done := l.recordCommand(line.AsTyped(l.opt.Stage))
	try := func(ctx context.Context) (string, error) { return l.call(ctx, command, line.Words[1:]) }
	if line.After > 0 {
		answer, err = l.runLater(line, try)
	} else {
		answer, err = l.runNow(ctx, line, try)
	}
	done(answer, err)
	return answer, err
}

// An attempt runs a line's command once.
type attempt func(context.Context) (answer string, err error)

// runNow runs a command and compares the answer with the outcome that the line expects in this stage. It calls annotate
// afterwards, so the notes and advice that annotate adds are never part of an outcome.
func (l *Lab) runNow(ctx context.Context, line grammar.Line, try attempt) (answer string, err error) {
	command, before := line.Words[0].Text, l.nodes()
	if line.Wait {
		answer, err = l.repeat(ctx, line, try)
	} else if answer, err = try(ctx); err == nil {
		err = line.Check(l.opt.Stage, answer)
	}

	notes := l.faultNotes(command, before)
	if notes != nil && err != nil { // a command can fail after it has started some nodes
		return answer, fmt.Errorf("%w (%s)", err, strings.Join(notes, "; "))
	}
	return l.annotate(ctx, command, answer, notes), err
}

// repeat runs a command until its answer is the expected one, for up to waitTimeout.
func (l *Lab) repeat(ctx context.Context, line grammar.Line, try attempt) (string, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, l.opt.patient(waitTimeout))
	defer cancel()

	previous := ""
	for {
		answer, err := try(ctx)
		if err != nil {
			return "", err
		}

		if ctx.Err() != nil {
			if previous != "" {
				answer = previous // an interrupted attempt has no meaningful answer
			}
			waited := time.Since(began).Round(time.Millisecond)
			return answer, fmt.Errorf("%w after %v", line.Unexpected(l.opt.Stage, answer), waited)
		}
		if line.Check(l.opt.Stage, answer) == nil {
			return answer, nil
		}

		previous = answer
		time.Sleep(waitPause)
	}
}

// failure returns the reason why a line fails its scene, or nil. A line fails if err is set, or if the cluster
// responded with an error and the line specifies no outcome.
func failure(line grammar.Line, answer string, err error) error {
	if err != nil {
		return err
	}
	if isError(answer) && line.Outcome == "" {
		return errors.New(answer)
	}
	return nil
}

// runLater schedules the command of an "after" line to run in the background.
func (l *Lab) runLater(line grammar.Line, try attempt) (string, error) {
	if err := l.beginTask(); err != nil {
		return "", err
	}
	if err := l.deferred.begin(); err != nil {
		l.tasks.Done()
		return "", err
	}

	go func() {
		defer l.tasks.Done()
		err := l.runDeferred(line, try)
		l.deferred.end(err)
	}()
	return "ok", nil
}

// runDeferred waits for the line's delay, runs the command, and prints the answer to the lab's output. It returns an
// error if the line fails.
func (l *Lab) runDeferred(line grammar.Line, try attempt) error {
	if err := sleep(l.ctx, line.After); err != nil {
		l.output.print("the cluster stopped before this command could run: " + line.WithoutOutcome())
		return nil
	}

	command := grammar.Join(line.Words)
	done := l.recordCommand(command)
	answer, err := l.runNow(l.ctx, line, try)
	err = failure(line, answer, err)
	if err != nil {
		answer = err.Error()
		err = fmt.Errorf("%s: %w", line.WithoutOutcome(), err)
	}

	done(answer, nil)
	l.output.print("> "+command, answer)
	return err
}

// deferred keeps track of the commands that "after" has deferred.
type deferred struct {
	mu         sync.Mutex
	unfinished int
	finished   chan struct{} // closed when unfinished falls to 0; nil before the first command
	failures   error
}

func (d *deferred) begin() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.unfinished == maxDeferred {
		return fmt.Errorf("%d commands are already scheduled; wait for one to finish", maxDeferred)
	}
	if d.unfinished == 0 {
		d.finished = make(chan struct{})
	}
	d.unfinished++
	return nil
}

func (d *deferred) end(failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.failures = errors.Join(d.failures, failure)
	d.unfinished--
	if d.unfinished == 0 {
		close(d.finished)
	}
}

// await waits until all commands are finished, and returns their failures since the last call.
func (d *deferred) await(ctx context.Context) error {
	d.mu.Lock()
	finished := d.finished
	d.mu.Unlock()

	if finished != nil {
		select {
		case <-finished:
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	failures := d.failures
	d.failures = nil
	return failures
}
