package sim

import (
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A replica is one node's core, disk and state machine. If it's traced, it records its inputs and decisions.
type replica struct {
	id      string
	core    core.Core // nil while the node is down
	machine machine
	reads   []pendingRead

	disk     []any
	snapshot core.Snapshot // the latest on disk

	traced bool
	inputs []trace.Input // since the last event
	before trace.State   // at the last event
}

// A pendingRead waits until the node may serve it: see Reader.
type pendingRead struct {
	term, round, index uint64
	// atLeast is the commit index that clients knew when the read began. A linearizable read reflects it.
	atLeast uint64
	// reply, if not nil, gets the index that the read reflects.
	reply func(applied uint64)
}

func (r pendingRead) String() string {
	return fmt.Sprintf("wait for round %d and index %d", r.round, r.index)
}

// start starts or restarts the node and returns the event for it.
func (r *replica) start(a core.Algorithm, o core.Options) trace.Event {
	o.ID = r.id
	o.Explain = r.traced
	r.machine, _ = restore(r.snapshot)
	r.core = a.Start(o, r.disk)
	r.before = r.core.State()

	return trace.Event{
		Node:   r.id,
		Inputs: []trace.Input{{Kind: "start"}},
		After:  r.before,
		Log:    core.Positions(r.core.Log()),
	}
}

func (r *replica) crash() {
	r.core = nil
	r.inputs = nil
	r.reads = nil
}

func (r *replica) isUp() bool { return r.core != nil }

// note records an input for the next event.
func (r *replica) note(kind, from, format string, args ...any) {
	if r.traced {
		text := trace.Names(fmt.Sprintf(format, args...))
		r.inputs = append(r.inputs, trace.Input{Kind: kind, From: from, Text: text})
	}
}

func (r *replica) recv(m *core.Message) {
	r.note("recv", m.From, "%v", m.Body)
	r.core.Step(*m)
}

func (r *replica) tick() {
	r.note("tick", "", "")
	r.core.Tick()
}

func (r *replica) lead(after uint64) {
	r.note("lead", "", "")
	r.core.Lead(after)
}

func (r *replica) propose(command []byte) (index, term uint64, err error) {
	index, term, err = r.core.Propose(command)
	r.note("propose", "", "%s: %v", command, result(trace.Position{Index: index, Term: term}, err))
	return index, term, err
}

func (r *replica) read(atLeast uint64) {
	round, index, err := r.core.(core.Reader).ReadIndex()
	read := pendingRead{term: r.core.State().Term, round: round, index: index, atLeast: atLeast}
	r.note("read", "", "%v", result(read, err))
	if err == nil {
		r.reads = append(r.reads, read)
	}
}

func (r *replica) change(voters []string) {
	err := r.core.(core.Changer).ChangeMembers(voters)
	r.note("change", "", "%s: %v", strings.Join(voters, " "), result("ok", err))
}

func (r *replica) transfer(to string) {
	err := r.core.(core.Changer).TransferLeadership(to)
	r.note("transfer", "", "%s: %v", to, result("ok", err))
}

// result is what a call returned: the error, if there is one.
func result(value any, err error) any {
	if err != nil {
		return err
	}
	return value
}

// serveReads calls serve for each read that needn't wait any longer. A read is lost if its leader was deposed.
func (r *replica) serveReads(serve func(read pendingRead, applied uint64, lost bool)) {
	if len(r.reads) == 0 {
		return
	}
	state := r.core.State()
	acked := r.core.(core.Reader).AckedRound()

	waiting := r.reads[:0]
	for _, read := range r.reads {
		lost := state.Role != core.Leader || state.Term != read.term
		due := acked >= read.round && state.AppliedIndex >= read.index
		if lost || due {
			serve(read, state.AppliedIndex, lost)
		} else {
			waiting = append(waiting, read)
		}
	}
	r.reads = waiting
}

// takeSnapshot returns a snapshot of the state machine, at the position that the core reports.
func (r *replica) takeSnapshot(padding int) core.Snapshot {
	s := r.machine.snapshot(padding)
	s.Index, s.Term = r.core.(core.Snapshotter).Applied()
	if c, ok := r.core.(core.Changer); ok {
		_, s.Config = c.Configs()
	}
	return s
}

// persist writes what the core wants on disk.
func (r *replica) persist(s *core.Save) {
	r.disk = append(r.disk, s.Record)
	if s.Snapshot != nil {
		r.snapshot = *s.Snapshot
	}
}

// persistSnapshot writes a snapshot that this node took, unless a newer one is on disk.
func (r *replica) persistSnapshot(a core.Algorithm, s core.Snapshot) {
	if s.Index > r.snapshot.Index {
		r.disk = append(r.disk, a.Snapshot(s))
		r.snapshot = s
	}
}

// compact tells the core that a snapshot is on disk, and returns what to do then.
func (r *replica) compact(s core.Snapshot) (rd core.Ready, ok bool, e *trace.Event) {
	r.note("compact", "", "%v", s)
	rd.Save = r.core.(core.Snapshotter).Compact(s)
	ok = rd.Save != nil
	return rd, ok, r.describe(rd, ok)
}

// ready asks the core what to do. The event doesn't list the messages yet, because their fate isn't known.
func (r *replica) ready() (rd core.Ready, ok bool, e *trace.Event) {
	rd, ok = r.core.Ready()
	// A core may range over a map. With a fixed order of receivers, the same seed still gives the same run.
	slices.SortStableFunc(rd.Appends, byReceiver)
	slices.SortStableFunc(rd.Messages, byReceiver)
	return rd, ok, r.describe(rd, ok)
}

func byReceiver(a, b core.Message) int { return strings.Compare(a.To, b.To) }

// describe returns the event of the step since the last event. It's nil if the node isn't traced, or if only ticks came
// and changed nothing.
func (r *replica) describe(rd core.Ready, ok bool) *trace.Event {
	if !r.traced {
		return nil
	}

	e := &trace.Event{
		Node:    r.id,
		Inputs:  r.inputs,
		Before:  r.before,
		After:   r.core.State(),
		Because: rd.Because,
		Commit:  core.Positions(rd.Committed),
	}
	r.inputs = nil
	r.before = e.After

	onlyTicks := !slices.ContainsFunc(e.Inputs, func(in trace.Input) bool { return in.Kind != "tick" })
	unchanged := !ok && e.Before == e.After
	if onlyTicks && unchanged {
		return nil
	}

	if len(e.Inputs) == 0 {
		e.Inputs = []trace.Input{{Kind: "continue"}}
	}
	if rd.Save != nil {
		e.Persist = trace.Names(fmt.Sprint(rd.Save.Record))
	}
	e.Log = core.Positions(r.core.Log())
	return e
}
