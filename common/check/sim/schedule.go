package sim

import (
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A schedule is a run without times and random choices: the inputs that the nodes get, in order. There's no step for a
// lost message or a partition, because a message arrives only if a step says so. So any steps can be left out, and the
// rest can still be replayed.
type schedule struct {
	options core.Options
	initial []initialNode
	steps   []step

	// heals says that the failure is one of liveness. After the steps, the cluster runs without faults, and must
	// recover. Only the node unreachable, unless that's "", still receives nothing. requests is how many commands the
	// clients have sent before, so that new ones get new numbers.
	heals        bool
	unreachable  string
	unevenClocks bool
	requests     int

	isAboutRounds bool // the messages' rounds are needed to understand the failure

	origins map[*core.Message]origin // of all messages sent; only needed during the recording
}

// An initialNode is a node that's up when a schedule begins.
type initialNode struct {
	id    string
	tick  time.Duration
	draws []int // the results of Options.Random during its start
}

// An action is what happens to a node in a step.
type action int

const (
	receive action = iota
	wait           // gets step.count ticks
	timer          // ticks until it sends something
	timeout        // ticks until its term or role changes
	lead
	propose
	read
	change
	transfer
	takeSnapshot // with step.count bytes of padding
	saveSnapshot
	compact
	crash
	restart  // a node that's up crashes first
	loseDisk // step.nodes has the ID of its successor, which isn't started yet
)

// A step is an action, and all that the node then does.
type step struct {
	id     int // stays when other steps are left out
	node   string
	action action

	message origin   // for receive
	count   int      // for wait and takeSnapshot
	after   uint64   // for lead: the new term must be later than this one
	command []byte   // for propose
	nodes   []string // for change, transfer and loseDisk

	draws     []int // the results of Options.Random
	batched   bool  // the node gets its next input before Ready is called
	losesSave bool  // the node crashes while it saves
}

// An origin identifies a message by the step that has sent it, so that it's found again in a replay with fewer steps.
// nth tells apart the messages that one step sends through the same channel.
type origin struct {
	channel
	step, nth int
}

// origins counts the messages that each step has sent through each channel.
type origins map[origin]int

func (o origins) next(step int, m *core.Message) origin {
	first := origin{channel: channel{from: m.From, to: m.To, kind: m.RPC.Kind}, step: step}
	next := first
	next.nth = o[first]
	o[first]++
	return next
}

// recordSchedule repeats a run that has failed, and returns its schedule.
func (u setup) recordSchedule(failed *simulation) schedule {
	s := u.newSimulation(failed.seed, false)
	s.schedule = &schedule{options: s.Options, unevenClocks: s.UnevenClocks, origins: map[*core.Message]origin{}}
	if failed.checker.failure.isLiveness() {
		s.bound = livenessBound{} // the recording ends when the faults do
		s.schedule.heals = true
		s.schedule.requests = failed.clients.lastFaulty
		if failed.unreachable != nil {
			s.schedule.unreachable = failed.unreachable.id
		}
	}

	s.run()
	return *s.schedule
}

// A recorder adds the steps of one node to a schedule. A nil recorder does nothing, so that an ordinary run needn't
// check for one.
type recorder struct {
	schedule *schedule
	id       string
	last     int // the id of its latest step; -1 until an initial node starts, then 0 until its first step
	sent     origins
	before   trace.State // the node's state before its latest tick
}

// add adds a node that's about to start.
func (t *schedule) add(n *node) *recorder {
	t.initial = append(t.initial, initialNode{id: n.id, tick: n.tick})
	return &recorder{schedule: t, id: n.id, last: -1, sent: origins{}}
}

// succeed notes that the node loses its disk, and returns the recorder of its successor.
func (r *recorder) succeed(id string) *recorder {
	if r == nil {
		return nil
	}

	r.add(step{action: loseDisk, nodes: []string{id}})
	return &recorder{schedule: r.schedule, id: id, sent: origins{}}
}

func (r *recorder) add(s step) {
	if r == nil {
		return
	}
	if r.last < 0 { // the first start isn't a step
		r.last = 0
		return
	}

	s.id = len(r.schedule.steps) + 1
	s.node = r.id
	r.schedule.steps = append(r.schedule.steps, s)
	r.last = s.id
}

func (r *recorder) latest() *step { return &r.schedule.steps[r.last-1] }

// input adds a step that calls the core. It counts as batched until ready notes the Ready that follows it.
func (r *recorder) input(s step) {
	s.batched = true
	r.add(s)
}

func (r *recorder) receive(m *core.Message) {
	if r != nil {
		r.input(step{action: receive, message: r.schedule.origins[m]})
	}
}

func (r *recorder) tick(c core.Core) {
	if r != nil {
		r.input(step{action: wait, count: 1})
		r.before = c.State()
	}
}

func (r *recorder) ticked(c core.Core) {
	if r != nil && !sameRole(r.before, c.State()) {
		r.latest().action = timeout
	}
}

func sameRole(a, b trace.State) bool { return a.Role == b.Role && a.Term == b.Term }

// ready notes a Ready, which belongs to the latest step.
func (r *recorder) ready(rd core.Ready) {
	if r == nil {
		return
	}

	s := r.latest()
	s.batched = false
	for _, messages := range [][]core.Message{rd.Appends, rd.Messages} {
		for i := range messages {
			r.schedule.origins[&messages[i]] = r.sent.next(s.id, &messages[i])
			if s.action == wait {
				s.action = timer
			}
		}
	}
}

func (r *recorder) losesSave() {
	if r != nil {
		r.latest().losesSave = true
	}
}

// drawn notes a random number, and returns it.
func (r *recorder) drawn(number int) int {
	switch {
	case r == nil:
	case r.last == 0: // the node is an initial one, and is just starting
		a := &r.schedule.initial[len(r.schedule.initial)-1]
		a.draws = append(a.draws, number)
	default:
		r.latest().draws = append(r.latest().draws, number)
	}
	return number
}
