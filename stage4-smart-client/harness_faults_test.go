package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/inmem"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage4-smart-client/api"
)

// patience limits every wait for the cluster to recover. A correct cluster needs a second or two.
const patience = 15 * time.Second

// A fault is something that happens to a healthy cluster while its clients are busy. The nodes must be running again
// when inject returns, but it may leave links broken.
type fault struct {
	name   string
	inject func(c *faultyCluster, leader, a, b string) // a and b are the followers
}

// Random faults rarely hit the moment at which a mistake shows, so each of these aims at one such moment.
var faults = []fault{
	{"leader is isolated", func(c *faultyCluster, leader, a, b string) {
		c.do("isolate " + leader)           // it keeps accepting writes, which the next leader will overwrite
		c.do("sleep 300ms", "kill "+leader) // a safe failover requires that the old leader is gone
		c.awaitWrites(a, b)
		c.do("restart " + leader)
	}},
	{"replies are lost", func(c *faultyCluster, leader, a, b string) {
		c.do("cut "+a+">"+leader, "cut "+b+">"+leader, "sleep 100ms") // only the next leader can commit these writes
		c.do("kill " + leader)
		c.awaitWrites(a, b)
		c.do("restart " + leader)
	}},
	{"responses are lost", func(c *faultyCluster, leader, a, b string) {
		c.loseResponses(leader, 1500*time.Millisecond) // long enough for some clients to give up
		c.do("kill " + leader)
		c.awaitWrites(a, b)
		c.do("restart " + leader)
	}},
	{"all nodes crash", func(c *faultyCluster, leader, a, b string) {
		c.loseResponses(leader, 200*time.Millisecond)
		c.do("kill all", "restart all")
	}},
	{"writes time out", func(c *faultyCluster, leader, a, b string) {
		c.do("slow "+a+">"+leader+" 600ms", "slow "+b+">"+leader+" 600ms")
		c.do("sleep 700ms") // long enough for some clients to give up

		resp, err := c.ask(leader, wire.Request{Op: "put", Key: "late", Value: new("1"), TimeoutMS: 50})
		require.ErrorContains(c.t, err, "no majority acknowledged the write in time")
		c.healLinks()
		c.do("wait get late => 1")
		require.Equal(c.t, "timeout", resp.Error.Code, "the write was applied, so it must not be reported as failed")
	}},
	{"follower misses writes", func(c *faultyCluster, leader, a, b string) {
		c.do("isolate " + a)
		c.awaitWrites(leader, b)
		c.do("kill "+leader, "kill "+b)
		c.healLinks()
		c.do("restart " + b)
		c.awaitWrites(a, b)
		c.do("restart " + leader)
	}},
}

// manyFaults returns the faults for a long run, in random order. Half of them hit random nodes.
func manyFaults(seed uint64) []fault {
	random := fault{"random nodes fail", func(c *faultyCluster, _, _, _ string) { c.hitRandomNodes() }}
	many := slices.Concat(faults, slices.Repeat([]fault{random}, len(faults)))
	rand.New(rand.NewPCG(seed, 1)).Shuffle(len(many), func(i, j int) { many[i], many[j] = many[j], many[i] })
	return many
}

// requireLinearizable runs clients that send random operations during the faults, and checks their history.
func requireLinearizable(t *testing.T, seed uint64, faults ...fault) {
	c := startFaultyCluster(t, seed)
	h := linear.NewHistory()
	w := linear.Workload{
		Clients:  4,
		Keys:     4 * len(faults), // each fault leaves unknown outcomes, and too many on one key slow down the check
		Timeout:  500 * time.Millisecond,
		CASReads: true, // a get may be stale
		Seed:     seed,
		Until:    c.faulty.Done(),
		Dial:     c.DialAsClient,
	}
	var err error
	c.clients.Go(func() { err = w.Drive(t.Context(), h, c.Servers()...) })

	c.inject(faults)

	require.NoError(t, err)
	linear.Require(t, h)
	require.Positive(t, h.Unknowns(), "the faults didn't interrupt any request, so this run proves nothing")
}

