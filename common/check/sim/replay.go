package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

// A replay plays a schedule on a Manual cluster. If the schedule heals the cluster, the simulation then takes over the
// nodes, to check liveness.
type replay struct {
	*simulation
	cluster *Manual
	manual  map[string]*ManualNode

	mail    []letter // every message sent so far
	origins origins
	current int                      // the id of the step that's playing
	draws   []int                    // the random numbers that this step hasn't used yet
	taken   map[string]core.Snapshot // each node's latest snapshot since it last started

	// played lists the steps that could be carried out, up to the failure. Each receive step names the message that was
	// actually delivered.
	played []scheduleStep

	// If the replay is traced, these are the report's table and the events for the player.
	rows   []row
	figure []recording.Event
}

// A letter is a message that has been sent.
type letter struct {
	core.Message
	origin  origin
	arrived bool
}

// A row is one step in the report's table.
type row struct {
	node, what string
	after      string // the node's state after the step, from view
	sent       []core.Message
}

// play replays a schedule. It uses a tighter liveness bound than a normal run, because the core is already known to be
// faulty and shrinking needs many replays.
func (u setup) play(t schedule, traced bool) *replay {
	s := &simulation{algorithm: u.algorithm, level: u.level, rand: rand.New(rand.NewPCG(0, 0)), traced: traced}
	s.Options = t.options
	s.showsRounds = t.needsRounds
	s.bound = livenessBound{time: 8 * time.Second, burst: 2000}
	if u.algorithm.ChangesMembers() {
		s.bound.time = recoveryTime
	}
	s.checker = newChecker(nil, !u.algorithm.Elects) // dropping steps can make a failover unsafe
	s.checker.addReferee(u.algorithm, u.level, traced)

	r := &replay{
		simulation: s,
		manual:     map[string]*ManualNode{},
		origins:    origins{},
		taken:      map[string]core.Snapshot{},
	}
	r.run(t)
	return r
}

func (r *replay) run(t schedule) {
	defer r.checker.catchPanic()

	r.startNodes(t)
	for _, s := range t.steps {
		if !r.checker.failed && r.prepare(&s) {
			r.playStep(s)
		}
	}

	for _, n := range r.nodes {
		if n.isUp() && !r.checker.failed {
			r.manual[n.id].work() // process any Ready that is still pending from the node's last step
			r.checker.compareWithDisk(n)
		}
	}
	if t.heals && !r.checker.failed {
		r.runHealed(t)
	}
}

func (r *replay) startNodes(t schedule) {
	r.cluster = &Manual{algorithm: r.algorithm, driver: r, checker: &r.checker}
	r.nodes = make([]*node, len(t.initial))
	for number, a := range t.initial {
		if !t.unevenClocks {
			a.tick = tick
		}
		r.place(a, number)
	}

	if r.algorithm.ChangesMembers() {
		members := idsOf(r.nodes[:len(r.Options.Nodes)])
		r.nodes[0].save(&r.checker, new(r.algorithm.Bootstrap(members)))
	}
	for _, a := range t.initial {
		r.draws = a.draws
		r.start(r.manual[a.id])
	}
}

// place adds a stopped node to the cluster under the given node number.
func (r *replay) place(a initialNode, number int) {
	m := r.cluster.Add(a.id)
	m.node.traced = r.traced
	m.node.number = number
	m.node.tick = a.tick

	r.manual[a.id] = m
	r.nodes[number] = m.node
}

func (r *replay) start(m *ManualNode) {
	o := r.Options
	o.Random = r.random
	if r.algorithm.ChangesMembers() {
		o.Nodes = nil
	}
	r.Record(m.Start(o))
}

// random replays the random numbers recorded for the current step. After shrinking, the step may need more numbers than
// were recorded, in which case it gets zeros.
func (r *replay) random(limit int) int {
	if r.healed {
		return r.rand.IntN(limit)
	}
	if len(r.draws) == 0 {
		return 0
	}

	number := r.draws[0]
	r.draws = r.draws[1:]
	return min(number, limit-1)
}

