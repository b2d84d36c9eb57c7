package modelcheck

// A state is the state of the whole cluster. It refers to node states, messages and histories by number, so that
// millions of states fit in memory.
type state struct {
	nodes     [maxNodes]int32    // indexes into cluster.locals
	inFlight  [maxInFlight]int32 // indexes into cluster.inputs, oldest first; 0 marks a free slot
	committed int32              // an index into histories.all
	used      [kinds]uint8       // how often each kind of event has happened
	changes   uint8              // a bit for each change that has happened

	// This state was reached from parent by giving input to node. These fields are unset in the initial state.
	node   int8
	input  int32
	parent int32
}

// messages returns the number of messages in flight.
func (s *state) messages() int {
	for place, message := range s.inFlight {
		if message == 0 {
			return place
		}
	}
	return maxInFlight
}

// send puts a message in flight, dropping the oldest one if the limit would be exceeded.
func (s *state) send(message int32, limit int) {
	if s.messages() == limit {
		s.remove(0)
	}
	s.inFlight[s.messages()] = message
}

// remove deletes the in-flight message in the given slot.
func (s *state) remove(place int) {
	copy(s.inFlight[place:], s.inFlight[place+1:])
	s.inFlight[maxInFlight-1] = 0
}

// key returns a hash that identifies the state. The order of the messages in flight is part of it, because
// although they can arrive in any order, it decides which one send drops next.
func (s *state) key() uint64 {
	h := mix(uint64(s.committed), uint64(s.changes))
	for _, n := range s.nodes {
		h = mix(h, uint64(n))
	}
	for _, n := range s.used {
		h = mix(h, uint64(n))
	}
	for _, m := range s.inFlight {
		h = mix(h, uint64(m))
	}
	return h
}
