package golden

import (
	"strconv"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/sim"
	"raftworkbook/common/node/trace"
)

// A node is a member of a script's cluster.
type node struct {
	*sim.ManualNode
	peers []string // passed as Options.Nodes when the node starts
}

func (n *node) isUp() bool { return n.Core() != nil }

// find returns the node with the given name, or nil. If the script hasn't created any nodes yet, it first starts a
// default cluster of three.
func (s *script) find(id string) *node {
	if len(s.nodes) == 0 {
		s.setNodes(core.Names(3))
	}

	for _, n := range s.nodes {
		if n.ID() == id {
			return n
		}
	}
	return nil
}

// node is like find, but fails the test if the node doesn't exist.
func (s *script) node(id string) *node {
	n := s.find(id)
	if n == nil {
		s.fail("unknown node %s", id)
	}
	return n
}

// running is like node, but also fails the test if the node is down.
func (s *script) running(id string) *node {
	n := s.node(id)
	if !n.isUp() {
		s.fail("%s is down", id)
	}
	return n
}

func (s *script) setBatch(args []string)    { s.setOption(&s.options.MaxBatch, args[0]) }
func (s *script) setInflight(args []string) { s.setOption(&s.options.MaxInflight, args[0]) }

func (s *script) setOption(option *int, value string) {
	if len(s.nodes) > 0 {
		s.fail("this option must be set before the first node starts")
	}
	*option = s.number(value)
}

// setNodes starts a cluster whose membership comes from the options rather than from the log. This lets the logs match
// the paper's figures, and lets the same script run with or without support for membership changes.
func (s *script) setNodes(args []string) {
	ids := args
	if count, err := strconv.Atoi(args[0]); err == nil {
		ids = core.Names(count)
	}

	s.reset(ids)
	for _, id := range ids {
		n := s.add(id)
		n.peers = ids
		s.draw(s.launch(n))
	}
}

// bootstrap creates a cluster the way a server with membership changes does: only the first node starts with the
// configuration.
func (s *script) bootstrap(ids []string) {
	s.reset(nil)
	first := s.add(ids[0])
	first.SetDisk(s.algorithm.Bootstrap(ids))
	s.draw(s.launch(first))

	for _, id := range ids[1:] {
		s.draw(s.launch(s.add(id)))
	}
	first.Lead(0)
}

// reset replaces the cluster with an empty one. See [sim.NewManual] for the meaning of voters.
func (s *script) reset(voters []string) {
	s.cluster = sim.NewManual(s.algorithm, voters, s)
	s.nodes = nil
}

func (s *script) add(id string) *node {
	n := &node{ManualNode: s.cluster.Add(id)}
	s.nodes = append(s.nodes, n)
	return n
}

// launch starts a node, which must be down, and returns its start event.
func (s *script) launch(n *node) trace.Event {
	if n.isUp() {
		s.fail("%s is already running", n.ID())
	}
	o := s.options
	o.Nodes = n.peers
	return n.Start(o)
}

func (s *script) start(args []string) {
	n := s.find(args[0])
	if n == nil {
		n = s.add(args[0])
	}
	n.peers = args[1:]
	s.Record(s.launch(n))
}

func (s *script) restart(args []string) {
	n := s.node(args[0])
	s.Record(s.launch(n))
}

func (s *script) setLog(args []string) {
	var entries []core.Entry
	var term uint64
	for i, arg := range args[1:] {
		term = uint64(s.number(arg))
		entries = append(entries, core.Entry{Index: uint64(i) + 1, Term: term, Command: []byte(`"x"`)})
	}

	n := s.node(args[0])
	n.SetDisk(core.Save{Record: s.algorithm.Record(term, entries), Term: term, Entries: entries})
	s.Record(s.launch(n))
}

func (s *script) crash(args []string)    { s.running(args[0]).Crash() }
func (s *script) pause(args []string)    { s.running(args[0]).Pause() }
func (s *script) resume(args []string)   { s.running(args[0]).Resume() }
func (s *script) read(args []string)     { s.running(args[0]).Read() }
func (s *script) propose(args []string)  { s.running(args[0]).Propose(args[1:]) }
func (s *script) change(args []string)   { s.running(args[0]).Change(args[1:]) }
func (s *script) transfer(args []string) { s.running(args[0]).Transfer(args[1]) }

func (s *script) tick(args []string) {
	n := s.running(args[0])
	for range s.optionalNumber(args[1:], 1) {
		n.Tick()
	}
}

func (s *script) lead(args []string) {
	after := s.optionalNumber(args[1:], 0)
	s.running(args[0]).Lead(uint64(after))
}

func (s *script) snapshot(args []string) {
	n := s.running(args[0])
	if index, _ := n.Applied(); index == 0 {
		s.fail("%s hasn't applied any entries", n.ID())
	}
	n.Snapshot()
}
