// Package conformance tests the client protocol over TCP, so it works with any implementation. "make conformance" runs
// it against stages 4 to 7, the engines, or a reader's own node.
package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

const (
	// patience is the timeout for every wait. It is generous so that a correct node doesn't fail on a busy machine.
	patience = 30 * time.Second
	// attemptTime is the timeout for a single attempt at a request.
	attemptTime = 3 * time.Second
	// pause is the delay between attempts.
	pause = 10 * time.Millisecond
)

// A Cluster describes the cluster under test and the guarantees that it offers. It must be running and initially empty.
type Cluster struct {
	Addrs []string
	// Stage is the stage whose full protocol the nodes implement. It is 0 for the engines, which implement only
	// part of stage 5's.
	Stage int
	// StaleGets is true if even a get without "max_staleness_ms" may be stale, as in stage 4.
	StaleGets bool
	// Faults are injected one at a time, and may be repeated. The cluster must accept writes during each of them.
	Faults []Fault

	links *lab.Lab // nil for etcd, whose members the lab doesn't run
}

// A Fault injects a failure into a cluster and returns a function that repairs it.
type Fault func(t *testing.T) (repair func())

// Run runs the suite.
func Run(t *testing.T, cluster Cluster) {
	for _, check := range []struct {
		name string
		run  func(*client)
	}{
		{"Operations", operations},
		{"StatusDescribesNode", statusDescribesNode},
		{"StatusCountsConnections", statusCountsConnections},
		{"LogHasLastEntries", logHasLastEntries},
		{"IDComesBack", idComesBack},
		{"RequestsKeepTheirOrder", requestsKeepTheirOrder},
		{"ManyConcurrentRequests", manyConcurrentRequests},
		{"ConcurrentRequestHoldsUpNoOther", concurrentRequestHoldsUpNoOther},
		{"Limits", limits},
		{"LimitsCountDecodedBytes", limitsCountDecodedBytes},
		{"BadRequests", badRequests},
		{"UnusedFields", unusedFields},
		{"ZeroValuesAreAllowed", zeroValuesAreAllowed},
		{"BadStreams", badStreams},
		{"Paging", paging},
		{"PagingOfLongKeys", pagingOfLongKeys},
		{"ListOrderAndDelimiter", listOrderAndDelimiter},
		{"ListHasDefaultLimit", listHasDefaultLimit},
		{"TraceIsOnOrOff", traceIsOnOrOff},
		{"SessionIDFitsJavaScript", sessionIDFitsJavaScript},
		{"RetryGetsFirstResponse", retryGetsFirstResponse},
		{"RetryGetsFirstRefusal", retryGetsFirstRefusal},
		{"LateWriteIsRejected", lateWriteIsRejected},
		{"SessionLimits", sessionLimits},
		{"ReadYourWrites", readYourWrites},
		{"ListMayBeStale", listMayBeStale},
		{"TimeoutBoundsWait", timeoutBoundsWait},
		{"FollowerNamesLeader", followerNamesLeader},
		{"StatusOfIsolatedFollower", statusOfIsolatedFollower},
		{"IsolatedFollowerIsStale", isolatedFollowerIsStale},
		{"SlowFollowerBecomesFresh", slowFollowerBecomesFresh},
		{"IsolatedLeaderAnswersNoRead", isolatedLeaderAnswersNoRead},
		{"UncommittedWrite", uncommittedWrite},
		{"LeadChangesLeader", leadChangesLeader},
		{"SnapshotCompactsLog", snapshotCompactsLog},
		{"NodesKnowTheirCluster", nodesKnowTheirCluster},
		{"MembersAreListed", membersAreListed},
		{"TransferChangesLeader", transferChangesLeader},
		{"Stage7Client", stage7Client},
		{"OldClusterIDIsRefused", oldClusterIDIsRefused},
		{"LinearizableDuringFaults", linearizableDuringFaults},
		{"LostNodeIsReplaced", lostNodeIsReplaced},
	} {
		t.Run(check.name, func(t *testing.T) {
			c := &client{Cluster: cluster, t: t, promise: "the nodes respond, and one of them is the leader"}
			defer c.explainFailure()
			check.run(c)
		})
	}
}

