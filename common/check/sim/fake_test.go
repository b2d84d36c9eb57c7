package sim

import (
	"errors"
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// fake is a simple replication algorithm, with one bug if bug is set. A leader sends each follower everything that the
// follower hasn't acknowledged.
type fake struct {
	core.Options
	bug string

	term, commit, applied uint64
	role                  string
	log                   []core.Entry
	match                 map[string]uint64 // on a leader
	ticks                 int

	savedTerm uint64
	dirty     int // how much of the log is persisted
	messages  []core.Message
	reasons   []string

	// A snapshot replaces the log up to here. It has empty entries there.
	base      uint64
	snapshot  core.Snapshot
	installed *core.Snapshot
}

type fakeAppend struct {
	prev    uint64
	entries []core.Entry
	commit  uint64
}

func (a fakeAppend) String() string {
	return fmt.Sprintf("append %d entries after %d", len(a.entries), a.prev)
}

type fakeAck struct{ match uint64 }

func (a fakeAck) String() string { return fmt.Sprintf("appended %d", a.match) }

type fakeInstall struct{ core.Snapshot }

func (i fakeInstall) String() string { return i.Snapshot.String() }

// fakeRecord is what it persists. If it's whole, it replaces the log.
type fakeRecord struct {
	term     uint64
	entries  []core.Entry
	snapshot *core.Snapshot
	whole    bool
}

func (r fakeRecord) String() string {
	return fmt.Sprintf("term %d %s", r.term, core.Positions(r.entries))
}

// fakeAlgorithm returns the fake with a bug, or without one if it's "".
func fakeAlgorithm(bug string) core.Algorithm {
	return core.Algorithm{
		Start: func(o core.Options, disk []any) core.Core {
			f := &fake{Options: o, bug: bug, role: "follower"}
			for _, record := range disk {
				r := record.(fakeRecord)
				f.term = max(f.term, r.term)
				if r.whole {
					f.log = nil
				}
				if len(r.entries) > 0 {
					f.log = append(f.log[:r.entries[0].Index-1], r.entries...)
				}
				if r.snapshot != nil {
					f.snapshot = *r.snapshot
				}
			}
			if bug != "restarts with applied index 0" {
				f.commit, f.applied = f.snapshot.Index, f.snapshot.Index
			}
			f.base = f.snapshot.Index
			f.savedTerm, f.dirty = f.term, len(f.log)
			switch {
			case bug == "restarts in an old term" && f.term > 0:
				f.term--
			case bug == "restarts without its last entry" && len(f.log) > 0:
				f.log = f.log[:len(f.log)-1]
			case bug == "starts as leader" && len(f.log) > 0:
				f.role = core.Leader
			}
			return f
		},
		Record: func(term uint64, entries []core.Entry) any { return fakeRecord{term: term, entries: entries} },
		Message: func(text string) (core.Message, error) {
			m := core.Message{Body: fakeAck{}}
			_, err := fmt.Sscanf(text, "%s %s %d", &m.From, &m.To, &m.Term)
			return m, err
		},
	}
}

// fakeWithSnapshots returns a fake that takes snapshots.
func fakeWithSnapshots(bug string) core.Algorithm {
	a := fakeAlgorithm(bug)
	a.Snapshot = func(s core.Snapshot) any { return fakeRecord{snapshot: &s} }
	return a
}

func (f *fake) follow(term uint64) {
	if f.bug != "goes back to old terms" {
		term = max(term, f.term)
	}
	if term != f.term {
		f.term, f.role = term, "follower"
	}
}

func (f *fake) Tick() {
	f.ticks++
	switch {
	case f.bug == "panics" && f.ticks == 50:
		panic("fake panic")
	case f.bug == "drops its last entry in memory" && f.role != core.Leader && f.ticks%20 == 0 && len(f.log) > 0:
		f.log = f.log[:len(f.log)-1]
		f.dirty = len(f.log)
	case f.bug == "changes an entry in memory" && f.ticks == 20 && len(f.log) > 0:
		f.log = slices.Clone(f.log)
		f.log[0].Command = []byte("0")
	case f.bug == "overwrites committed entries" && f.role != core.Leader && f.commit > 2 && f.commit == uint64(len(f.log)):
		f.log[f.commit-1] = core.Entry{Index: f.commit, Term: f.term, Command: []byte("0")}
		f.dirty = int(f.commit) - 1
	case f.bug == "leader overwrites its log" && f.role == core.Leader && f.ticks%7 == 0:
		f.log = slices.Clone(f.log)
		f.log[len(f.log)-1].Command = []byte("0")
		f.dirty = len(f.log) - 1
	case f.bug == "drops its log without a snapshot":
		f.base = f.applied
	}
	if f.role == core.Leader && f.ticks%f.HeartbeatTicks == 0 {
		f.replicate()
	}
}

func (f *fake) replicate() {
	for _, id := range f.Nodes {
		if id != f.ID {
			f.sendLog(id)
		}
	}
}

func (f *fake) sendLog(to string) {
	prev := f.match[to]
	if prev < f.base {
		f.send(to, fakeInstall{f.damaged(f.snapshot)}, 0)
		return
	}
	f.send(to, fakeAppend{prev, f.log[prev:min(int(prev)+10, len(f.log))], f.commit}, 0)
}

func (f *fake) send(to string, body any, appended uint64) {
	f.messages = append(f.messages, core.Message{From: f.ID, To: to, Body: body, Term: f.term, Appended: appended})
}

func (f *fake) Step(m core.Message) {
	f.follow(m.Term)
	if m.Term != f.term {
		f.send(m.From, fakeAck{}, 0)
		return
	}
	switch body := m.Body.(type) {
	case fakeAppend:
		f.appendEntries(m.From, body)
	case fakeInstall:
		f.install(m.From, body.Snapshot)
	case fakeAck:
		if f.role == core.Leader && body.match > f.match[m.From] {
			f.match[m.From] = body.match
			f.sendLog(m.From)
		}
	}
}

// damaged returns the snapshot to send, wrong if there's a bug.
func (f *fake) damaged(s core.Snapshot) core.Snapshot {
	switch f.bug {
	case "sends part of a snapshot":
		s.Data = s.Data[:len(s.Data)-1]
	case "sends a snapshot with a wrong index":
		s.Index += 1000
	}
	return s
}

func (f *fake) install(from string, s core.Snapshot) {
	switch {
	case f.bug == "acknowledges a snapshot but ignores it":
	case s.Index > f.commit && s.Index <= uint64(len(f.log)) && f.log[s.Index-1].Term == s.Term && f.bug != "drops entries after a snapshot":
		f.commit = s.Index
	case s.Index > f.commit || f.bug == "installs an old snapshot" && s.Index < f.commit:
		f.log = f.blank(s)
		f.base, f.snapshot, f.installed = s.Index, s, &s
		f.commit, f.applied, f.dirty = s.Index, s.Index, int(s.Index)
		if f.bug == "skips an entry after a snapshot" {
			f.applied++
		}
	}
	f.send(from, fakeAck{s.Index}, s.Index)
}

// blank returns empty entries for those that a snapshot replaces.
func (f *fake) blank(s core.Snapshot) (all []core.Entry) {
	for i := range s.Index {
		all = append(all, core.Entry{Index: i + 1, Term: s.Term})
	}
	return all
}

func (f *fake) Applied() (index, term uint64) {
	if f.bug == "takes a snapshot beyond the applied index" && f.applied < uint64(len(f.log)) {
		return f.applied + 1, f.log[f.applied].Term
	}
	return f.applied, f.log[f.applied-1].Term
}

func (f *fake) Compact(s core.Snapshot) *core.Save {
	if s.Index <= f.snapshot.Index {
		return nil
	}
	f.snapshot, f.base = s, s.Index
	left := slices.Clone(f.log[f.base:])
	switch n := len(left); {
	case f.bug == "compacts too much" && n > 0:
		left = left[1:]
	case f.bug == "compacts the end of the log" && n > 1:
		left = left[:n-1]
	case f.bug == "changes entries as it compacts" && n > 0:
		left[0].Command = []byte("0")
	}
	return &core.Save{Record: fakeRecord{entries: append(f.blank(s), left...), whole: true}, Entries: left, Compacted: true}
}

func (f *fake) appendEntries(from string, a fakeAppend) {
	for i, e := range a.entries {
		if f.bug == "follower changes entries" {
			e.Command = []byte("0")
		}
		switch n := uint64(len(f.log)); {
		case e.Index <= f.base:
		case e.Index <= n && f.log[e.Index-1].Term == e.Term:
		case e.Index <= n && f.bug == "keeps conflicting entries":
		case e.Index <= f.commit: // after an unsafe failover
			return
		default:
			f.log = append(slices.Clone(f.log[:e.Index-1]), a.entries[i:]...)
			f.log[e.Index-1] = e
			f.dirty = min(f.dirty, int(e.Index)-1)
		}
	}
	match := a.prev + uint64(len(a.entries))
	switch f.bug {
	case "followers never commit":
	case "commits entries it lacks":
		f.commit = uint64(len(f.log)) + 1
	case "decreases the commit index":
		f.commit = min(a.commit, match)
	default:
		f.commit = max(f.commit, min(a.commit, match))
	}
	f.send(from, fakeAck{match}, match)
}

func (f *fake) Propose(command []byte) (index, term uint64, err error) {
	if f.role != core.Leader {
		return 0, 0, errors.New("not the leader")
	}
	f.add(command)
	f.replicate()
	return uint64(len(f.log)), f.term, nil
}

func (f *fake) add(command []byte) {
	f.log = append(f.log, core.Entry{Index: uint64(len(f.log)) + 1, Term: f.term, Command: command})
}

func (f *fake) Lead(after uint64) {
	if f.Explain {
		f.reasons = append(f.reasons, "told to lead")
	}
	switch {
	case f.bug == "leads a term twice" && f.term > 0:
	default:
		// Each term belongs to one node, so two never lead the same one.
		f.term = max(f.term, after) + 1
		for f.Nodes[f.term%uint64(len(f.Nodes))] != f.ID {
			f.term++
		}
	}
	if f.bug == "new leader drops its last entry" && len(f.log) > 0 {
		f.log = f.log[:len(f.log)-1]
		f.dirty = min(f.dirty, len(f.log))
	}
	f.role, f.match = core.Leader, map[string]uint64{}
	f.add(nil)
	f.replicate()
}

func (f *fake) Ready() (rd core.Ready, ok bool) {
	f.advance()
	if f.bug == "is always ready" {
		return core.Ready{}, true
	}
	entries := slices.Clone(f.log[f.dirty:])
	if f.term != f.savedTerm || len(entries) > 0 || f.installed != nil {
		rd.Save = f.save(entries)
	}
	rd.Messages, f.messages = f.messages, nil
	if f.bug == "sends before it persists" && f.term == f.savedTerm {
		rd.Appends, rd.Messages = rd.Messages, nil
	}
	f.savedTerm, f.dirty = f.term, len(f.log)
	rd.Committed = slices.Clone(f.log[f.applied:max(f.applied, min(f.commit, uint64(len(f.log))))])
	f.applied += uint64(len(rd.Committed))
	switch n := len(rd.Committed); {
	case f.bug == "applies twice" && n > 0:
		rd.Committed = append(rd.Committed, rd.Committed[n-1])
	case f.bug == "applies a different command" && n > 0:
		rd.Committed[0].Command = []byte("0")
	}
	rd.Because, f.reasons = f.reasons, nil
	return rd, rd.Save != nil || len(rd.Appends)+len(rd.Messages)+len(rd.Committed) > 0
}

func (f *fake) save(entries []core.Entry) *core.Save {
	s := &core.Save{Term: f.term, Entries: entries}
	switch n := len(entries); {
	case f.bug == "doesn't persist the term":
		s.Term = 0
	case f.bug == "persists an old term" && f.term == f.savedTerm && f.term > 1:
		s.Term = 1
	case f.bug == "persists with a gap" && n > 1:
		s.Entries = entries[1:]
	case f.bug == "persists an entry twice" && n > 1:
		s.Entries = append(slices.Clone(entries[:1]), entries...)
	}
	s.Record = fakeRecord{term: s.Term, entries: s.Entries}
	if f.installed != nil {
		s.Snapshot = f.installed
		s.Record = fakeRecord{s.Term, append(f.blank(f.snapshot), s.Entries...), f.installed, true}
		f.installed = nil
	}
	return s
}

// advance lets a leader commit what a majority has persisted.
func (f *fake) advance() {
	if f.role != core.Leader {
		return
	}
	have := []uint64{uint64(f.dirty)}
	for _, id := range f.Nodes {
		if id != f.ID {
			have = append(have, f.match[id])
		}
	}
	slices.Sort(have)
	index := have[(len(have)-1)/2]
	if f.bug == "commits without a majority" {
		index = have[len(have)/2]
	}
	if index > f.commit && f.log[index-1].Term == f.term && f.bug != "never commits" {
		f.commit = index
	}
}

func (f *fake) Log() []core.Entry { return f.log[f.base:] }

func (f *fake) State() trace.State {
	s := trace.State{Node: f.ID, Role: f.role, Term: f.term, LastIndex: uint64(len(f.log)), CommitIndex: f.commit, AppliedIndex: f.applied}
	if len(f.log) > 0 {
		s.LastTerm = f.log[len(f.log)-1].Term
	}
	return s
}
