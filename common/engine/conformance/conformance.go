// Package conformance tests the client protocol over TCP, so it works with any program that speaks it. It's behind
// "make conformance", which runs it on stages 4 to 7, on the engines, or on a reader's node.
package conformance

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

const (
	// patience bounds every wait. It's long, because a busy machine makes no node wrong.
	patience = 30 * time.Second
	// attemptTime is how long a node may take for a request.
	attemptTime = 3 * time.Second
	// pause lies between two attempts of a request.
	pause = 10 * time.Millisecond
)

// A Cluster is a running store without keys, and what it promises.
type Cluster struct {
	Addrs []string
	// StaleGets tells that even a get without "max_staleness_ms" may be stale, as in stage 4.
	StaleGets bool
	// Faults happen one after the other. The cluster must take writes during each.
	Faults []Fault

	links *lab.Lab // nil unless followers answer reads, and their links can be cut
}

// A Fault harms a cluster, and returns what repairs it.
type Fault func(t *testing.T) (repair func())

// Run runs the suite.
func Run(t *testing.T, cluster Cluster) {
	for _, check := range []struct {
		name string
		run  func(*client)
	}{
		{"Operations", operations},
		{"RequestsKeepTheirOrder", requestsKeepTheirOrder},
		{"ManyConcurrentRequests", manyConcurrentRequests},
		{"ConcurrentRequestHoldsUpNoOther", concurrentRequestHoldsUpNoOther},
		{"Limits", limits},
		{"BadRequests", badRequests},
		{"UnusedFields", unusedFields},
		{"BadStreams", badStreams},
		{"Paging", paging},
		{"PagingOfLongKeys", pagingOfLongKeys},
		{"SessionIDFitsJavaScript", sessionIDFitsJavaScript},
		{"RetryGetsFirstResponse", retryGetsFirstResponse},
		{"RetryGetsFirstRefusal", retryGetsFirstRefusal},
		{"LateWriteIsRejected", lateWriteIsRejected},
		{"SessionLimits", sessionLimits},
		{"ReadYourWrites", readYourWrites},
		{"IsolatedFollowerIsStale", isolatedFollowerIsStale},
		{"IsolatedLeaderAnswersNoRead", isolatedLeaderAnswersNoRead},
		{"Stage7Client", stage7Client},
		{"OldClusterIDIsRefused", oldClusterIDIsRefused},
		{"LinearizableDuringFaults", linearizableDuringFaults},
	} {
		t.Run(check.name, func(t *testing.T) { check.run(&client{Cluster: cluster, t: t}) })
	}
}

// A client sends the requests of one check. It does only what the protocol asks of any client: it follows redirects,
// repeats what may be repeated, and says which index it has seen.
type client struct {
	Cluster
	t *testing.T

	turn         int    // counts attempts, so that all nodes get some
	index        uint64 // the highest in a response
	session, seq uint64 // of the last write that brought no session of its own
}

// expect fails the check unless a request gets this response. It ignores what differs from run to run.
func (c *client) expect(r wire.Request, want wire.Response) {
	c.t.Helper()
	want.OK = want.Error == nil
	passing := []string{api.NotLeader, api.Timeout, api.Unavailable}
	if want.Error != nil {
		passing = slices.DeleteFunc(passing, func(code string) bool { return code == want.Error.Code })
	}

	got := c.retry(r, passing...)
	varies := cmpopts.IgnoreFields(wire.Response{}, "ID", "Index", "StalenessMS", "Cluster", "Other", "Error.Message")
	if diff := cmp.Diff(want, got, varies, cmpopts.EquateEmpty()); diff != "" {
		c.t.Fatalf("%s got the wrong response (-want +got):\n%.2000s", describe(r), diff)
	}
}

// do returns the response to a request that must succeed.
func (c *client) do(r wire.Request) wire.Response {
	c.t.Helper()
	resp := c.retry(r, api.NotLeader, api.Timeout, api.Unavailable)
	require.Nil(c.t, resp.Error, describe(r))
	return resp
}

// retry returns the first response that has none of these error codes. Writes get a session, which makes that safe.
func (c *client) retry(r wire.Request, codes ...string) wire.Response {
	c.t.Helper()
	r = c.complete(r)
	if r.TimeoutMS == 0 {
		r.TimeoutMS = attemptTime.Milliseconds()
	}

	leader := ""
	for began := time.Now(); ; time.Sleep(pause) {
		resp := c.send(c.next(leader), r)
		c.index = max(c.index, resp.Index)
		if resp.Error == nil || !slices.Contains(codes, resp.Error.Code) {
			return resp
		}

		require.Less(c.t, time.Since(began), patience, "%s still gets %v", describe(r), resp.Error)
		leader = resp.Error.Leader
	}
}

// complete adds an index to a read, and a session to a write, unless it has one.
func (c *client) complete(r wire.Request) wire.Request {
	c.t.Helper()
	if api.Operations[r.Op].Kind == api.Read {
		r.MinIndex = max(r.MinIndex, c.index)
		return r
	}
	if r.Op == api.Register || r.Session != 0 {
		return r
	}

	if c.session == 0 {
		c.session = c.register()
	}
	c.seq++
	return in(c.session, c.seq, c.seq, r)
}

func (c *client) register() uint64 {
	c.t.Helper()
	session := c.do(wire.Request{Op: api.Register}).Session
	require.NotZero(c.t, session, "register must return a session")
	return session
}

// next returns the address for an attempt: that of the leader, if a node has named it.
func (c *client) next(leader string) string {
	c.t.Helper()
	if leader != "" {
		require.Contains(c.t, c.Addrs, leader, "a redirect must name the leader's address for clients")
		return leader
	}
	c.turn++
	return c.Addrs[c.turn%len(c.Addrs)]
}

// send sends a request to one node, once. The node must respond, if only with an error.
func (c *client) send(addr string, r wire.Request) wire.Response {
	c.t.Helper()
	resp, err := Send(c.t.Context(), addr, r)
	if !errors.As(err, new(*wire.Error)) {
		require.NoError(c.t, err, describe(r))
	}
	return resp
}

// Send sends a request on a connection of its own. The error is that of [wire.Conn.Do].
func Send(ctx context.Context, addr string, r wire.Request) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	conn, err := wire.Dial(ctx, addr)
	if err != nil {
		return wire.Response{}, err
	}
	defer conn.Close()
	return conn.Do(ctx, r)
}