// A client sends the requests for one check. It does only what the protocol requires of every client: it follows
// redirects, retries when it is safe to, and sends the highest index it has seen with each read.
type client struct {
	Cluster
	t *testing.T

	turn         int    // round-robin counter for choosing the next node
	index        uint64 // the highest index seen in any response
	session, seq uint64 // the default session for writes, and its last sequence number

	// These fields are printed if the check fails.
	promise           string // the guarantee currently being tested
	request, response string // the most recent exchange
}

func (c *client) explainFailure() {
	if !c.t.Failed() {
		return
	}

	text := "✗ The promise: " + c.promise + "."
	if c.request != "" {
		indent := strings.NewReplacer("\n", "\n                     ").Replace
		text += "\n  The last request:  " + indent(shorten(c.request))
		text += "\n  The last response: " + indent(shorten(c.response))
	}
	fmt.Fprintln(c.t.Output(), text)
}

// needsStage skips the check unless the cluster implements the given stage or a later one.
func (c *client) needsStage(first int) {
	if c.Stage == 0 {
		c.t.Skip("the engines implement only part of a stage's protocol")
	}
	if c.Stage < first {
		c.t.Skipf("requires stage %d or later", first)
	}
}

// needsReplicas skips the check unless each node has its own copy of the log and the store.
func (c *client) needsReplicas() {
	if c.links == nil {
		c.t.Skip("these nodes keep no log or store of their own")
	}
}

// eventually records the promise being tested and polls until kept returns true. Several attempts may be needed,
// because the leader can change at any time.
func (c *client) eventually(promise string, kept func() bool) {
	c.t.Helper()
	c.promise = promise
	await(c.t, "the promise below is kept", kept)
}

// expect fails the check unless the response to r matches want, ignoring fields that vary between runs.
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
		c.t.Fatalf("%s got the wrong response (-want +got):\n%s", describe(r), grammar.ShortenTo(diff, 2000))
	}
}

// do sends r, retrying on transient errors, and returns the response. Any other error fails the check.
func (c *client) do(r wire.Request) wire.Response {
	c.t.Helper()
	resp := c.retry(r, api.NotLeader, api.Timeout, api.Unavailable)
	require.Nil(c.t, resp.Error, describe(r))
	return resp
}

// retry resends r as long as it fails with one of the given codes, and returns the final response. Writes use a
// session, so retrying them is safe.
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

// complete sets MinIndex on a read, and adds the default session to a write that has none.
func (c *client) complete(r wire.Request) wire.Request {
	c.t.Helper()
	if api.Operations[r.Op].Kind == api.Read {
		r.MinIndex = max(r.MinIndex, c.index)
		return r
	}
	if api.Operations[r.Op].Kind != api.Write || r.Op == api.Register || r.Session != 0 {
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

// next returns the address to try next: leader if it is set, and otherwise the next node in round-robin order.
func (c *client) next(leader string) string {
	c.t.Helper()
	if leader != "" {
		require.Contains(c.t, c.Addrs, leader, "a redirect must contain the leader's client address")
		return leader
	}
	c.turn++
	return c.Addrs[c.turn%len(c.Addrs)]
}

// send sends a request to one node, once. The node must respond, if only with an error.
func (c *client) send(addr string, r wire.Request) wire.Response {
	c.t.Helper()
	conn := c.dial(addr)
	defer conn.Close()
	return c.sendOn(conn, r)
}

func (c *client) dial(addr string) *wire.Conn {
	c.t.Helper()
	conn, err := wire.Dial(c.t.Context(), addr)
	require.NoError(c.t, err)
	return conn
}

func (c *client) sendOn(conn *wire.Conn, r wire.Request) wire.Response {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()

	resp, err := conn.Do(ctx, r)
	r.ID = max(resp.ID, 1)
	c.request = encode(r)
	c.response = "none"
	if !errors.As(err, new(*wire.Error)) {
		require.NoError(c.t, err, describe(r))
	}

	c.response = encode(resp)
	require.Equal(c.t, resp.Error == nil, resp.OK, `"ok" must be false if and only if "error" is set`)
	return resp
}

// Send sends a request on a new connection. Once connected, it returns the result of [wire.Conn.Do].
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