// prepare reports whether a step can be carried out now. If the step's message was never sent in this replay, prepare
// substitutes the latest undelivered message on the same channel.
func (r *replay) prepare(s *scheduleStep) bool {
	m := r.manual[s.node]
	if m == nil {
		return false
	}

	n := m.node
	_, hasSnapshot := r.taken[s.node]
	switch {
	case n.lost:
		return false
	case s.action == loseDisk:
		return n.hasNameOf(s.nodes[0])
	case s.action == restart:
		return true
	case !n.isUp():
		return false
	case s.action == takeSnapshot:
		return n.machine.Index > 0 && n.machine.Index == n.state.AppliedIndex
	case s.action == saveSnapshot:
		return hasSnapshot
	case s.action == compact:
		return n.snapshotted != nil
	case s.action != receive || r.find(s.message) != nil:
		return true
	}

	for _, l := range slices.Backward(r.mail) {
		if l.origin.channel == s.message.channel && !l.arrived {
			s.message = l.origin
			return true
		}
	}
	return false
}

// find returns the message with the given origin, or nil if it hasn't been sent.
func (r *replay) find(o origin) *letter {
	for i := len(r.mail) - 1; i >= 0 && r.mail[i].origin.step >= o.step; i-- {
		if r.mail[i].origin == o {
			return &r.mail[i]
		}
	}
	return nil
}

// playStep carries out a step that prepare has accepted.
func (r *replay) playStep(s scheduleStep) {
	m := r.manual[s.node]
	m.losesSave = s.losesSave
	r.current = s.id
	r.draws = s.draws
	r.played = append(r.played, s)

	if r.traced {
		r.rows = append(r.rows, row{node: s.node, what: r.describe(s), after: "(the call fails)"})
		r.figure = append(r.figure, recording.Event{Caption: trace.Names(s.node + " " + r.describe(s))})
	}

	ticks := r.act(m, s)
	m.losesSave = false
	if r.traced {
		r.endRow(m.node, s, ticks)
	}
}

// act performs a step's action and returns the number of ticks that it took.
func (r *replay) act(m *ManualNode, s scheduleStep) (ticks int) {
	n := m.node
	switch s.action {
	case receive:
		l := r.find(s.message)
		l.arrived = true
		r.input(m, s, func() { n.recv(new(l.Message)) })
	case wait, timer, timeout:
		return r.letTimePass(m, s)
	case lead:
		r.input(m, s, func() { n.lead(s.after) })
	case propose:
		r.input(m, s, func() { n.propose(s.command) })
	case read:
		r.input(m, s, func() { n.read(uint64(len(r.checker.applied))) })
	case change:
		r.input(m, s, func() { n.change(s.nodes) })
	case transfer:
		r.input(m, s, func() { n.transfer(s.nodes[0]) })

	case takeSnapshot:
		r.taken[n.id] = n.takeSnapshot(s.count)
		r.checker.tookSnapshot(n, r.taken[n.id])
	case saveSnapshot:
		n.snapshotted = new(r.taken[n.id])
		n.persistSnapshot(r.algorithm, *n.snapshotted)
	case compact:
		m.work() // every earlier Ready must be complete
		m.compact()

	case crash:
		r.stop(m)
	case restart:
		r.stop(m)
		r.start(m)
	case loseDisk:
		r.stop(m)
		n.lost = true
		r.place(initialNode{id: s.nodes[0], tick: n.tick}, n.number)
	}
	return 0
}

// input passes an input to a node and, unless the step is batched, processes the node's Readies.
func (r *replay) input(m *ManualNode, s scheduleStep, call func()) {
	r.events++
	call()
	r.checker.stepped(m.node)

	switch {
	case r.checker.failed: // end the step here, so that the report shows only the wrong call
		m.send(nil, m.node.describe(core.Ready{}, true))
	case !s.batched:
		m.work()
	}
}

