package server

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/members"
	"raftworkbook/stage4-smart-client/raft"
)

// maxSync is the maximum duration of a simulated fsync. It's long enough for messages, requests and crashes to arrive
// in the middle of an fsync, but under half a heartbeat interval, so that a few fsyncs in a row don't make a node look
// dead.
const maxSync = 20 * time.Millisecond

// chaos is a test cluster with slow disks, random faults, and clients that record what they see.
type chaos struct {
	*cluster
	history   *linear.History
	completed atomic.Int64 // calls that succeeded during the faults

	faulty    context.Context // canceled when fault injection ends
	endFaults context.CancelFunc
	isolated  map[string]bool
	term      raft.Term // the latest term in which a node was made the leader
}

// newChaos starts three or five nodes, depending on the seed. It doesn't wait for the cluster to be ready.
func newChaos(t *testing.T, seed uint64) *chaos {
	c := &chaos{
		cluster:  newSeeded(t, seed, 3+2*int(seed%2)),
		history:  linear.NewHistory(),
		isolated: map[string]bool{},
	}
	c.faulty, c.endFaults = context.WithCancel(t.Context())
	c.watch(c.repeat)

	for _, m := range c.members {
		c.serveClients(m)
		c.slowDisk(m.ID, 0)
	}
	c.lead("n1")
	return c
}

// serveClients serves clients on m's client address until its node stops.
func (c *chaos) serveClients(m members.Member) {
	l, err := c.network.Listen(m.Client)
	require.NoError(c.t, err)
	n := c.node(m.ID)
	clients := serve(c.t, n, l)
	context.AfterFunc(n.Context(), func() { clients.Close() })
}

// slowDisk adds a random delay to each of a node's fsyncs. Until fault injection ends, each disk operation has the
// given percent chance of a power failure. The power also fails when the node is closed, so that a crash can interrupt
// an fsync.
func (c *chaos) slowDisk(id string, percent int) {
	n := c.node(id)
	c.disks[id].SetFault(func(op memdisk.Op, _ string) error {
		if op == memdisk.Sync || op == memdisk.SyncDir {
			time.Sleep(upTo(c.random.For("fsync", id), maxSync))
		}

		closed := n.Context().Err() != nil
		unlucky := chance(c.random.For("power", id), percent)
		if closed || unlucky && c.faulty.Err() == nil {
			return memdisk.ErrPowerFailure
		}
		return nil
	})
}

// crash stops a node. Its disk randomly keeps none, some or all of the unsynced data.
func (c *chaos) crash(id string) {
	keeps := []memdisk.Keep{memdisk.Nothing, memdisk.Some, memdisk.All}
	c.node(id).Close()
	c.disks[id].Restart(keeps[c.random.For("crash", id).IntN(len(keeps))])
	c.cluster.crash(id)
}

func chance(random *rand.Rand, percent int) bool { return random.IntN(100) < percent }

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}

func (c *chaos) anyNode(random *rand.Rand) string { return c.members[random.IntN(len(c.members))].ID }

// repeat delivers a delayed duplicate of some messages.
func (c *chaos) repeat(link string, lines []byte) {
	random := c.random.For("duplicates", link)
	if !chance(random, 10) {
		return
	}
	from, to, _ := strings.Cut(link, ">")
	lines = bytes.Clone(lines)
	time.AfterFunc(upTo(random, 2*time.Second), func() {
		if n := c.node(to); n != nil {
			for line := range bytes.Lines(lines) {
				n.deliver(from, bytes.TrimSpace(line))
			}
		}
	})
}