// requireExactlyOnce runs clients that append unique markers to one key during the faults, and checks how often each
// marker appears.
func requireExactlyOnce(t *testing.T, seed uint64, faults ...fault) {
	c := startFaultyCluster(t, seed)
	timeouts := []time.Duration{patience, patience, 400 * time.Millisecond, 500 * time.Millisecond} // two give up early
	byClient := make([][]appendCall, len(timeouts))
	finished := make([]atomic.Int64, len(timeouts))
	for n, timeout := range timeouts {
		c.clients.Go(func() { byClient[n] = c.keepAppending(n, timeout, &finished[n]) })
	}

	c.beforeLoss = func() { // a client that is still backing off after the last fault would have no response to lose
		before := finished[0].Load()
		c.await("a patient client is appending", func() bool { return finished[0].Load() > before })
	}
	appliedAt := map[time.Time]string{} // the markers that had been applied at moments when no response could arrive
	c.duringLoss = func() {
		markers := c.readMarkers()
		appliedAt[time.Now()] = markers
	}

	c.inject(faults)

	calls := slices.Concat(byClient...)
	markers := c.readMarkers()
	for _, call := range calls {
		count := strings.Count(markers, call.marker)
		switch e, failed := errors.AsType[*api.Error](call.err); {
		case !failed:
			require.Equal(t, 1, count, "%s was acknowledged, so it must be applied once", call.marker)
		case e.Definite():
			require.Zero(t, count, "%s got a definite error, so it must not be applied: %v", call.marker, e)
		default:
			require.LessOrEqual(t, count, 1, "%s has an unknown outcome, but must not be applied twice", call.marker)
			require.ErrorIs(t, e, context.DeadlineExceeded, "%s was abandoned before its deadline", call.marker)
		}
	}

	// The run proves nothing unless the faults got in the clients' way. Without faults, an append takes 50 ms.
	interrupted := func(call appendCall) bool { return call.ended.Sub(call.began) > 200*time.Millisecond }
	require.True(t, slices.ContainsFunc(calls, interrupted), "the faults didn't interrupt any append")
	for at, applied := range appliedAt {
		retried := func(call appendCall) bool {
			return strings.Contains(applied, call.marker) && call.ended.After(at) && call.err == nil
		}
		require.True(t, slices.ContainsFunc(calls, retried), "no append was retried after it had been applied")
	}
}

// An appendCall records what became of one append.
type appendCall struct {
	marker       string
	began, ended time.Time
	err          error
}

// keepAppending runs client n until the faults end, and counts its calls. The client gives up on an append after timeout.
func (c *faultyCluster) keepAppending(n int, timeout time.Duration, finished *atomic.Int64) (calls []appendCall) {
	app := newClient(c.Lab)
	app.Dial = c.DialAsClient
	defer app.Close()

	for i := 0; c.faulty.Err() == nil; i++ {
		marker := fmt.Sprintf("(%d.%d)", n, i) // no shared delimiter, because strings.Count skips overlapping matches
		began := time.Now()
		ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
		_, err := app.Append(ctx, "markers", marker)
		cancel()
		calls = append(calls, appendCall{marker: marker, began: began, ended: time.Now(), err: err})
		finished.Add(1)
	}
	return calls
}

// readMarkers returns the markers that have been applied, bypassing the faults on the clients' links. It reads with a
// cas that never matches, which goes through the log and therefore sees every append that was proposed before it.
func (c *faultyCluster) readMarkers() string {
	app := newClient(c.Lab)
	defer app.Close()

	_, markers, err := app.CAS(c.t.Context(), "markers", new("no marker"), "")
	require.NoError(c.t, err)
	require.NotNil(c.t, markers, "no append has been applied")
	return *markers
}

// A faultyCluster is a lab of three nodes into which a test injects faults.
type faultyCluster struct {
	*lab.Lab
	t      *testing.T
	ids    []string
	random *rand.Rand
	term   uint64 // the highest term that any node has led

	clients   sync.WaitGroup
	faulty    context.Context // canceled after the last fault, which tells the clients to finish
	endFaults context.CancelFunc

	// If these are set, loseResponses calls them at its beginning and at its end.
	beforeLoss, duringLoss func()
}

// startFaultyCluster starts a cluster. The seed determines the nodes' random numbers and the random faults.
func startFaultyCluster(t *testing.T, seed uint64) *faultyCluster {
	m := inmem.New(withoutViolations(t), seed)
	t.Cleanup(m.Wait)
	c := &faultyCluster{
		Lab:    labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 3, Record: true}),
		t:      t,
		ids:    []string{"n1", "n2", "n3"},
		random: rand.New(rand.NewPCG(seed, 0)),
		term:   1,
	}
	c.faulty, c.endFaults = context.WithCancel(t.Context())
	t.Cleanup(c.clients.Wait)

	c.healLinks()
	return c
}

// inject injects one fault after another, lets the cluster recover from each, and then waits for the clients to finish.
func (c *faultyCluster) inject(faults []fault) {
	leader := c.awaitWrites(c.ids...)
	for _, f := range faults {
		followers := slices.DeleteFunc(c.shuffledIDs(), func(id string) bool { return id == leader })
		c.do("# The next fault: " + f.name + ".") // a caption for the recording
		f.inject(c, leader, followers[0], followers[1])

		c.healLinks()
		leader = c.awaitWrites(c.ids...)
	}

	c.endFaults()
	c.clients.Wait()
}

