package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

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
	c.do(put("status", "overwritten"))
	c.do(put("status too", ""))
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
	var before *uint64
	c.eventually(`the status of a follower that hears from its leader includes "staleness_ms"`, func() bool {
		before = c.status(follower).StalenessMS
		return before != nil
	})

	command(c.t, c.links, "isolate "+follower.ID)
	defer command(c.t, c.links, "heal")
	c.do(put("missed", ""))
	missed := time.Now()
	c.eventually(`"staleness_ms" in a status is an upper bound, which grows while the node is isolated`, func() bool {
		age := uint64(time.Since(missed).Milliseconds())
		s := c.status(follower)
		staleness := s.StalenessMS
		if staleness == nil {
			return s.Role != "follower" // a node may forget its bound when it campaigns
		}
		require.GreaterOrEqual(c.t, *staleness, age, "the node lacks a write that was acknowledged %d ms ago", age)
		return age > 500 && *staleness > *before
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
		s := c.status(leader)
		if resp.Error.Code != api.Timeout || s.Role != "leader" {
			return false // it has stepped down already
		}

		c.promise = `an uncommitted entry advances "last_index", but not "commit_index" or "applied_index"`
		require.Greater(c.t, s.LastIndex, max(s.CommitIndex, s.AppliedIndex))
		return true
	})
}

// logHasLastEntries must run early, while the whole log still fits in one response.
func logHasLastEntries(c *client) {
	c.needsReplicas()
	padding := strings.Repeat("v", 32<<10) // large entries must not crowd the newest ones out of a response
	for i := range api.DefaultLog + 1 {
		c.do(put("log", fmt.Sprint(i, padding)))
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
		return len(after) == 3 && slices.Equal(before, after[:2]) && slices.Equal(log(1).Log, after[2:])
	})
	c.eventually(`log returns every entry, without "more", if "limit" allows it`, func() bool {
		resp := log(api.MaxLog)
		s := c.status(node)
		if s.SnapshotIndex > 0 || s.LastIndex >= api.MaxLog {
			return true // the node can't return its whole log
		}
		return uint64(len(resp.Log)) == s.LastIndex && !resp.More
	})

	c.promise = fmt.Sprintf("log returns at most %d entries", api.MaxLog)
	c.putAll(slices.Repeat([]string{"log"}, api.MaxLog))
	require.LessOrEqual(c.t, len(log(2*api.MaxLog).Log), api.MaxLog)
}

func traceIsOnOrOff(c *client) {
	c.needsReplicas()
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
		return s.Term > before && s.Leader == findNode(c.t, c.links, "leader").ID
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

	c.promise = `snapshot compacts the log, which reduces "log_bytes"`
	require.Less(c.t, after.LogBytes, before.LogBytes)

	// A node may keep some of the entries that its snapshot covers, so add keys until the store is larger than those.
	const batch, size = 16, 4096
	var stored int64
	c.eventually(`"log_bytes" doesn't count the snapshot`, func() bool {
		for range batch {
			c.do(put(fmt.Sprint("snapshot/", stored), strings.Repeat("s", size)))
			stored += size
		}
		await(c.t, "the follower applies the writes", func() bool { return c.status(node).AppliedIndex >= c.index })
		return c.statusIn(c.send(node.Client, wire.Request{Op: api.Snapshot})).LogBytes < stored
	})
}
