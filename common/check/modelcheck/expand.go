package modelcheck

// expand visits all states that follow one.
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
		if !x.redundant(&s, place) {
			x.expandMessage(s, place)
		}
	}
}

// expandLeader visits the states after each thing that only a leader does.
func (x *explorer) expandLeader(s *state, node int) {
	x.event(*s, node, action{kind: propose})
	x.event(*s, node, action{kind: heartbeat})

	if x.local(s, node).voters != x.Nodes {
		return // its log has a change already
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

// expandElections visits the states in which a node wants to lead its next term, or one that no node has seen yet.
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

// expandMessage visits the states after a message has arrived: with a copy that stays in flight, and without.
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

// event visits the state after an event, unless it has happened as often as it may.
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
		return false // it knows no members yet
	}
	for earlier := range node {
		if x.interchangeable(s, earlier, node) {
			return false
		}
	}
	return x.algorithm.Elects || x.failoverIsSafe(s, node)
}

// failoverIsSafe reports whether no node leads, and this one's log is at least as up-to-date as those of a majority.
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

// redundant reports whether a message needn't be received now, because an older one has the same effect.
func (x *explorer) redundant(s *state, place int) bool {
	m := &x.inputs[s.inFlight[place]]
	for _, number := range s.inFlight[:place] {
		if number == s.inFlight[place] {
			return true // it's in flight twice
		}

		older := &x.inputs[number]
		saysTheSame := older.shape == m.shape && older.message.From == m.message.From
		if saysTheSame && x.interchangeable(s, older.to, m.to) {
			return true
		}
	}
	return false
}

// interchangeable reports whether one node would only do the same as another, under another name.
func (x *explorer) interchangeable(s *state, a, b int) bool {
	return x.alike && x.untouched(s, a) && x.untouched(s, b)
}

// untouched reports whether a node is still as it was at first.
func (x *explorer) untouched(s *state, node int) bool { return s.nodes[node] == x.initial.nodes[node] }
