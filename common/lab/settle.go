package lab

import (
	"context"
	"slices"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/lab/wording"
)

const (
	// settleTime is how long a cluster gets to settle after a command. A person takes about as long to type the next.
	settleTime = 2 * time.Second

	// spreadTime is what it gets at least, where the nodes' status can't tell whether more will happen. Even a
	// single server needs it: after a pause, requests wait in its buffers.
	spreadTime = 2*heartbeat + 20*time.Millisecond
)

var (
	// writes may follow each other at once, or else a pipe full of them would be slow.
	writes = []string{"put", "cas", "append", "delete"}

	// reads look at the cluster, and asides don't even do that. All other commands may change it.
	reads  = []string{"get", "list", "status", "log", "trace", "members"}
	asides = []string{"timeout", "sleep", "reset", "play", "save", "help", "exit"}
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

// settleBefore makes a pasted line find the same cluster as a typed one.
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

	ctx, cancel := context.WithDeadline(ctx, last.ended.Add(settleTime))
	defer cancel()

	if len(l.faults()) > 0 || l.opt.Stage < grammar.FirstDurable {
		sleep(ctx, spreadTime-time.Since(last.ended))
	}
	if l.opt.Stage < grammar.FirstDurable {
		l.awaitConnections(ctx)
		return
	}
	for ctx.Err() == nil && !l.survey(ctx).isSettled() {
		sleep(ctx, pollPause)
	}

	// A node that has caught up still needs some heartbeats to learn how stale it is, and its status doesn't show that.
	if last.command == "restart" {
		sleep(ctx, 2*spreadTime)
	}
}

// A survey is what the running members report at one moment, and what lies between them.
type survey struct {
	rows   []row
	faults []netfault.Fault
	quorum int
	elects bool // election timers run out within settleTime
}

func (l *Lab) survey(ctx context.Context) survey {
	members := l.members()
	usualTimers := l.opt.Pace == 1 && !slices.Contains(l.opt.Flags, "-election")
	s := survey{
		faults: l.faults(),
		quorum: len(members)/2 + 1,
		elects: l.opt.Stage >= grammar.FirstElection && usualTimers,
	}

	for _, r := range l.rows(ctx, 0) {
		outside := r.status["cluster"] == "" || !slices.Contains(members, r.node)
		if r.state == running && !outside {
			s.rows = append(s.rows, r)
		}
	}
	return s
}

// isSettled reports whether nothing more is to be expected, apart from elections that no node can win.
func (s survey) isSettled() bool {
	if slices.ContainsFunc(s.faults, func(f netfault.Fault) bool { return f.Delay > 0 }) {
		return true // the user wants to see a node lag behind
	}

	for _, r := range s.rows {
		if r.leads() && !s.hasReplicated(r) {
			return false
		}
		if s.elects && s.awaitsTimeout(r) {
			return false
		}
	}
	return true
}

// hasReplicated reports whether a leader has committed what it can, and the nodes that it reaches know that.
func (s survey) hasReplicated(leader row) bool {
	reached := s.connected(leader)
	for _, r := range reached {
		for _, field := range []string{"term", "last_index", "commit_index", "applied_index"} {
			if wording.Number(r.status[field]) != wording.Number(leader.status[field]) {
				return false
			}
		}
	}

	committedAll := wording.Number(leader.status["commit_index"]) == wording.Number(leader.status["last_index"])
	return len(reached) < s.quorum || committedAll
}

// awaitsTimeout reports whether a node is about to step down, to give up on its leader, or to get one.
func (s survey) awaitsTimeout(r row) bool {
	reached := s.connected(r)
	if r.leads() {
		return len(reached) < s.quorum
	}

	hears := func(other row) bool { return other.leads() && s.isOpen(other, r) }
	if slices.ContainsFunc(s.rows, hears) {
		return false
	}

	if leader, _ := r.status["leader"].(string); leader != "" {
		return true
	}
	campaigns := func(other row) bool { return other.status["role"] != "follower" }
	return len(reached) >= s.quorum || !slices.ContainsFunc(reached, campaigns)
}

// connected returns a node and those that it can exchange messages with.
func (s survey) connected(r row) (reached []row) {
	for _, other := range s.rows {
		if s.isOpen(r, other) && s.isOpen(other, r) {
			reached = append(reached, other)
		}
	}
	return reached
}

func (s survey) isOpen(from, to row) bool {
	blocks := func(f netfault.Fault) bool { return f.From == from.node.ID && f.To == to.node.ID }
	return !slices.ContainsFunc(s.faults, blocks)
}
