package modelcheck

// A state is one of the whole cluster. Its parts are stored once and have numbers, so millions of states fit in memory.
type state struct {
	nodes     [maxNodes]int32    // locals
	inFlight  [maxInFlight]int32 // inputs, oldest first; 0 is a free place
	committed int32              // a history
	used      [kinds]uint8       // how often each kind of event has happened
	changes   uint8              // a bit for each change that has happened

	// This node's input led here from the parent. The initial state has none of them.
	node   int8
	input  int32
	parent int32
}

// messages returns how many are in flight.
func (s *state) messages() int {
	for place, message := range s.inFlight {
		if message == 0 {
			return place
		}
	}
	return maxInFlight
}

// send puts a message in flight. If that makes more than limit, the oldest is lost.
func (s *state) send(message int32, limit int) {
	if s.messages() == limit {
		s.remove(0)
	}
	s.inFlight[s.messages()] = message
}

// remove takes a message out of flight.
func (s *state) remove(place int) {
	copy(s.inFlight[place:], s.inFlight[place+1:])
	s.inFlight[maxInFlight-1] = 0
}

// key identifies a state. The order of messages in flight doesn't matter.
func (s *state) key() uint64 {
	h := mix(uint64(s.committed), uint64(s.changes))
	for _, n := range s.nodes {
		h = mix(h, uint64(n))
	}
	for _, n := range s.used {
		h = mix(h, uint64(n))
	}

	messages := uint64(0)
	for _, m := range s.inFlight {
		messages += mix(7, uint64(m))
	}
	return mix(h, messages)
}
