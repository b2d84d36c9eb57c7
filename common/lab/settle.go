package lab

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftworkbook/common/lab/grammar"
)

const (
	// settleTime is how long a cluster gets to settle after a command. A person takes about as long to type the next.
	settleTime = 2 * time.Second

	// spreadTime is what it gets at least, where the nodes' status can't tell whether more will happen: before they
	// have logs, and while links have faults. Even a single server needs it, because requests wait in its buffers
	// after a pause.
	spreadTime = 2*heartbeat + 20*time.Millisecond

	// pollPause lies between two requests for the status of all nodes. Each one costs them more than a heartbeat.
	pollPause = 40 * time.Millisecond
)

// GaveUp begins the note with which a lab goes on, although what it has waited for hasn't happened.
const GaveUp = "gave up waiting for"

var (
	// writes may follow each other at once, or else a pipe full of them would be slow.
	writes = []string{"put", "cas", "append", "delete"}

	// reads look at the cluster, and asides don't even do that. All other commands may change it.
	reads  = []string{"get", "list", "status", "log", "trace", "members"}
	asides = []string{"timeout", "sleep", "reset", "play", "help", "exit"}
)

// A change is a command that the cluster may still be reacting to.
type change struct {
	command string
	ended   time.Time
}

func (l *Lab) noteChange(command string) {
	if !slices.Contains(reads, command) && !slices.Contains(asides, command) {
		l.lastChange.Store(&change{command: command, ended: time.Now()})
	}
}

// settleBefore makes a line that is pasted, or in a scene, find the same cluster as a typed one.
func (l *Lab) settleBefore(ctx context.Context, text string) {
	line, err := grammar.Parse(text)
	if err != nil || len(line.Words) == 0 {
		return
	}
	command, err := l.find(line.Words[0].Text)
	if err != nil || slices.Contains(asides, command.Name) {
		return
	}

	last := l.lastChange.Load()
	followsWrite := last != nil && slices.Contains(writes, last.command)
	if !followsWrite || !slices.Contains(writes, command.Name) {
		l.settle(ctx)
	}
}

// settle waits until the cluster has reacted to the last change, but only until settleTime after it.
func (l *Lab) settle(ctx context.Context) {
	last := l.lastChange.Load()
	if last == nil {
		return
	}

	if len(l.faults()) > 0 || l.opt.Stage < grammar.FirstDurable {
		sleep(ctx, l.opt.patient(spreadTime)-time.Since(last.ended))
	}
	if left := l.opt.patient(settleTime) - time.Since(last.ended); left > 0 {
		l.await(ctx, left, "the cluster to settle after "+last.command, func() error { return l.survey(ctx).unrest() })
	}
	l.lastChange.CompareAndSwap(last, nil)
}

// patient stretches the limit of a wait for a slow machine.
func (o Options) patient(limit time.Duration) time.Duration {
	return limit * time.Duration(max(o.Patience, 1))
}

// await is poll for a wait that must end well. If it doesn't, await says what it has waited for, and what it saw last.
func (l *Lab) await(ctx context.Context, limit time.Duration, what string, look func() error) {
	if err := l.poll(ctx, limit, look); err != nil && ctx.Err() == nil {
		l.output.print(fmt.Sprintf("%s %s: %v", GaveUp, what, err))
	}
}

// poll looks until there's no error, for a limited time. It returns the last one.
func (l *Lab) poll(ctx context.Context, limit time.Duration, look func() error) error {
	deadline := time.Now().Add(l.opt.paced(limit))
	for {
		err := look()
		timeIsUp := ctx.Err() != nil || time.Now().After(deadline)
		if err == nil || timeIsUp {
			return err
		}
		sleep(ctx, pollPause)
	}
}

// allRunning returns a look at all running nodes, which has the error of the first that has one.
func (l *Lab) allRunning(look func(*node) error) func() error {
	return func() error { return cmp.Or(collect(l.running(), look)...) }
}
