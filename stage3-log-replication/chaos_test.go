package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/lab"
)

// A faultInjector crashes, pauses and isolates nodes at random.
type faultInjector struct {
	*lab.Lab
	t    *testing.T
	rand *rand.Rand
	undo []string // commands
}

func (f *faultInjector) run(command string) string {
	f.t.Helper()
	answer, err := f.Run(context.Background(), command)
	require.NoError(f.t, err, command)
	return answer
}

// inject causes a fault on each of some nodes, possibly all.
func (f *faultInjector) inject() {
	nodes := f.Nodes()
	f.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	for _, n := range nodes[:1+f.rand.IntN(len(nodes))] {
		faults := []struct{ do, undo string }{
			{"kill ", "restart " + n.ID},
			{"pause ", "resume " + n.ID},
			{"isolate ", "heal"},
		}
		fault := faults[f.rand.IntN(len(faults))]
		f.run(fault.do + n.ID)
		f.undo = append(f.undo, fault.undo)
	}
}

// heal ends all faults and waits until the cluster accepts a write.
func (f *faultInjector) heal() {
	for _, command := range f.undo {
		f.run(command)
	}
	f.undo = nil
	f.failover()
	require.Eventually(f.t, func() bool {
		answer, err := f.Run(context.Background(), "put healed yes")
		return err == nil && answer == "ok"
	}, 30*time.Second, 10*time.Millisecond)
}

// failover does what an operator would: if there's no leader, it makes the node with the most up-to-date log the
// leader.
func (f *faultInjector) failover() {
	for line := range strings.Lines(f.run("status")) {
		if strings.Fields(line)[2] == "leader" {
			return
		}
	}
	var best string
	var last []int // term and index
	for _, n := range f.Nodes() {
		var term, index int
		fmt.Sscanf(f.run("log "+n.ID+" 1"), "%d@%d", &index, &term)
		if best == "" || slices.Compare([]int{term, index}, last) > 0 {
			best = n.ID
			last = []int{term, index}
		}
	}
	f.run("lead " + best)
}

// duringFaults runs work on a cluster while faults are injected.
func duringFaults(t *testing.T, seed uint64, work func(l *lab.Lab)) {
	l, _ := startLab(t)
	f := faultInjector{Lab: l, t: t, rand: rand.New(rand.NewPCG(seed, 0))}
	f.inject() // first, or the work may be over before anything fails

	var working sync.WaitGroup
	defer working.Wait()
	ctx, done := context.WithCancel(t.Context())
	working.Go(func() {
		defer done()
		work(l)
	})
	for {
		time.Sleep(time.Duration(f.rand.IntN(500)) * time.Millisecond) // sometimes longer than the nodes' timeouts
		f.heal()
		if ctx.Err() != nil {
			break
		}
		f.inject()
	}
}

func requireLinearizableDuringFaults(t *testing.T, seed uint64, ops int) {
	h := linear.NewHistory()
	duringFaults(t, seed, func(l *lab.Lab) {
		w := linear.Workload{Clients: 6, Ops: ops, Keys: 40, Seed: seed, CASReads: true, Timeout: 10 * time.Second}
		w.Dial = l.Dial
		require.NoError(t, w.Drive(t.Context(), h, l.Servers()...))
	})
	linear.Require(t, h)
}

func TestCluster_LinearizableDuringFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { requireLinearizableDuringFaults(t, 1, 30) })
}

func TestSoak_ClusterLinearizableDuringFaults(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes a minute; make soak sets RAFT_SOAK=1")
	}
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) { requireLinearizableDuringFaults(t, seed, 200) })
	}
}
