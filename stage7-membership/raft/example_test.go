package raft_test

import (
	"encoding/json"
	"fmt"
	"slices"

	"raftworkbook/stage7-membership/raft"
)

// A counter is a minimal node whose commands are numbers and whose state machine is their sum. Its disk is simulated in
// memory.
type counter struct {
	core    *raft.Raft
	sum     int
	sending map[string][]byte // the snapshot that each follower is receiving

	hard     raft.HardState // on disk
	snapshot raft.Snapshot  // on disk
	log      []raft.Entry   // on disk; log[0] is a placeholder for the last compacted entry
}

func newCounter(id string, hard raft.HardState, snapshot raft.Snapshot, log []raft.Entry) *counter {
	options := raft.Options{
		ID:             id,
		HeartbeatTicks: 1,
		Random:         func(int) int { return 0 },
	}

	c := &counter{hard: hard, sending: map[string][]byte{}}
	c.core = raft.New(options, hard, snapshot, log)
	c.log = c.core.Log()
	c.restore(snapshot)
	return c
}

// handleReady saves, sends and applies the core's output. An event loop must do this after calling the core's other
// methods.
func (c *counter) handleReady(send func(raft.Message)) {
	for {
		rd, ok := c.core.Ready()
		if !ok {
			return
		}

		for _, m := range rd.Appends {
			send(c.fillIn(m))
		}
		c.save(rd)
		for _, m := range rd.Messages {
			send(c.fillIn(m))
		}
		for _, e := range rd.Committed {
			c.apply(e)
		}
	}
}

// fillIn adds the data to a message that carries a chunk of a snapshot.
func (c *counter) fillIn(m raft.Message) raft.Message {
	s := m.InstallSnapshot
	if s == nil {
		return m
	}

	// A transfer continues with the snapshot that it began with, even if there is a newer one by now.
	if s.LastIncludedIndex == c.snapshot.LastIncludedIndex {
		c.sending[m.To] = c.snapshot.Data
	}
	s.Data = c.sending[m.To][s.Offset : s.Offset+s.Length]
	return m
}

func (c *counter) save(rd raft.Ready) {
	if rd.HardState != nil {
		c.hard = *rd.HardState
	}
	if s := rd.Snapshot; s != nil {
		c.restore(*s)
		c.log = []raft.Entry{{Index: s.LastIncludedIndex, Term: s.LastIncludedTerm}}
	}
	if len(rd.Entries) > 0 {
		c.log = append(c.log[:rd.Entries[0].Index-c.log[0].Index], rd.Entries...)
	}
	// With a real disk, call fsync here.
}

func (c *counter) apply(e raft.Entry) {
	if len(e.Command) == 0 {
		return // a no-op or a configuration
	}

	var n int
	if err := json.Unmarshal(e.Command, &n); err != nil {
		panic(err)
	}
	c.sum += n
}

// compact replaces the log with a snapshot of the sum.
func (c *counter) compact() {
	c.snapshot = c.core.SnapshotMetadata()
	c.snapshot.Data = fmt.Append(nil, c.sum)
	c.core.Compact(c.snapshot, len(c.snapshot.Data), 0)
	c.log = c.core.Log()
}

// restore reads the sum from a snapshot, which is empty on a new node.
func (c *counter) restore(s raft.Snapshot) {
	c.snapshot = s
	c.sum = 0
	fmt.Sscan(string(s.Data), &c.sum)
}

func (c *counter) add(n int) {
	if _, _, err := c.core.Propose(json.RawMessage(fmt.Sprint(n))); err != nil {
		fmt.Println(err)
	}
}

// bootstrap returns the node that creates a new cluster. The other members start empty.
func bootstrap(id string, members ...raft.Member) *counter {
	hard, log := raft.Bootstrap(members)
	return newCounter(id, hard, raft.Snapshot{}, log)
}

