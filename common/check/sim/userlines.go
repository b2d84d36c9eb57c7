package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/web/recording"
)

const (
	// maxLines is how many lines a user can run in one cluster, and maxLine how many bytes each can have.
	maxLines = 500
	maxLine  = 200

	// waitTimeout is how long "wait" repeats a command.
	waitTimeout = 5 * time.Second
)

// A task is a command that has begun.
type task interface {
	// poll returns the answer, or "" while there is none. It's called after each event.
	poll() string
}

// A pollFunc is a task that changes no variable of its own. A checkpoint couldn't restore one.
type pollFunc func() string

func (f pollFunc) poll() string { return f() }

// answered is the task of a command that has its answer at once.
func answered(answer string) task { return pollFunc(func() string { return answer }) }

// A pendingLine waits for its answer.
type pendingLine struct {
	text string
	line grammar.Line
	task task // nil between two attempts of "wait"

	// When "wait" makes its next attempt, and when it gives up.
	again, deadline time.Duration
}

// Run runs a user's line. Its answer is among the events, maybe later.
func (c *Cluster) Run(text string) {
	defer c.survivePanic()
	if c.scene != nil && !c.ended {
		c.scene = nil
		c.say(takeOver)
	}

	c.lines++
	c.run(text)
	c.Advance(c.now) // for what takes no time
}

func (c *Cluster) run(text string) {
	line, err := c.parse(text)
	if len(text) > maxLine {
		text = grammar.Shorten(text)
	}
	if err == nil && isReset(line) && line.After == 0 {
		err = c.reset(text, line)
		if err == nil {
			return
		}
	}

	c.add(recording.Event{Command: &recording.Command{Line: text}})
	switch {
	case err != nil:
		c.answer(text, err.Error())
	case len(line.Words) == 0:
		c.answer(text, "")
	case line.After > 0:
		c.after(line.After, func() { c.runDeferred(line) })
		c.answer(text, "ok")
	default:
		c.await(text, line)
	}
}

// parse reads a line, and refuses one that goes beyond a limit.
func (c *Cluster) parse(text string) (grammar.Line, error) {
	if len(text) > maxLine {
		return grammar.Line{}, fmt.Errorf("this line is too long for a simulation; the limit is %d bytes", maxLine)
	}

	line, err := grammar.Parse(text)
	switch {
	case err != nil || len(line.Words) == 0 || isReset(line):
		return line, err
	case line.Words[0].Is("make"):
		return line, errors.New("this line is for a terminal; only stages 5 to 7 are simulated, and without bugs")
	case c.ended:
		return line, errors.New("the simulation has ended; go back in time, or start afresh with reset")
	case c.lines > maxLines:
		return line, fmt.Errorf("a simulation takes %d commands; go back in time, or start afresh with reset", maxLines)
	}

	_, err = grammar.Find(line.Words[0].Text, c.stage)
	return line, err
}

func isReset(line grammar.Line) bool { return len(line.Words) > 0 && line.Words[0].Text == "reset" }

// runDeferred runs the command of a line with "after", whose time has come.
func (c *Cluster) runDeferred(line grammar.Line) {
	text := grammar.Join(line.Words)
	c.add(recording.Event{Command: &recording.Command{Line: text}})
	c.await(text, line)
}

// await begins the command of a line, and waits for its answer.
func (c *Cluster) await(text string, line grammar.Line) {
	c.pending = append(c.pending, &pendingLine{text: text, line: line, deadline: c.now + waitTimeout})
	c.answerPending()
}

// answerPending records the answers that have come.
func (c *Cluster) answerPending() {
	for _, p := range slices.Clone(c.pending) {
		answer, err := c.progress(p)
		if err != nil {
			answer = err.Error()
		}
		if answer == "" {
			continue
		}

		c.record()
		c.answer(p.text, answer)
		c.pending = slices.DeleteFunc(c.pending, func(other *pendingLine) bool { return other == p })
	}
}

// progress returns the answer to a line, or "" while there is none. It begins the command whenever that's due.
func (c *Cluster) progress(p *pendingLine) (answer string, err error) {
	if p.task == nil {
		if c.now < p.again {
			return "", nil
		}
		if p.task, err = c.begin(p.line); err != nil {
			return "", err
		}
		c.record()
	}

	answer = p.task.poll()
	if answer == "" {
		return "", nil
	}

	err = p.line.Check(c.stage, answer)
	if err != nil && p.line.Wait && c.now < p.deadline {
		p.task = nil
		p.again = c.alarm(2 * retryPause)
		return "", nil
	}
	return c.withReason(answer), err
}

// withReason adds to an error of the cluster that too few nodes run, if that's so.
func (c *Cluster) withReason(answer string) string {
	if !strings.HasPrefix(answer, "error ") {
		return answer
	}

	running := 0
	for _, name := range c.members {
		if c.node(name).isRunning() {
			running++
		}
	}
	return wording.WithReason(answer, running, len(c.members))
}

func (c *Cluster) answer(line, answer string) {
	c.add(recording.Event{Command: &recording.Command{Line: line, Done: true, Answer: answer}})
}

// alarm returns the time after a delay, and makes sure that tasks are polled then, even if all nodes are down.
func (c *Cluster) alarm(delay time.Duration) time.Duration {
	c.after(delay, func() {})
	return c.now + delay
}

// reset replaces the cluster. As in the lab, it's done when the new one has a leader and all nodes know that.
func (c *Cluster) reset(text string, line grammar.Line) error {
	call, err := c.read(line)
	if err != nil {
		return err
	}
	if call.Count > maxNodes {
		return fmt.Errorf("%d nodes are too many; the limit is %d", call.Count, maxNodes)
	}

	options := clusterOptions(cmp.Or(call.Count, clusterSize))
	if options.ElectionTicks, err = c.electionTicks(call.Texts, options); err != nil {
		return err
	}

	c.found(c.algorithm, c.stage, options)
	for c.now < waitTimeout && !c.isReady() {
		c.step()
	}

	answer := wording.Afresh(c.members)
	if n := c.leader(); n != nil {
		answer += "; " + c.introduce(n)
	}
	c.decisions.Take(nil) // the lab, too, leaves out those of the start

	c.say(afresh)
	c.add(recording.Event{Command: &recording.Command{Line: text}})
	c.answer(text, answer)
	return nil
}

// isReady reports whether all members of a new cluster know that the leader's entries are committed.
func (c *Cluster) isReady() bool {
	leader := settled(c)
	lags := func(name string) bool { return c.node(name).machine.Index < leader.state.LastIndex }
	return leader != nil && !slices.ContainsFunc(c.members, lags)
}

// electionTicks reads the flags of a reset. Only one of them means something to a simulated node.
func (c *Cluster) electionTicks(flags []string, usual core.Options) (int, error) {
	if len(flags) == 0 {
		return usual.ElectionTicks, nil
	}
	if len(flags) != 2 || flags[0] != "-election" {
		return 0, c.needsProcesses("a flag other than -election TIME")
	}

	least := 2 * time.Duration(usual.HeartbeatTicks) * tick
	timeout, err := time.ParseDuration(flags[1])
	if err != nil || timeout < least || timeout > time.Hour {
		return 0, fmt.Errorf("-election takes a time from %v to 1h, such as: reset -election 1s", least)
	}
	return int(timeout / tick), nil
}
