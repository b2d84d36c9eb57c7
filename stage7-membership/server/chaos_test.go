package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/files/crash"
	"raftworkbook/common/linear"
	"raftworkbook/stage7-membership/api"
)

// A chaos is a cluster with random faults, and clients that record what they see.
type chaos struct {
	*cluster
	history  *linear.History
	isolated map[string]bool

	randomMu sync.Mutex
	random   *rand.Rand
}

func (c *chaos) intN(n int) int {
	c.randomMu.Lock()
	defer c.randomMu.Unlock()
	return c.random.IntN(n)
}

func (c *chaos) chance(percent int) bool { return c.intN(100) < percent }

func (c *chaos) upTo(d time.Duration) time.Duration { return time.Duration(c.intN(int(d))) }

func (c *chaos) anyNode() string { return c.members[c.intN(len(c.members))].ID }

// repeat delivers some messages a second time, and late.
func (c *chaos) repeat(link string, lines []byte) {
	if !c.chance(10) {
		return
	}
	from, to, _ := strings.Cut(link, ">")
	lines = bytes.Clone(lines)
	time.AfterFunc(c.upTo(2*time.Second), func() {
		if n := c.node(to); n != nil {
			for line := range bytes.Lines(lines) {
				n.deliver(c.id(from), bytes.TrimSpace(line))
			}
		}
	})
}

// connected returns the nodes that run and aren't isolated.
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

// startAll starts the nodes that are down, and first stops those whose disks have failed.
func (c *chaos) startAll() {
	for _, m := range c.members {
		if n := c.node(m.ID); n != nil && n.Context().Err() != nil {
			c.crash(m.ID)
		}
		if c.node(m.ID) == nil {
			c.start(m.ID)
		}
	}
}

// injectFaults makes things fail for some time, and then repairs everything.
func (c *chaos) injectFaults(duration time.Duration) {
	for begin := time.Now(); time.Since(begin) < duration; {
		time.Sleep(c.upTo(150 * time.Millisecond))
		id := c.anyNode()
		if leader := c.leader(); leader != "" && c.chance(50) {
			id = leader
		}
		other := c.anyNode()
		n, spare := c.node(id), len(c.connected()) > len(c.members)/2+1
		switch c.intN(7) {
		case 0, 1:
			if !c.isolated[id] && !c.isolated[other] {
				c.setFault(fault{cut: c.chance(50), delay: c.upTo(300 * time.Millisecond)}, id+">"+other)
			}
		case 2:
			if spare {
				c.isolate(id)
			}
		case 3:
			if n != nil && spare {
				synctest.Wait() // until no goroutine uses the disk
				c.disks[id].SetFault(crash.Nth(1+c.intN(5), crash.ErrPowerFailure, crash.Write, crash.Sync))
			}
		case 4:
			if n != nil {
				go n.call(func() { time.Sleep(c.upTo(300 * time.Millisecond)) })
			}
		case 5:
			c.startAll()
		case 6:
			c.heal()
		}
	}
	synctest.Wait()
	for _, m := range c.members { // a node may not have noticed yet that its disk has failed
		if c.node(m.ID) != nil {
			c.crash(m.ID)
		}
	}
	c.startAll()
	c.heal()
	c.waitForLeader("")
}

// A chaosClient sends requests to one node after another.
type chaosClient struct {
	*chaos
	number  int
	node    string // that it asks next
	session uint64
	seq     uint64
	index   uint64 // the highest that a response had
}

// do sends a request until a node executes it, or until timeout. Then certain tells whether it's known to have had no
// effect.
func (c *chaosClient) do(r api.Request, timeout time.Duration) (resp api.Response, ok, certain bool) {
	certain = true
	for begin := time.Now(); time.Since(begin) < timeout; time.Sleep(c.upTo(50 * time.Millisecond)) {
		r.ID, r.TimeoutMS = 1, 150
		if c.session > 0 && c.chance(10) { // the network delivers it a second time, and late
			node, again := c.anyNode(), r
			time.AfterFunc(c.upTo(2*time.Second), func() { c.try(node, again) })
			certain = false
		}
		resp, ok := c.try(c.node, r)
		if ok && resp.OK && !c.chance(20) { // otherwise the response is lost
			c.index = max(c.index, resp.Index)
			return resp, true, true
		}
		if ok && !resp.OK {
			require.Contains(c.t, []string{api.NotLeader, api.Unavailable, api.Timeout}, resp.Error.Code)
		}
		certain = certain && ok && !resp.OK && resp.Error.Code != api.Timeout
		c.node = c.anyNode()
		if ok && !resp.OK && resp.Error.Leader != "" {
			c.node, _, _ = strings.Cut(resp.Error.Leader, ":")
		}
	}
	return api.Response{}, false, certain
}