// letTimePass ticks a node until the event that the step is waiting for occurs, or until a correct node would have
// timed out.
func (r *replay) letTimePass(m *ManualNode, s scheduleStep) (ticks int) {
	limit := 2*min(r.Options.ElectionTicks, 100) + 2
	if s.action == wait {
		limit = s.count
	}

	before := m.node.state
	sent := len(r.mail)
	for ticks < limit && m.node.isUp() && !r.checker.failed {
		ticks++
		r.input(m, s, m.node.replica.tick)

		hasSent := len(r.mail) > sent
		if s.action == timer && hasSent || s.action != wait && !sameRole(before, m.node.state) {
			break
		}
	}
	return ticks
}

func (r *replay) stop(m *ManualNode) {
	delete(r.taken, m.ID())
	if m.node.isUp() {
		m.node.crash()
		m.note("crash", "")
	}
}

// runHealed hands the nodes over to the simulation, which runs them without faults and checks liveness.
func (r *replay) runHealed(t schedule) {
	for _, n := range r.nodes {
		n.waiting = map[uint64]waiter{}
		if n.isUp() {
			r.startClock(n)
		}
	}
	r.operator.leader = r.checker.node(t.unreachable)
	r.UnreachableLeader = t.unreachable != ""
	r.clients.requests = make([]request, t.requests)
	r.stalls = true
	r.heal()

	r.repeat(50*time.Millisecond, r.checkCluster)
	r.runEvents()
	if !r.checker.failed && r.checker.progressIsDue(nil) {
		r.checkProgress()
	}
}

// Send implements [Driver].
func (r *replay) Send(m core.Message) (fate string) {
	r.mail = append(r.mail, letter{Message: m, origin: r.origins.next(r.current, &m)})
	if len(r.rows) > 0 {
		last := &r.rows[len(r.rows)-1]
		last.sent = append(last.sent, m)
	}
	return ""
}

// Record implements [Driver].
func (r *replay) Record(e trace.Event) {
	if r.traced {
		r.figure = append(r.figure, recording.Event{Step: &e})
	}
}

// describe returns the report's description of a step that is about to be played.
func (r *replay) describe(s scheduleStep) string {
	switch s.action {
	case receive:
		l := r.find(s.message)
		if l.arrived {
			return fmt.Sprintf("gets from %s again: %s", l.From, r.show(&l.Message))
		}
		return fmt.Sprintf("gets from %s: %s", l.From, r.show(&l.Message))
	case lead:
		if r.algorithm.Elects {
			return "is told to start an election"
		}
		return "is told to lead"
	case propose:
		return "gets a command"
	case change:
		return "is told to change the voters to " + strings.Join(s.nodes, " ")
	case transfer:
		return "is told to transfer its leadership to " + s.nodes[0]
	}

	return map[action]string{
		wait:         "waits",
		timer:        "waits",
		timeout:      "waits",
		read:         "gets a read",
		takeSnapshot: "takes a snapshot",
		saveSnapshot: "has saved its snapshot",
		compact:      "compacts its log",
		crash:        "crashes",
		restart:      "restarts",
		loseDisk:     "loses its disk, and a new node takes its name",
	}[s.action]
}

// endRow completes a step's row with the step's result.
func (r *replay) endRow(n *node, s scheduleStep, ticks int) {
	row := &r.rows[len(r.rows)-1]
	row.after = view(n)

	switch {
	case ticks == 1:
		row.what += " 1 tick"
	case ticks > 1:
		row.what += fmt.Sprintf(" %d ticks", ticks)
	}
	switch {
	case s.batched:
		row.what += " (Ready isn't called yet)"
	case s.losesSave && !n.isUp():
		row.what += ", and crashes while saving"
	}
}
