package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// The checks in this file cover node-local operations, such as status and log.

func (c *client) status(node lab.Node) api.NodeStatus {
	c.t.Helper()
	return c.statusIn(c.send(node.Client, wire.Request{Op: api.Status}))
}

func (c *client) statusIn(resp wire.Response) (status api.NodeStatus) {
	c.t.Helper()
	require.NoError(c.t, json.Unmarshal(resp.Status, &status), `the response must have a "status"`)
	return status
}

// awaitStatus waits, for each node in turn, until kept returns true for its status.
func (c *client) awaitStatus(promise string, kept func(lab.Node, api.NodeStatus) bool) {
	c.t.Helper()
	for _, node := range c.links.Nodes() {
		c.eventually(promise, func() bool { return kept(node, c.status(node)) })
	}
}

func statusDescribesNode(c *client) {
	c.needsStage(grammar.FirstSession)
	written := c.do(put("status", ""))
	keys := len(c.do(wire.Request{Op: api.List}).Keys)

	c.awaitStatus(`"node" is the node's name`, func(n lab.Node, s api.NodeStatus) bool { return s.Node == n.ID })
	c.awaitStatus(fmt.Sprintf(`"keys" matches the number of keys that list returns (%d)`, keys),
		func(_ lab.Node, s api.NodeStatus) bool { return s.Keys == keys })
	c.awaitStatus(`"peers" counts the connected nodes`, func(_ lab.Node, s api.NodeStatus) bool { return s.Peers == 2 })

	c.awaitStatus(`all nodes report the same "leader" and "term"`, func(n lab.Node, _ api.NodeStatus) bool {
		leader := findNode(c.t, c.links, "leader")
		term := c.status(leader).Term
		s := c.status(n)
		return s.Leader == leader.ID && s.Term == term && term > 0
	})
	c.awaitStatus(`"last_index", "commit_index" and "applied_index" all reach the "index" of the last write`,
		func(_ lab.Node, s api.NodeStatus) bool {
			return s.AppliedIndex >= written.Index && s.CommitIndex == s.AppliedIndex && s.LastIndex == s.AppliedIndex
		})
}

func statusCountsConnections(c *client) {
	c.needsStage(grammar.FirstSession)
	node := findNode(c.t, c.links, "leader")

	c.eventually(`"clients" counts the open connections, including the caller's`, func() bool {
		before := c.status(node).Clients
		conn := c.dial(node.Client)
		defer conn.Close()
		c.sendOn(conn, wire.Request{Op: api.Status})
		return before > 0 && c.status(node).Clients == before+1
	})

	repair := hit(c.links, "follower", "kill NODE", "restart NODE")(c.t)
	defer repair()
	c.eventually(`"peers" doesn't count a node that was killed`, func() bool { return c.status(node).Peers == 1 })
}

func statusOfIsolatedFollower(c *client) {
	c.needsStage(grammar.FirstSession)
	follower := findNode(c.t, c.links, "follower")
	c.eventually(`"staleness_ms" in a status is an upper bound on the store's staleness`, func() bool {
		return c.status(follower).StalenessMS != nil
	})

	command(c.t, c.links, "isolate "+follower.ID)
	defer command(c.t, c.links, "heal")
	c.eventually(`"staleness_ms" in a status grows while the node is isolated`, func() bool {
		staleness := c.status(follower).StalenessMS
		return staleness != nil && *staleness > 200
	})

	if c.Stage >= grammar.FirstElection {
		c.eventually(`a campaigning node reports the "role" candidate or precandidate, and no "leader"`, func() bool {
			s := c.status(follower)
			return (s.Role == "candidate" || s.Role == "precandidate") && s.Leader == ""
		})
	}
}

