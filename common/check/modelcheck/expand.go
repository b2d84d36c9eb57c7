package modelcheck

// expand visits all successors of the given state.
//
// It tries every node, even if two of them differ only in their names. A core sends its messages in the order of those
// names, and the oldest message is dropped first, so what can happen to one node can't always happen to the other.
func (x *explorer) expand(from int32) {
	s := x.states[from]
	s.parent = from

	for node := range x.Nodes {
		n := x.local(&s, node)
		if n.leads() {
			x.expandLeader(&s, node)
		} else if x.mayStart(&s, node) {
			x.expandElections(&s, node)
		}
		if !x.untouched(&s, node) {
			x.event(s, node, action{kind: crash})
		}
		if n.state.AppliedIndex > n.base() {
			x.event(s, node, action{kind: snapshot})
		}
	}

	for place := range s.messages() {
		x.expandMessage(s, place)
	}
}

// expandLeader visits the successors that result from a leader's own actions: a proposal, a heartbeat or a membership
// change.
func (x *explorer) expandLeader(s *state, node int) {
	x.event(*s, node, action{kind: propose})
	x.event(*s, node, action{kind: heartbeat})

	if x.local(s, node).voters != x.Nodes {
		return // its log already contains a membership change
	}
	for i, voters := range x.Changes {
		bit := uint8(1) << i
		if s.changes&bit == 0 {
			changed := *s
			changed.changes |= bit
			x.event(changed, node, action{kind: change, voters: voters})
		}
	}
}

// expandElections visits the successors in which a node tries to become the leader, either of its own next term or of a
// term that no node has seen yet.
func (x *explorer) expandElections(s *state, node int) {
	own := x.local(s, node).state.Term
	highest := own
	for other := range x.Nodes {
		highest = max(highest, x.local(s, other).state.Term)
	}

	if x.algorithm.Elects && own < highest {
		x.event(*s, node, action{kind: elect, after: own})
	}
	x.event(*s, node, action{kind: elect, after: highest})
}

// expandMessage visits the successors in which a message is delivered, with and without leaving a duplicate in flight.
func (x *explorer) expandMessage(s state, place int) {
	message := s.inFlight[place]
	to := x.inputs[message].to

	if int(s.used[duplicate]) < x.limits[duplicate] {
		duplicated := s
		duplicated.used[duplicate]++
		x.visit(duplicated, to, message)
	}

	s.remove(place)
	x.visit(s, to, message)
}

// event visits the state that follows an event, unless the bound for that kind of event has been reached.
func (x *explorer) event(s state, node int, in action) {
	if int(s.used[in.kind]) >= x.limits[in.kind] {
		return
	}
	s.used[in.kind]++
	x.visit(s, node, x.inputNumber(in))
}

// mayStart reports whether a node may start an election, or be made the leader by manual failover.
func (x *explorer) mayStart(s *state, node int) bool {
	if x.algorithm.ChangesMembers() && x.local(s, node).voters == 0 {
		return false // the node doesn't know the membership yet
	}
	return x.algorithm.Elects || x.failoverIsSafe(s, node)
}

// failoverIsSafe reports whether there is no leader and the node's log is at least as up-to-date as a majority of the
// logs.
func (x *explorer) failoverIsSafe(s *state, node int) bool {
	notAhead := 0
	for i := range x.Nodes {
		other := x.local(s, i)
		if other.leads() {
			return false
		}
		if x.local(s, node).isAsUpToDateAs(other) {
			notAhead++
		}
	}
	return notAhead > x.Nodes/2
}

// untouched reports whether a node is still in its initial state.
func (x *explorer) untouched(s *state, node int) bool { return s.nodes[node] == x.initial.nodes[node] }
