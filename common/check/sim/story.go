package sim

import (
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A story is a run without its clock and its chance: what each node gets, in order. There's no step for a lost message
// or a partition, because a message arrives only if a step says so. Steps can be left out, and the rest still plays.
type story struct {
	options core.Options
	cast    []actor
	steps   []step

	// calm says that the cluster is left to itself after the steps, without faults, and must recover. Only deaf, if it
	// isn't "", receives nothing. requests is the number of its first command.
	calm         bool
	deaf         string
	unevenClocks bool
	requests     int

	isAboutRounds bool // its failure

	origins map[*core.Message]origin // while it's written down
}

// An actor is a node with which a story begins. It's up from the start.
type actor struct {
	id    string
	tick  time.Duration
	draws []int // as it starts
}

// An action is what happens to a node in a step.
type action int

const (
	receive action = iota
	wait           // count ticks
	timer          // ticks until it sends something
	timeout        // ticks until its term or role changes
	lead
	propose
	read
	change
	transfer
	takeSnapshot // with count bytes of padding
	saveSnapshot
	compact
	crash
	restart  // after a crash, if it's up
	loseDisk // nodes has its successor, which is down
)

// A step is an action, and all that the node then does.
type step struct {
	id     int // stays when other steps are left out
	node   string
	action action

	message origin
	count   int
	after   uint64
	command []byte
	nodes   []string

	draws     []int // the results of Options.Random
	batched   bool  // the node gets its next input before Ready is called
	losesSave bool  // the node crashes while it saves
}

// An origin identifies a message by the step that has sent it. nth counts those of that step in the same channel.
type origin struct {
	channel
	step, nth int
}

// origins returns the origins of the messages that a step sends, one after the other.
type origins map[origin]int

func (o origins) next(step int, m *core.Message) origin {
	first := origin{channel: channel{from: m.From, to: m.To, kind: m.RPC.Kind}, step: step}
	next := first
	next.nth = o[first]
	o[first]++
	return next
}

// writeDown repeats a run that has failed, and returns its story.
func (u setup) writeDown(failed *simulation) story {
	s := u.newSimulation(failed.seed, false)
	s.story = &story{options: s.Options, unevenClocks: s.UnevenClocks, origins: map[*core.Message]origin{}}
	if failed.checker.failure.isStandstill() {
		s.patience = patience{} // the story ends with the faults
		s.story.calm = true
		s.story.requests = failed.clients.lastFaulty
		if failed.deaf != nil {
			s.story.deaf = failed.deaf.id
		}
	}

	s.run()
	return *s.story
}

// A diary adds the steps of one node to a story. All its methods do nothing if it's nil.
type diary struct {
	story  *story
	id     string
	last   int // the id of its latest step; -1 before an actor has started, and then 0 until there is one
	sent   origins
	before trace.State // the last tick
}

// add adds a node that's about to start.
func (t *story) add(n *node) *diary {
	t.cast = append(t.cast, actor{id: n.id, tick: n.tick})
	return &diary{story: t, id: n.id, last: -1, sent: origins{}}
}

// succeed notes that the node loses its disk, and returns the diary of its successor.
func (d *diary) succeed(id string) *diary {
	if d == nil {
		return nil
	}

	d.add(step{action: loseDisk, nodes: []string{id}})
	return &diary{story: d.story, id: id, sent: origins{}}
}

func (d *diary) add(s step) {
	if d == nil {
		return
	}
	if d.last < 0 { // the first start isn't a step
		d.last = 0
		return
	}

	s.id = len(d.story.steps) + 1
	s.node = d.id
	d.story.steps = append(d.story.steps, s)
	d.last = s.id
}

func (d *diary) latest() *step { return &d.story.steps[d.last-1] }

// input adds a step that needs a Ready.
func (d *diary) input(s step) {
	s.batched = true
	d.add(s)
}

func (d *diary) receive(m *core.Message) {
	if d != nil {
		d.input(step{action: receive, message: d.story.origins[m]})
	}
}

func (d *diary) tick(c core.Core) {
	if d != nil {
		d.input(step{action: wait, count: 1})
		d.before = c.State()
	}
}

func (d *diary) ticked(c core.Core) {
	if d != nil && !sameRole(d.before, c.State()) {
		d.latest().action = timeout
	}
}

func sameRole(a, b trace.State) bool { return a.Role == b.Role && a.Term == b.Term }

// ready notes a Ready, which belongs to the latest step.
func (d *diary) ready(rd core.Ready) {
	if d == nil {
		return
	}

	s := d.latest()
	s.batched = false
	for _, messages := range [][]core.Message{rd.Appends, rd.Messages} {
		for i := range messages {
			d.story.origins[&messages[i]] = d.sent.next(s.id, &messages[i])
			if s.action == wait {
				s.action = timer
			}
		}
	}
}

func (d *diary) losesSave() {
	if d != nil {
		d.latest().losesSave = true
	}
}

// drawn notes a random number, and returns it.
func (d *diary) drawn(number int) int {
	switch {
	case d == nil:
	case d.last == 0: // the newest actor starts
		a := &d.story.cast[len(d.story.cast)-1]
		a.draws = append(a.draws, number)
	default:
		d.latest().draws = append(d.latest().draws, number)
	}
	return number
}