// uncommittedWrite checks that a write to an isolated leader times out. It also verifies that the status distinguishes
// the last index from the commit and applied indexes, which are normally equal to it.
func uncommittedWrite(c *client) {
	c.needsStage(grammar.FirstSession)
	write := put("uncommitted", "")
	write.TimeoutMS = 50

	c.eventually(`an isolated leader responds to a write with "timeout": the outcome is unknown`, func() bool {
		leader := findNode(c.t, c.links, "leader")
		command(c.t, c.links, "isolate "+leader.ID)
		defer command(c.t, c.links, "heal")

		resp := c.send(leader.Client, write)
		require.False(c.t, resp.OK, "an isolated node has acknowledged a write")
		if resp.Error.Code != api.Timeout {
			return false // it has stepped down already
		}

		c.promise = `an uncommitted entry advances "last_index", but not "commit_index" or "applied_index"`
		s := c.status(leader)
		require.Greater(c.t, s.LastIndex, max(s.CommitIndex, s.AppliedIndex))
		return true
	})
}

// logHasLastEntries must run after a check that appends more than api.MaxLog entries.
func logHasLastEntries(c *client) {
	c.needsStage(grammar.FirstSession)
	for range api.DefaultLog + 1 {
		c.do(put("log", ""))
	}
	node := findNode(c.t, c.links, "leader")
	log := func(limit int) wire.Response { return c.send(node.Client, wire.Request{Op: api.Log, Limit: limit}) }

	c.eventually(fmt.Sprintf(`log returns %d entries by default, and "more" if there are older ones`, api.DefaultLog),
		func() bool {
			resp := log(0)
			return len(resp.Log) == api.DefaultLog && resp.More
		})
	c.eventually(`log returns the last "limit" entries, oldest first`, func() bool {
		before := log(2).Log
		c.do(put("log", ""))
		after := log(3).Log
		return len(before) == 2 && len(after) == 3 && slices.Equal(before, after[:2])
	})

	c.promise = fmt.Sprintf("log returns at most %d entries", api.MaxLog)
	require.LessOrEqual(c.t, len(log(2*api.MaxLog).Log), api.MaxLog)
}

func traceIsOnOrOff(c *client) {
	c.needsStage(grammar.FirstSession)
	c.promise = `trace takes the value "on" or "off"`
	trace := func(value string) wire.Request { return wire.Request{Op: api.Trace, Value: &value} }

	for _, value := range []string{"on", "off"} {
		require.True(c.t, c.send(c.Addrs[0], trace(value)).OK)
	}
	c.expect(trace("loud"), refusal(api.BadRequest))
	c.expect(wire.Request{Op: api.Trace}, refusal(api.BadRequest))
}

func leadChangesLeader(c *client) {
	c.needsStage(grammar.FirstSession)
	written := c.do(put("lead", ""))
	// Wait until every node has caught up, so that any of them can become the leader.
	c.awaitStatus("all nodes apply a write", func(_ lab.Node, s api.NodeStatus) bool {
		return s.AppliedIndex >= written.Index
	})

	node := findNode(c.t, c.links, "follower")
	before := c.status(node).Term
	c.eventually("lead responds with the status, and makes an up-to-date node the leader of a new term", func() bool {
		if s := c.status(node); s.Role != "follower" {
			return s.Role == "leader" && s.Term > before
		}
		c.statusIn(c.send(node.Client, wire.Request{Op: api.Lead}))
		return false
	})
	c.awaitStatus("all nodes follow a new leader", func(_ lab.Node, s api.NodeStatus) bool {
		return s.Term > before && s.Leader != ""
	})
}

func snapshotCompactsLog(c *client) {
	c.needsStage(grammar.FirstSnapshot)
	node := findNode(c.t, c.links, "follower")

	var before api.NodeStatus
	c.eventually(`"log_bytes" grows with the log`, func() bool {
		bytes := c.status(node).LogBytes
		c.do(put("snapshot", strings.Repeat("s", 4096)))
		before = c.status(node)
		return before.LogBytes > bytes && before.AppliedIndex > before.SnapshotIndex
	})

	c.promise = `snapshot returns a status whose "snapshot_index" covers everything the node had applied`
	after := c.statusIn(c.send(node.Client, wire.Request{Op: api.Snapshot}))
	require.GreaterOrEqual(c.t, after.SnapshotIndex, before.AppliedIndex)
	require.LessOrEqual(c.t, after.SnapshotIndex, after.AppliedIndex)

	c.promise = `snapshot compacts the log, and "log_bytes" doesn't count the snapshot`
	require.Less(c.t, after.LogBytes, before.LogBytes)
}
