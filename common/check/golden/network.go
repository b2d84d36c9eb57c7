package golden

import (
	"slices"
	"strings"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// maxMessages limits the number of messages that takeAll handles, to detect nodes that never stop sending.
const maxMessages = 1_000_000

// link returns the name of the one-way link between two nodes, such as "n1>n2".
func link(from, to string) string { return from + ">" + to }

// Send puts a message in flight, unless its link is cut.
func (s *script) Send(m core.Message) (fate string) {
	if s.cut[link(m.From, m.To)] {
		return "LOST"
	}
	s.inFlight = append(s.inFlight, m)
	return ""
}

func (s *script) deliver(args []string) { s.take(args, s.arrive) }
func (s *script) drop(args []string)    { s.take(args, s.lose) }
func (s *script) delay(args []string)   { s.take(args, s.hold) }

// take removes the in-flight messages selected by args and calls do for each of them.
func (s *script) take(args []string, do func(core.Message)) {
	switch {
	case len(args) == 0:
		s.takeAll(func(core.Message) bool { return true }, do)

	case len(args) == 2 && !strings.Contains(args[0], ">"): // the arguments are two nodes: "A B"
		ends := []string{s.node(args[0]).ID(), s.node(args[1]).ID()}
		between := func(m core.Message) bool { return slices.Contains(ends, m.From) && slices.Contains(ends, m.To) }
		s.takeAll(between, do)

	default: // the arguments are a link and an optional count: "A>B [TIMES]"
		for range s.optionalNumber(args[1:], 1) {
			i := s.oldest(s.inFlight, args[0])
			do(remove(&s.inFlight, i))
		}
	}
}

// takeAll removes every matching in-flight message and calls do for it, including messages that are sent along the way.
func (s *script) takeAll(match func(core.Message) bool, do func(core.Message)) {
	for range maxMessages {
		i := slices.IndexFunc(s.inFlight, match)
		if i < 0 {
			return
		}
		do(remove(&s.inFlight, i))
	}
	s.fail("the nodes never stop sending messages")
}

// oldest returns the index of the first message on the named link. It fails the test if there is none.
func (s *script) oldest(messages []core.Message, name string) int {
	i := slices.IndexFunc(messages, func(m core.Message) bool { return link(m.From, m.To) == name })
	if i < 0 {
		s.fail("there's no message on %s", name)
	}
	return i
}

// remove removes and returns the message at index i.
func remove(messages *[]core.Message, i int) core.Message {
	m := (*messages)[i]
	*messages = slices.Delete(*messages, i, i+1)
	return m
}

func (s *script) arrive(m core.Message) {
	n := s.node(m.To)
	if !n.isUp() {
		s.lose(m)
		return
	}
	n.Receive(m)
}

func (s *script) lose(m core.Message) {
	s.Record(trace.Event{Node: "net", Inputs: []trace.Input{{Kind: "drop", Message: new(m.Traced(""))}}})
}

func (s *script) hold(m core.Message) { s.held = append(s.held, m) }

func (s *script) duplicate(args []string) {
	i := s.oldest(s.inFlight, args[0])
	s.hold(s.inFlight[i])
}

func (s *script) late(args []string) {
	i := s.oldest(s.held, args[0])
	s.arrive(remove(&s.held, i))
}

func (s *script) forge(args []string) {
	m, err := s.algorithm.Message(strings.Join(args, " "))
	if err != nil {
		s.fail("%v", err)
	}
	s.arrive(m)
}

func (s *script) cutLinks(args []string) {
	if len(args) == 2 {
		s.cutBothWays(s.node(args[0]), s.node(args[1]))
	} else {
		from, to, _ := strings.Cut(args[0], ">")
		s.cutOneWay(s.node(from), s.node(to))
	}
	s.drawFaults()
}

func (s *script) cutOneWay(from, to *node) { s.cut[link(from.ID(), to.ID())] = true }

func (s *script) cutBothWays(a, b *node) {
	s.cutOneWay(a, b)
	s.cutOneWay(b, a)
}

func (s *script) isolate(args []string) {
	n := s.running(args[0])
	for _, other := range s.nodes {
		s.cutBothWays(n, other)
	}
	s.drawFaults()
}

func (s *script) heal([]string) {
	clear(s.cut)
	s.drawFaults()
}
