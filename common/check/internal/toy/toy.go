// Package toy implements a simple replication algorithm with selectable bugs, for testing the checkers. Each check is
// run against a known bug, to prove that it can fail.
package toy

import (
	"errors"
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A Core is one node of the toy algorithm, with an optional bug. The leader keeps sending each follower the entries
// that it hasn't acknowledged.
type Core struct {
	core.Options
	bug string

	Term, Commit uint64
	applied      uint64
	Role         string
	log          []core.Entry
	match        map[string]uint64 // the leader's matchIndex for each follower
	Ticks        int

	savedTerm uint64
	stable    int // how much of the log is persisted
	messages  []core.Message
	reasons   []string

	// base is the last compacted index. The log slice isn't shortened, so it may hold placeholders up to that index.
	base      uint64
	snapshot  core.Snapshot
	installed *core.Snapshot
}

type appendMessage struct {
	prev    uint64
	entries []core.Entry
	commit  uint64
}

func (a appendMessage) String() string {
	return fmt.Sprintf("append %d entries after %d", len(a.entries), a.prev)
}

type ackMessage struct{ match uint64 }

func (a ackMessage) String() string { return fmt.Sprintf("appended %d", a.match) }

type installMessage struct{ core.Snapshot }

func (i installMessage) String() string { return i.Snapshot.String() }

// A record is one write to the disk. If whole is true, its entries replace the entire log.
type record struct {
	term     uint64
	entries  []core.Entry
	snapshot *core.Snapshot
	whole    bool
}

func (r record) String() string {
	return fmt.Sprintf("term %d %s", r.term, core.Positions(r.entries))
}

// Algorithm returns the toy algorithm with the named bug, or the correct algorithm if bug is empty.
func Algorithm(bug string) core.Algorithm {
	return core.Algorithm{
		Start:  func(o core.Options, disk []any) core.Core { return start(o, disk, bug) },
		Record: func(term uint64, entries []core.Entry) any { return record{term: term, entries: entries} },
		Message: func(text string) (core.Message, error) {
			m := core.Message{Body: ackMessage{}}
			_, err := fmt.Sscanf(text, "%s %s %d", &m.From, &m.To, &m.Term)
			return m, err
		},
	}
}

func start(o core.Options, disk []any, bug string) *Core {
	c := &Core{Options: o, bug: bug, Role: "follower"}
	for _, r := range disk {
		c.load(r.(record))
	}
	c.base = c.snapshot.Index
	c.savedTerm = c.Term
	c.stable = len(c.log)
	if bug != "restarts with applied index 0" {
		c.Commit = c.snapshot.Index
		c.applied = c.snapshot.Index
	}

	switch {
	case bug == "restarts in an old term" && c.Term > 0:
		c.Term--
	case bug == "restarts without its last entry" && len(c.log) > 0:
		c.log = c.log[:len(c.log)-1]
	case bug == "starts as leader" && len(c.log) > 0:
		c.Role = core.Leader
	}
	return c
}

func (c *Core) load(r record) {
	c.Term = max(c.Term, r.term)
	if r.whole {
		c.log = nil
	}
	if len(r.entries) > 0 {
		c.log = append(c.log[:r.entries[0].Index-1], r.entries...)
	}
	if r.snapshot != nil {
		c.snapshot = *r.snapshot
	}
}

// WithSnapshots returns a toy that takes snapshots.
func WithSnapshots(bug string) core.Algorithm {
	a := Algorithm(bug)
	a.Snapshot = func(s core.Snapshot) any { return record{snapshot: &s} }
	return a
}

func (c *Core) follow(term uint64) {
	if c.bug != "goes back to old terms" {
		term = max(term, c.Term)
	}
	if term != c.Term {
		c.Term = term
		c.Role = "follower"
	}
}

func (c *Core) Tick() {
	c.Ticks++

	followsWithLog := c.Role != core.Leader && len(c.log) > 0
	allCommitted := c.Commit > 2 && c.Commit == uint64(len(c.log))
	switch {
	case c.bug == "panics" && c.Ticks == 50:
		panic("toy panic")
	case c.bug == "drops its last entry in memory" && followsWithLog && c.Ticks%20 == 0:
		c.log = c.log[:len(c.log)-1]
		c.stable = len(c.log)
	case c.bug == "changes an entry in memory" && c.Ticks == 20 && len(c.log) > 0:
		c.log = slices.Clone(c.log)
		c.log[0].Command = []byte("0")
	case c.bug == "overwrites committed entries" && followsWithLog && allCommitted:
		c.log[c.Commit-1] = core.Entry{Index: c.Commit, Term: c.Term, Command: []byte("0")}
		c.stable = int(c.Commit) - 1
	case c.bug == "leader overwrites its log" && c.Role == core.Leader && c.Ticks%7 == 0:
		c.log = slices.Clone(c.log)
		c.log[len(c.log)-1].Command = []byte("0")
		c.stable = len(c.log) - 1
	case c.bug == "drops its log without a snapshot":
		c.base = c.applied
	}

	if c.Role == core.Leader && c.Ticks%c.HeartbeatTicks == 0 {
		c.replicate()
	}
}

func (c *Core) replicate() {
	for _, id := range c.Nodes {
		if id != c.ID {
			c.sendLog(id)
		}
	}
}

func (c *Core) sendLog(to string) {
	prev := c.match[to]
	if prev < c.base {
		c.send(to, installMessage{c.damaged(c.snapshot)}, 0)
		return
	}
	end := min(int(prev)+10, len(c.log))
	c.send(to, appendMessage{prev: prev, entries: c.log[prev:end], commit: c.Commit}, 0)
}

func (c *Core) send(to string, body any, appended uint64) {
	c.messages = append(c.messages, core.Message{From: c.ID, To: to, Body: body, Term: c.Term, Appended: appended})
}

func (c *Core) Step(m core.Message) {
	c.follow(m.Term)
	if m.Term != c.Term {
		c.send(m.From, ackMessage{}, 0)
		return
	}

	switch body := m.Body.(type) {
	case appendMessage:
		c.appendEntries(m.From, body)
	case installMessage:
		c.install(m.From, body.Snapshot)
	case ackMessage:
		if c.Role == core.Leader && body.match > c.match[m.From] {
			c.match[m.From] = body.match
			c.sendLog(m.From)
		}
	}
}

// damaged returns the snapshot to send, corrupting it if the selected bug calls for that.
func (c *Core) damaged(s core.Snapshot) core.Snapshot {
	switch c.bug {
	case "sends part of a snapshot":
		s.Data = s.Data[:len(s.Data)-1]
	case "sends a snapshot with a wrong index":
		s.Index += 1000
	}
	return s
}

func (c *Core) install(from string, s core.Snapshot) {
	isNew := s.Index > c.Commit
	inLog := isNew && s.Index <= uint64(len(c.log)) && c.log[s.Index-1].Term == s.Term

	switch {
	case c.bug == "acknowledges a snapshot but ignores it":
	case inLog && c.bug != "drops entries after a snapshot":
		c.Commit = s.Index
	case isNew, c.bug == "installs an old snapshot" && s.Index < c.Commit:
		c.log = c.blank(s)
		c.base = s.Index
		c.snapshot = s
		c.installed = &s
		c.Commit = s.Index
		c.applied = s.Index
		c.stable = int(s.Index)
		if c.bug == "skips an entry after a snapshot" {
			c.applied++
		}
	}

	c.send(from, ackMessage{s.Index}, s.Index)
}

// blank returns placeholders for the entries that a snapshot replaces.
func (c *Core) blank(s core.Snapshot) (all []core.Entry) {
	for i := range s.Index {
		all = append(all, core.Entry{Index: i + 1, Term: s.Term})
	}
	return all
}

func (c *Core) Applied() (index, term uint64) {
	if c.bug == "takes a snapshot beyond the applied index" && c.applied < uint64(len(c.log)) {
		return c.applied + 1, c.log[c.applied].Term
	}
	return c.applied, c.log[c.applied-1].Term
}

func (c *Core) Compact(s core.Snapshot) *core.Save {
	if s.Index <= c.snapshot.Index {
		return nil
	}
	c.snapshot = s
	c.base = s.Index

	left := slices.Clone(c.log[c.base:])
	switch n := len(left); {
	case c.bug == "compacts too much" && n > 0:
		left = left[1:]
	case c.bug == "compacts the end of the log" && n > 1:
		left = left[:n-1]
	case c.bug == "changes entries as it compacts" && n > 0:
		left[0].Command = []byte("0")
	}

	whole := record{entries: append(c.blank(s), left...), whole: true}
	return &core.Save{Record: whole, Entries: left, Compacted: true}
}

func (c *Core) appendEntries(from string, a appendMessage) {
	for i, e := range a.entries {
		if c.bug == "follower changes entries" {
			e.Command = []byte("0")
		}
		switch n := uint64(len(c.log)); {
		case e.Index <= c.base:
		case e.Index <= n && c.log[e.Index-1].Term == e.Term:
		case e.Index <= n && c.bug == "keeps conflicting entries":
		case e.Index <= c.Commit: // an unsafe failover can cause a conflict with a committed entry
			return
		default:
			c.log = append(slices.Clone(c.log[:e.Index-1]), a.entries[i:]...)
			c.log[e.Index-1] = e
			c.stable = min(c.stable, int(e.Index)-1)
		}
	}

	match := a.prev + uint64(len(a.entries))
	switch c.bug {
	case "followers never commit":
	case "commits entries it lacks":
		c.Commit = uint64(len(c.log)) + 1
	case "decreases the commit index":
		c.Commit = min(a.commit, match)
	default:
		c.Commit = max(c.Commit, min(a.commit, match))
	}
	c.send(from, ackMessage{match}, match)
}

func (c *Core) Propose(command []byte) (index, term uint64, err error) {
	if c.Role != core.Leader {
		return 0, 0, errors.New("not the leader")
	}
	c.add(command)
	c.replicate()
	return uint64(len(c.log)), c.Term, nil
}

func (c *Core) add(command []byte) {
	c.log = append(c.log, core.Entry{Index: uint64(len(c.log)) + 1, Term: c.Term, Command: command})
}

func (c *Core) Lead(after uint64) {
	if c.Explain {
		c.reasons = append(c.reasons, "told to lead")
	}

	keepsTerm := c.bug == "leads a term twice" && c.Term > 0
	if !keepsTerm {
		// Each term is assigned to one node, so no two nodes can lead the same term.
		c.Term = max(c.Term, after) + 1
		for c.Nodes[c.Term%uint64(len(c.Nodes))] != c.ID {
			c.Term++
		}
	}
	if c.bug == "new leader drops its last entry" && len(c.log) > 0 {
		c.log = c.log[:len(c.log)-1]
		c.stable = min(c.stable, len(c.log))
	}

	c.Role = core.Leader
	c.match = map[string]uint64{}
	if c.bug != "has no no-op" {
		c.add(nil)
	}
	c.replicate()
}

func (c *Core) Ready() (rd core.Ready, ok bool) {
	c.advance()
	if c.bug == "is always ready" {
		return core.Ready{}, true
	}

	entries := slices.Clone(c.log[c.stable:])
	if c.Term != c.savedTerm || len(entries) > 0 || c.installed != nil {
		rd.Save = c.save(entries)
	}
	rd.Messages = c.messages
	c.messages = nil
	if c.bug == "sends before it persists" && c.Term == c.savedTerm {
		rd.Appends = rd.Messages
		rd.Messages = nil
	}
	c.savedTerm = c.Term
	c.stable = len(c.log)

	end := min(c.Commit, uint64(len(c.log)))
	if end > c.applied {
		rd.Committed = slices.Clone(c.log[c.applied:end])
	}
	c.applied += uint64(len(rd.Committed))
	switch n := len(rd.Committed); {
	case c.bug == "applies twice" && n > 0:
		rd.Committed = append(rd.Committed, rd.Committed[n-1])
	case c.bug == "applies a different command" && n > 0:
		rd.Committed[0].Command = []byte("0")
	}

	rd.Because = c.reasons
	c.reasons = nil
	return rd, rd.Save != nil || len(rd.Appends)+len(rd.Messages)+len(rd.Committed) > 0
}

func (c *Core) save(entries []core.Entry) *core.Save {
	s := &core.Save{Term: c.Term, Entries: entries}
	switch n := len(entries); {
	case c.bug == "doesn't persist the term":
		s.Term = 0
	case c.bug == "persists an old term" && c.Term == c.savedTerm && c.Term > 1:
		s.Term = 1
	case c.bug == "persists with a gap" && n > 1:
		s.Entries = entries[1:]
	case c.bug == "persists an entry twice" && n > 1:
		s.Entries = append(slices.Clone(entries[:1]), entries...)
	}

	s.Record = record{term: s.Term, entries: s.Entries}
	if c.installed != nil {
		s.Snapshot = c.installed
		log := append(c.blank(c.snapshot), s.Entries...)
		s.Record = record{term: s.Term, entries: log, snapshot: c.installed, whole: true}
		c.installed = nil
	}
	return s
}

// advance lets a leader commit what a majority has persisted.
func (c *Core) advance() {
	if c.Role != core.Leader {
		return
	}

	have := []uint64{uint64(c.stable)}
	for _, id := range c.Nodes {
		if id != c.ID {
			have = append(have, c.match[id])
		}
	}
	slices.Sort(have)

	index := have[(len(have)-1)/2]
	if c.bug == "commits without a majority" {
		index = have[len(have)/2]
	}
	if index > c.Commit && c.log[index-1].Term == c.Term && c.bug != "never commits" {
		c.Commit = index
	}
}

func (c *Core) Log() []core.Entry { return c.log[c.base:] }

func (c *Core) State() trace.State {
	s := trace.State{
		Node:         c.ID,
		Role:         c.Role,
		Term:         c.Term,
		LastIndex:    uint64(len(c.log)),
		CommitIndex:  c.Commit,
		AppliedIndex: c.applied,
	}
	if len(c.log) > 0 {
		s.LastTerm = c.log[len(c.log)-1].Term
	}
	return s
}