// try sends a request to a node once. It fails without a response if the node is down or too slow.
func (c *chaos) try(id string, r api.Request) (resp api.Response, ok bool) {
	if c.node(id) == nil {
		return api.ErrorResponse(r.ID, api.Errorf(api.Unavailable, "connection refused")), true
	}
	select {
	case resp := <-c.send(id, r):
		return resp, true
	case <-time.After(200 * time.Millisecond):
		return api.Response{}, false
	}
}

// write puts a value, or appends it in a session and then retries.
func (c *chaosClient) write(kind linear.Kind, key string) {
	timeout := time.Nanosecond // for one attempt
	r := api.Request{Op: string(kind), Key: key}
	if kind == linear.Append {
		for c.session == 0 {
			resp, _, _ := c.do(api.Request{Op: api.Register}, time.Second)
			c.session = resp.Session
		}
		r.Session, r.Seq, r.Done = c.session, c.seq+1, c.seq+1
		timeout = time.Second
	}
	c.seq++
	r.Value = new(fmt.Sprintf("%d.%d,", c.number, c.seq))
	call := c.history.Begin(linear.Op{Client: c.number, Kind: kind, Key: key, Value: *r.Value})
	resp, ok, certain := c.do(r, timeout)
	switch {
	case ok && resp.Length != nil:
		call.Return(linear.Response{Length: *resp.Length})
	case ok:
		call.Return(linear.Response{})
	case certain:
		call.Failed()
	default:
		call.Unknown()
	}
}

// staleRead reads from any node that has applied everything this client has seen.
func (c *chaosClient) staleRead(key string) {
	call := c.history.Begin(linear.Op{Client: c.number, Kind: linear.Get, Key: key})
	r := staleGet(key)
	r.MinIndex, r.TimeoutMS = c.index, 50
	resp, ok := c.try(c.anyNode(), r)
	if !ok || !resp.OK {
		call.Failed()
		return
	}
	require.GreaterOrEqual(c.t, resp.Index, c.index)
	c.index = resp.Index
	call.ReturnStale(found(resp), time.Duration(*resp.StalenessMS)*time.Millisecond)
}

// read is linearizable. It reports whether it succeeded.
func (c *chaosClient) read(key string) bool {
	call := c.history.Begin(linear.Op{Client: c.number, Kind: linear.Get, Key: key})
	resp, ok, _ := c.do(get(key), time.Second)
	if !ok {
		call.Failed()
		return false
	}
	call.Return(found(resp))
	return true
}

func found(resp api.Response) linear.Response {
	r := linear.Response{Found: *resp.Found}
	if resp.Value != nil {
		r.Value = *resp.Value
	}
	return r
}

// runChaos lets clients work while things fail, and checks that what they saw is linearizable.
func runChaos(t *testing.T, seed uint64) {
	var history *linear.History
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		history = linear.NewHistoryWithClock(func() time.Duration { return time.Since(begin) })
		c := &chaos{cluster: newCluster(t, 3+2*int(seed%2), withElections, withSnapshots(2000)), history: history, isolated: map[string]bool{}, random: rand.New(rand.NewPCG(seed, 0))}
		c.mu.Lock()
		c.sent = c.repeat
		c.mu.Unlock()
		keys := []string{"a", "b", "c", "d"} // few, so that clients meet, but more than one to keep the check short
		var clients sync.WaitGroup
		stop := make(chan struct{})
		for number := range 8 {
			client := &chaosClient{chaos: c, number: number, node: "n1"}
			clients.Go(func() {
				for {
					select {
					case <-stop:
						return
					case <-time.After(c.upTo(100 * time.Millisecond)):
					}
					key := keys[c.intN(len(keys))]
					switch number % 4 {
					case 0:
						client.write(linear.Put, key)
					case 1:
						client.write(linear.Append, key)
					case 2:
						client.read(key)
					default:
						client.staleRead(key)
					}
				}
			})
		}
		c.injectFaults(3 * time.Second)
		close(stop)
		clients.Wait()

		last := &chaosClient{chaos: c, number: 8, node: "n1"}
		for _, key := range keys {
			require.True(t, last.read(key))
		}
		for _, m := range c.members {
			for _, key := range keys {
				call := history.Begin(linear.Op{Client: last.number, Kind: linear.Get, Key: key})
				r := staleGet(key)
				r.MinIndex = last.index
				resp := c.cluster.do(m.ID, r)
				require.True(t, resp.OK, "%+v", resp.Error)
				call.Return(found(resp))
			}
		}
	})
	linear.Require(t, history)
}

func TestChaos_HistoryIsLinearizable(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) { runChaos(t, seed) })
	}
}

func TestSoak_Chaos(t *testing.T) {
	if os.Getenv("SOAK") == "" {
		t.Skip("takes minutes: make soak sets SOAK=1")
	}
	begin := time.Now()
	for seed := uint64(100); time.Since(begin) < 4*time.Minute; seed++ {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) { runChaos(t, seed) })
	}
}