// connected returns the nodes that are running and aren't isolated.
func (c *chaos) connected() (ids []string) {
	for _, m := range c.members {
		if c.node(m.ID) != nil && !c.isolated[m.ID] {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (c *chaos) isolate(id string) {
	c.isolated[id] = true
	c.cluster.isolate(id)
}

func (c *chaos) heal() {
	clear(c.isolated)
	c.cluster.heal()
}

// startAll restarts the nodes that are down, including any that stopped because of a disk failure.
func (c *chaos) startAll() {
	for _, m := range c.members {
		if n := c.node(m.ID); n != nil && n.Context().Err() != nil {
			c.crash(m.ID)
		}
		if c.node(m.ID) == nil {
			c.start(m.ID)
			c.serveClients(m)
			c.slowDisk(m.ID, 0)
		}
	}
}

// lead makes a node the leader in a term higher than any used so far. If the node crashes in the process, lead assumes
// that it reached its next term.
func (c *chaos) lead(id string) {
	for n := c.node(id); n.Context().Err() == nil; {
		before := c.status(id).Term
		n.Lead()
		switch after := c.status(id).Term; {
		case after == 0: // the node has crashed
			c.term = max(c.term, before+raft.Term(len(c.members)))
		case after > c.term:
			c.term = after
			return
		}
	}
}

// failOver replaces the leader as a careful operator would: it stops or isolates every leader, then picks the node with
// the most up-to-date log among a majority.
func (c *chaos) failOver() {
	for _, id := range c.connected() {
		if c.status(id).Role != raft.Leader {
			continue
		}
		if chance(c.random.For("failover"), 50) {
			c.isolate(id)
		} else {
			c.crash(id)
		}
	}
	synctest.Wait()
	best := ""
	running := 0
	var latest raft.Status
	for _, id := range c.connected() {
		s := c.status(id)
		if s.ID == raft.None {
			continue // the node's disk has failed, so it can't report its log
		}
		running++
		if cmp.Or(cmp.Compare(s.LastTerm, latest.LastTerm), cmp.Compare(s.LastIndex, latest.LastIndex)) >= 0 {
			best = id
			latest = s
		}
	}
	if running > len(c.members)/2 {
		c.lead(best)
	}
}

// hasLeader reports whether the last failover is complete, which means that a majority follows the new leader and older
// leaders can no longer commit.
func (c *chaos) hasLeader() bool {
	return slices.ContainsFunc(c.connected(), func(id string) bool {
		s := c.status(id)
		return s.Role == raft.Leader && s.Term == c.term && s.CommitTerm == c.term
	})
}

// injectFaults injects random faults for three seconds, or for up to 20 if the clients have completed too few calls.
func (c *chaos) injectFaults() {
	defer c.endFaults()
	begin := time.Now()
	for step := 0; time.Since(begin) < 20*time.Second; step++ {
		// How many numbers a fault draws depends on the cluster's state, which must not affect the later faults.
		c.injectFault(c.random.For("fault", step))
		time.Sleep(upTo(c.random.For("pause"), 150*time.Millisecond))
		if time.Since(begin) > 3*time.Second && c.completed.Load() >= 80 {
			return
		}
	}
}

// injectFault randomly either injects one fault or repairs existing faults.
func (c *chaos) injectFault(random *rand.Rand) {
	id := c.anyNode(random)
	other := c.anyNode(random)
	n := c.node(id)
	spare := len(c.connected()) > len(c.members)/2+1
	switch random.IntN(9) {
	case 0, 1:
		if !c.isolated[id] && !c.isolated[other] {
			c.setFault(fault{cut: chance(random, 50), delay: upTo(random, 300*time.Millisecond)}, id+">"+other)
		}
	case 2:
		if spare {
			c.isolate(id)
		}
	case 3:
		if n != nil && spare {
			c.slowDisk(id, 30) // each disk operation now has a 30% chance of a power failure
		}
	case 4:
		if n != nil {
			go n.locked(func() { time.Sleep(upTo(random, 300*time.Millisecond)) })
		}
	case 5, 6:
		if !c.hasLeader() {
			c.failOver()
		}
	case 7:
		if c.hasLeader() {
			c.startAll()
		}
	case 8:
		if c.hasLeader() {
			c.heal()
		}
	}
}

// repair ends all faults.
func (c *chaos) repair() {
	synctest.Wait() // if a node's disk has just failed, let the node stop
	for attempts := 0; !c.hasLeader(); attempts++ {
		require.Less(c.t, attempts, 5)
		for _, m := range c.members { // stop all leaders and isolated nodes before healing the links
			if c.node(m.ID) != nil && (c.isolated[m.ID] || c.status(m.ID).Role == raft.Leader) {
				c.crash(m.ID)
			}
		}
		c.startAll()
		c.heal()
		c.failOver()
		time.Sleep(reconnectTime)
	}
	c.startAll()
	c.heal()
	time.Sleep(reconnectTime)
}

// requireDurable restarts each node and checks that its log still reaches the last entry that it had applied. Clients
// rarely notice when a log loses entries, because the leader sends them again.
func (c *chaos) requireDurable() {
	for _, m := range c.members {
		applied := c.status(m.ID).AppliedIndex
		c.crash(m.ID)
		c.start(m.ID)
		require.GreaterOrEqual(c.t, c.status(m.ID).LastIndex, applied, "%s has lost entries in a crash", m.ID)
	}
}
