package sim

import (
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A schedule lists the inputs that the nodes received during a run, in order and without timing. A message is delivered
// only by an explicit step, so lost messages and partitions need no steps of their own. As a result, any subset of the
// steps can still be replayed.
type schedule struct {
	options core.Options
	initial []initialNode
	steps   []scheduleStep

	// heals is true for a liveness failure: after the last step, the cluster runs without faults and must recover. If
	// unreachable is set, it names a node that still receives nothing. requests is the number of commands that the
	// clients have already sent, so that new commands get unused numbers.
	heals        bool
	unreachable  string
	unevenClocks bool
	requests     int

	needsRounds bool // the messages' rounds are needed to understand the failure

	origins map[*core.Message]origin // the origin of every message sent; used only while recording
}

// An initialNode is a node that's up when a schedule begins.
type initialNode struct {
	id    string
	tick  time.Duration
	draws []int // the results of Options.Random during its start
}

// An action is the kind of event that a step applies to a node.
type action int

const (
	receive action = iota
	wait           // tick the node count times
	timer          // tick the node until it sends something
	timeout        // tick the node until its term or role changes
	lead
	propose
	read
	change
	transfer
	takeSnapshot // take a snapshot with count bytes of padding
	saveSnapshot
	compact
	crash
	restart  // restart the node, crashing it first if it's up
	loseDisk // nodes[0] is the ID of the successor, which a later step starts
)

// A scheduleStep applies one action to a node, and includes all the work that the node does in response.
type scheduleStep struct {
	id     int // doesn't change when other steps are removed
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

// An origin identifies a message by the step that sent it, so that a replay with fewer steps can still find the
// message. nth distinguishes the messages that one step sends through the same channel.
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

// recordSchedule repeats a failed run and returns its schedule.
func (u setup) recordSchedule(failed *simulation) schedule {
	s := u.newSimulation(failed.seed, false)
	s.schedule = &schedule{options: s.Options, unevenClocks: s.UnevenClocks, origins: map[*core.Message]origin{}}
	if failed.checker.failure.isLiveness() {
		s.bound = livenessBound{} // stop recording when the faults end
		s.schedule.heals = true
		s.schedule.requests = failed.clients.lastFaulty
		if failed.unreachable != nil {
			s.schedule.unreachable = failed.unreachable.id
		}
	}

	s.run()
	return *s.schedule
}

// A recorder adds one node's steps to a schedule. A nil recorder does nothing, so callers don't need to check whether
// the run is being recorded.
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

// succeed records the loss of the node's disk and returns a recorder for the node's successor.
func (r *recorder) succeed(id string) *recorder {
	if r == nil {
		return nil
	}

	r.add(scheduleStep{action: loseDisk, nodes: []string{id}})
	return &recorder{schedule: r.schedule, id: id, sent: origins{}}
}

func (r *recorder) add(s scheduleStep) {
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

func (r *recorder) latest() *scheduleStep { return &r.schedule.steps[r.last-1] }

// input adds a step that calls the core. The step is marked as batched until a Ready is recorded for it.
func (r *recorder) input(s scheduleStep) {
	s.batched = true
	r.add(s)
}

func (r *recorder) receive(m *core.Message) {
	if r != nil {
		r.input(scheduleStep{action: receive, message: r.schedule.origins[m]})
	}
}

func (r *recorder) tick(c core.Core) {
	if r != nil {
		r.input(scheduleStep{action: wait, count: 1})
		r.before = c.State()
	}
}

func (r *recorder) ticked(c core.Core) {
	if r != nil && !sameRole(r.before, c.State()) {
		r.latest().action = timeout
	}
}

func sameRole(a, b trace.State) bool { return a.Role == b.Role && a.Term == b.Term }

// ready records a Ready and attributes its messages to the latest step.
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

// drawn records a random number and returns it.
func (r *recorder) drawn(number int) int {
	switch {
	case r == nil:
	case r.last == 0: // an initial node is starting for the first time
		a := &r.schedule.initial[len(r.schedule.initial)-1]
		a.draws = append(a.draws, number)
	default:
		r.latest().draws = append(r.latest().draws, number)
	}
	return number
}
