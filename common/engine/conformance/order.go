package conformance

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
)

// pipeline sends requests to a node in a single write, numbering them from 1. It returns the responses in order of
// arrival.
func (c *client) pipeline(addr string, requests ...wire.Request) []wire.Response {
	c.t.Helper()
	return c.exchangeWith(addr, numbered(requests))
}

// numbered returns the requests as lines of JSON, with IDs that count from 1.
func numbered(requests []wire.Request) string {
	var text strings.Builder
	for i, r := range requests {
		r.ID = uint64(i + 1)
		text.WriteString(encode(r) + "\n")
	}
	return text.String()
}

func ids(responses []wire.Response) (all []uint64) {
	for _, resp := range responses {
		all = append(all, resp.ID)
	}
	return all
}

func allOK(responses []wire.Response) bool {
	return !slices.ContainsFunc(responses, func(resp wire.Response) bool { return !resp.OK })
}

// requestsKeepTheirOrder pipelines reads between writes. If the node reordered them, a read would miss the preceding
// write or see the following one.
func requestsKeepTheirOrder(c *client) {
	c.promise = "a node answers a connection's request before it begins the next"
	attempt := 0
	await(c.t, "a node executes five requests in a row", func() bool {
		attempt++
		key := fmt.Sprint("order/", attempt) // use a new key, since an earlier attempt may still take effect
		responses := c.pipeline(c.next(""),
			put(key, "first"), within(anHour, get(key)), get(key), put(key, "second"), within(anHour, get(key)))

		require.Equal(c.t, []uint64{1, 2, 3, 4, 5}, ids(responses), "responses must arrive in request order")
		if !allOK(responses) {
			return false // only the leader accepts writes
		}
		require.Equal(c.t, new("first"), responses[1].Value, "a get must see the put before it")
		require.Equal(c.t, new("first"), responses[2].Value, "a get must not see the put after it")
		require.Equal(c.t, new("second"), responses[4].Value, "a get must see the put before it")
		return true
	})
}

// manyConcurrentRequests sends more requests than a node will run concurrently. Each must get exactly one response, in
// any order, and other clients must still be served.
func manyConcurrentRequests(c *client) {
	c.promise = `each "concurrent" request gets one response, and waiting requests don't lock other clients out`
	var requests []wire.Request
	var want []uint64
	for id := uint64(1); id <= 300; id++ {
		requests = append(requests, concurrent(get("x")))
		want = append(want, id)
	}

	for _, addr := range c.Addrs { // try every node, because requests block only on the leader
		require.ElementsMatch(c.t, want, ids(c.pipeline(addr, requests...)))
	}

	// A node may also have a limit for all connections together. To exceed ours, which is 2,048, send reads that have
	// to wait for the next write. The node is free to reject them, but it must still respond.
	const connections, each = 24, 128
	const readTimeout = 10 * time.Second
	read := concurrent(within(anHour, get("busy")))
	read.MinIndex = c.do(put("busy", "")).Index + 1
	read.TimeoutMS = readTimeout.Milliseconds()
	reads := numbered(slices.Repeat([]wire.Request{read}, each))

	began := time.Now()
	var conns []net.Conn
	for range connections {
		conn := c.sendText(c.Addrs[0], reads)
		defer conn.Close()
		conn.CloseWrite()
		conns = append(conns, conn)
	}
	time.Sleep(500 * time.Millisecond) // let the reads pile up; the protocol has no way to ask how many are waiting

	// An election can also make a node refuse a read, but only briefly. With etcd, the reads above don't wait at all.
	refused := !c.send(c.Addrs[0], within(anHour, get("busy"))).OK
	if refused && c.links != nil {
		c.awaitValue(c.Addrs[0], "busy", "")
		require.Less(c.t, time.Since(began), readTimeout, "another client must be served while the reads are waiting")
	}

	c.do(put("busy", ""))
	for _, conn := range conns {
		require.ElementsMatch(c.t, want[:each], ids(c.readAll(conn)))
	}
}

// concurrentRequestHoldsUpNoOther sends a read that can't finish until the two writes sent after it have been applied.
func concurrentRequestHoldsUpNoOther(c *client) {
	c.needsReplicas()
	c.promise = `a "concurrent" request doesn't hold up the next, and a read waits for its "min_index"`

	await(c.t, "a write begins while the concurrent read before it waits", func() bool {
		read := concurrent(within(anHour, get("overtaken")))
		read.MinIndex = c.do(put("overtaken", "old")).Index + 2
		read.TimeoutMS = attemptTime.Milliseconds()

		leader := findNode(c.t, c.links, "leader")
		responses := c.pipeline(leader.Client, read, put("overtaken", "newer"), put("overtaken", "newest"))
		require.ElementsMatch(c.t, []uint64{1, 2, 3}, ids(responses))
		if !allOK(responses) {
			return false
		}

		responseTo := func(id uint64) wire.Response { return responses[slices.Index(ids(responses), id)] }
		if responseTo(3).Index <= read.MinIndex { // otherwise another entry, such as a no-op, came in between
			require.Equal(c.t, new("newest"), responseTo(1).Value, `a read must see the write at its "min_index"`)
		}
		return true
	})
}
