package conformance

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

var (
	ownMembers       = wire.Request{Op: api.Members}
	confirmedMembers = wire.Request{Op: api.Members, Linearizable: true}
)

// voters returns the lab's nodes as members.
func (c *client) voters() (all []wire.Member) {
	for _, node := range c.links.Nodes() {
		all = append(all, wire.Member{ID: c.status(node).ID, Peer: node.Peer, Client: node.Client, State: api.Voter})
	}
	return all
}

func nodesKnowTheirCluster(c *client) {
	c.needsStage(grammar.FirstMembers)
	c.promise = `a response includes the node's "cluster"`
	cluster := c.do(get("x")).Cluster
	require.NotEmpty(c.t, cluster)

	c.awaitStatus(`a status includes the node's "cluster"`, func(_ lab.Node, s api.NodeStatus) bool {
		return s.Cluster == cluster && s.MissedBy == ""
	})
	c.awaitStatus(`"id" is the node's name, "#" and a random part`, func(n lab.Node, s api.NodeStatus) bool {
		name, random, _ := strings.Cut(s.ID, "#")
		return name == n.ID && random != ""
	})

	c.promise = `a request that sets "cluster" is accepted only by nodes in that cluster`
	r := put("cluster", "")
	r.Other = map[string]string{"cluster": cluster}
	c.expect(r, ok)
	for _, r := range []wire.Request{put("cluster", "other"), get("cluster"), {Op: api.Status}} {
		r.Other = map[string]string{"cluster": "0123456789abcdef"}
		for _, addr := range c.Addrs {
			resp := c.send(addr, r)
			require.NotNil(c.t, resp.Error)
			require.Equal(c.t, api.WrongCluster, resp.Error.Code)
			require.Equal(c.t, cluster, resp.Cluster, `even an error response must include the node's "cluster"`)
		}
	}
	c.expect(get("cluster"), found(""))

	c.promise = "init returns the status, and bootstraps a cluster only if the node is empty"
	first := c.voters()[0]
	resp := c.send(first.Client, wire.Request{Op: api.Init, Members: listed(first)})
	require.Equal(c.t, cluster, c.statusIn(resp).Cluster)
}

// listed returns a list containing only m, without the State field, for use in a request.
func listed(m wire.Member) []wire.Member {
	return []wire.Member{{ID: m.ID, Peer: m.Peer, Client: m.Client}}
}

func membersAreListed(c *client) {
	c.needsStage(grammar.FirstMembers)
	voters := c.voters()

	c.promise = `any node answers a members request with its own list, marked as "stale"`
	for _, addr := range c.Addrs {
		resp := c.send(addr, ownMembers)
		require.ElementsMatch(c.t, voters, resp.Members)
		require.True(c.t, resp.Stale)
	}

	c.promise = `with "linearizable", a leader confirms the members, so they aren't "stale"`
	resp := c.do(confirmedMembers)
	require.ElementsMatch(c.t, voters, resp.Members)
	require.False(c.t, resp.Stale)

	leader := findNode(c.t, c.links, "leader")
	command(c.t, c.links, "isolate "+leader.ID)
	defer command(c.t, c.links, "heal")
	r := confirmedMembers
	r.TimeoutMS = 50
	require.False(c.t, c.send(leader.Client, r).OK, "an isolated leader can't confirm anything")

	c.promise = "a node answers a members request with its own list even if it's isolated"
	require.ElementsMatch(c.t, voters, c.send(leader.Client, ownMembers).Members)
}

// transferChangesLeader transfers leadership to every node, because a leader that ignores "to" would pick the right
// follower half of the time.
func transferChangesLeader(c *client) {
	c.needsStage(grammar.FirstMembers)
	nodes := c.links.Nodes()
	tookOver := map[string]bool{}
	attempt := 0

	c.eventually(`transfer makes the node in "to" the leader, and responds with "ok"`, func() bool {
		attempt++
		node := nodes[attempt%len(nodes)]
		if c.status(node).Role != "follower" {
			return false
		}

		resp := c.retry(wire.Request{Op: api.Transfer, To: node.ID}, api.NotLeader, api.Unavailable, api.Canceled)
		if resp.OK && c.status(node).Role == "leader" {
			tookOver[node.ID] = true
		}
		return len(tookOver) == len(nodes)
	})
}

// lostNodeIsReplaced must run last, because a failure leaves the cluster with only two working members.
func lostNodeIsReplaced(c *client) {
	c.needsStage(grammar.FirstMembers)
	cluster := c.do(get("x")).Cluster
	watcher := c.dial(findNode(c.t, c.links, "leader").Client)
	defer watcher.Close()
	c.sendOn(watcher, ownMembers)

	node := findNode(c.t, c.links, "follower")
	old := wire.Member{ID: c.status(node).ID, Peer: node.Peer, Client: node.Client, State: api.Leaving}
	command(c.t, c.links, "kill "+node.ID)
	command(c.t, c.links, "wipe "+node.ID)
	command(c.t, c.links, "restart "+node.ID)
	c.eventually(`with a new data directory, a node has no "id" and no "cluster", and is "missed_by" the old one`,
		func() bool {
			s := c.status(node)
			return s.ID == "" && s.Cluster == "" && s.MissedBy == cluster
		})

	c.promise = `an empty node reports a new "id" to each status request with "renew_id"`
	renew := wire.Request{Op: api.Status, RenewID: true}
	fresh := wire.Member{Peer: node.Peer, Client: node.Client, State: api.Joining}
	fresh.ID = c.statusIn(c.send(node.Client, renew)).ID
	require.NotContains(c.t, []string{"", old.ID, c.statusIn(c.send(node.Client, renew)).ID}, fresh.ID)

	c.promise = `a change without "as_of" is a bad request`
	change := wire.Request{Op: api.Change, Remove: []string{old.ID}, Add: listed(fresh)}
	refusal := c.retry(change, api.NotLeader, api.Unavailable).Error
	require.NotNil(c.t, refusal)
	require.Equal(c.t, api.BadRequest, refusal.Code)

	change.AsOf = c.do(confirmedMembers).Index
	c.beginChange(node, change, old, fresh)

	var resp wire.Response
	c.eventually("change replaces a member, and responds with the new members", func() bool {
		change.AsOf = c.do(confirmedMembers).Index // the leader may have abandoned an earlier attempt
		resp = c.retry(change, api.NotLeader, api.Timeout, api.Unavailable)
		return resp.OK
	})
	require.ElementsMatch(c.t, c.voters(), resp.Members)

	fresh.State = api.Voter
	c.eventually("after a change, a client that asked for the members gets the new list in a response", func() bool {
		return slices.Contains(c.sendOn(watcher, wire.Request{Op: api.Status}).Members, fresh)
	})
}

// beginChange starts a membership change and checks the intermediate member states. It pauses the new node meanwhile,
// so that the change can't complete.
func (c *client) beginChange(node lab.Node, change wire.Request, old, fresh wire.Member) {
	command(c.t, c.links, "pause "+node.ID)
	defer command(c.t, c.links, "resume "+node.ID)
	others := slices.DeleteFunc(slices.Clone(c.Addrs), func(addr string) bool { return addr == node.Client })
	change.TimeoutMS = 50

	c.eventually(`during a change, members have the "state" joining or leaving`, func() bool {
		c.turn++
		addr := others[c.turn%len(others)]
		c.send(addr, change)
		members := c.send(addr, ownMembers).Members
		return slices.Contains(members, old) && slices.Contains(members, fresh)
	})
}