// A single node is a majority by itself, so it can commit without sending any messages.
func Example_oneNode() {
	node := bootstrap("n1", raft.Member{ID: "n1"})
	node.core.Campaign()
	node.add(2)
	node.add(3)
	fmt.Println("before Ready:", node.sum)
	node.handleReady(func(raft.Message) {})
	fmt.Println("after Ready:", node.sum)

	// The sum isn't saved, so a restarted node rebuilds it by replaying the log.
	node = newCounter("n1", node.hard, node.snapshot, node.log)
	fmt.Println("restarted:", node.sum)
	node.core.Campaign()
	node.handleReady(func(raft.Message) {})
	fmt.Println("leader again:", node.sum)

	// Output:
	// before Ready: 0
	// after Ready: 5
	// restarted: 0
	// leader again: 5
}

// A snapshot replaces the log entries that it covers.
func Example_snapshot() {
	node := bootstrap("n1", raft.Member{ID: "n1"})
	node.core.Campaign()
	node.add(2)
	node.add(3)
	node.handleReady(func(raft.Message) {})
	fmt.Println("sum:", node.sum, "log:", node.log[1:])

	node.compact()
	node.add(4)
	node.handleReady(func(raft.Message) {})
	fmt.Println("sum:", node.sum, "snapshot:", string(node.snapshot.Data), "log:", node.log[1:])

	node = newCounter("n1", node.hard, node.snapshot, node.log)
	fmt.Println("restarted:", node.sum)
	node.core.Campaign()
	node.handleReady(func(raft.Message) {})
	fmt.Println("leader again:", node.sum)

	// Output:
	// sum: 5 log: [1@1 2@2 3@2 4@2]
	// sum: 9 snapshot: 5 log: [5@2]
	// restarted: 5
	// leader again: 9
}

// A three-node cluster keeps working as long as two nodes are up. At the end, the leader serves a linearizable read,
// and sends its snapshot to the node that was down.
func Example_threeNodes() {
	members := []raft.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	nodes := map[string]*counter{"n1": bootstrap("n1", members...)}
	for _, m := range members[1:] {
		nodes[m.ID] = newCounter(m.ID, raft.HardState{}, raft.Snapshot{}, nil)
	}

	// run delivers messages between the running nodes until none are left.
	run := func(running ...string) {
		var network []raft.Message
		send := func(m raft.Message) { network = append(network, m) }
		for _, id := range running {
			nodes[id].handleReady(send)
		}

		for len(network) > 0 {
			m := network[0]
			network = network[1:]
			if slices.Contains(running, m.To) {
				nodes[m.To].core.Step(m)
				nodes[m.To].handleReady(send)
			}
		}
	}
	sums := func(when string) { fmt.Println(nodes["n1"].sum, nodes["n2"].sum, nodes["n3"].sum, when) }

	nodes["n1"].core.Campaign()
	run("n1", "n2", "n3")
	nodes["n1"].add(2)
	run("n1", "n2", "n3")
	sums("committed, but the followers don't know yet")
	nodes["n1"].core.Tick()
	run("n1", "n2", "n3")
	sums("after a heartbeat")

	nodes["n1"].add(3)
	run("n1", "n2")
	sums("without n3")
	nodes["n2"].add(4)

	nodes["n3"].core.Campaign() // n1 has crashed. n3 can't win, because it lacks a committed entry.
	run("n2", "n3")
	nodes["n2"].core.Campaign()
	run("n2", "n3")
	nodes["n2"].add(4)
	run("n2", "n3")
	nodes["n2"].core.Tick()
	run("n2", "n3")
	sums("without n1")

	round, index, err := nodes["n2"].core.ReadIndex()
	if err != nil {
		panic(err)
	}
	run("n2", "n3")
	acked := nodes["n2"].core.AckedRound()
	applied := nodes["n2"].core.Status().AppliedIndex
	fmt.Println("linearizable read:", nodes["n2"].sum, acked >= round && applied >= index)

	nodes["n2"].compact() // n1 now needs a snapshot, because the entries that it missed are gone
	for range 2 {
		nodes["n2"].core.Tick()
		run("n1", "n2", "n3")
	}
	sums("after n1 has returned")

	// Output:
	// 2 0 0 committed, but the followers don't know yet
	// 2 2 2 after a heartbeat
	// 5 2 2 without n3
	// not the leader
	// 5 9 9 without n1
	// linearizable read: 9 true
	// 9 9 9 after n1 has returned
}