// healLinks repairs all links, but leaves them slow. Otherwise a request would take almost no virtual time, and the
// clients would send thousands of them between two faults.
func (c *faultyCluster) healLinks() {
	c.do("heal", "slow n1 n2 10ms", "slow n1 n3 10ms", "slow n2 n3 10ms")
	c.do("slow client>n1 30ms", "slow client>n2 30ms", "slow client>n3 30ms")
}

// loseResponses cuts the link from the leader to the clients, and lets the leader apply their writes for a while.
func (c *faultyCluster) loseResponses(leader string, d time.Duration) {
	if c.beforeLoss != nil {
		c.beforeLoss()
	}
	c.do("cut " + leader + ">client")
	time.Sleep(d)
	if c.duringLoss != nil {
		c.duringLoss()
	}
}

// hitRandomNodes crashes, pauses or isolates each of a random set of nodes, possibly all of them, for a random time.
func (c *faultyCluster) hitRandomNodes() {
	var undo []string
	for _, id := range c.shuffledIDs()[:1+c.random.IntN(len(c.ids))] {
		switch c.random.IntN(3) {
		case 0:
			c.do("kill " + id)
			undo = append(undo, "restart "+id)
		case 1:
			c.do("pause " + id)
			undo = append(undo, "resume "+id)
		case 2:
			c.do("isolate " + id)
		}
	}

	time.Sleep(time.Duration(c.random.IntN(1000)) * time.Millisecond) // sometimes longer than the timeouts
	c.do(undo...)
}

// awaitWrites waits until one of the given nodes leads the others and they have all committed some new writes. It
// returns the leader. If the old leader isn't among the nodes, this proves that the leader has changed.
func (c *faultyCluster) awaitWrites(ids ...string) (leader string) {
	leads := func(id string) bool { return c.status(id).Role.Value == "leader" }
	if !slices.ContainsFunc(ids, leads) {
		c.failOver(ids)
	}

	const writes = 6 // more than the clients can have in flight
	var target uint64
	c.await(fmt.Sprintf("one of %v leads and they all commit new writes", ids), func() bool {
		leader = c.status(ids[0]).Leader.Value
		if !slices.Contains(ids, leader) {
			return false
		}
		if target == 0 {
			target = c.status(leader).LastIndex.Value + writes
		}

		lags := func(id string) bool {
			s := c.status(id)
			return s.Leader.Value != leader || s.CommitIndex.Value < target
		}
		return !slices.ContainsFunc(ids, lags)
	})
	return leader
}

// failOver makes one of the given nodes the leader, by the checklist in the comment on Raft.Lead. They must be a
// running majority, and the old leader must be dead or have stepped down.
func (c *faultyCluster) failOver(ids []string) {
	lastEntry := func(id string) []int {
		var term, index int
		_, err := fmt.Sscanf(c.do("log "+id+" 1"), "%d@%d", &index, &term)
		require.NoError(c.t, err)
		return []int{term, index}
	}
	best := slices.MaxFunc(ids, func(a, b string) int { return slices.Compare(lastEntry(a), lastEntry(b)) })

	c.do("isolate " + best)
	c.await(best+" leads a higher term than any earlier leader", func() bool {
		c.do("lead " + best)
		return c.status(best).Term.Value > c.term
	})
	c.term = c.status(best).Term.Value
	c.healLinks()
}

// await waits until a condition holds. Unlike in require.Eventually, the condition may fail the test.
func (c *faultyCluster) await(what string, holds func() bool) {
	must := rule.Needs(c.t,
		"a safely chosen leader makes progress while a majority of the nodes are running and connected to it")
	for began := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > patience {
			must.Fatalf("gave up after %v of waiting until %s:\n%s", patience, what, c.do("status"))
		}
	}
}

// status asks a running node for its status, bypassing the faults on the links.
func (c *faultyCluster) status(id string) wire.Status {
	resp, err := c.ask(id, wire.Request{Op: "status"})
	require.NoError(c.t, err, "%s doesn't report its status", id)
	status, err := resp.ReadStatus()
	require.NoError(c.t, err)
	return status
}

// ask sends one request to a running node, bypassing the faults on the links.
func (c *faultyCluster) ask(id string, r wire.Request) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	raw, err := c.Dial(ctx, "tcp", c.Nodes()[slices.Index(c.ids, id)].Client)
	require.NoError(c.t, err, "%s has stopped", id)
	conn := wire.New(raw)
	defer conn.Close()

	return conn.Do(ctx, r)
}

func (c *faultyCluster) shuffledIDs() []string {
	ids := slices.Clone(c.ids)
	c.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

func (c *faultyCluster) do(lines ...string) string {
	c.t.Helper()
	return do(c.t, c.Lab, lines...)
}
