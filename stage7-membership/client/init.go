package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/stage7-membership/api"
)

// pollPause lies between two requests for a node's status.
const pollPause = 50 * time.Millisecond

// Init founds a cluster of members, whose IDs are only names, and returns the cluster's ID. It founds nothing if one of
// them is in a cluster, or if c.Cluster is set. Either way, it succeeds once all of them follow a leader of one
// cluster. So after an error, it's safe to call it again. It waits for as long as ctx allows.
func (c *Client) Init(ctx context.Context, members []api.Member) (cluster string, err error) {
	if len(members) == 0 {
		return "", errors.New("a cluster needs at least one member")
	}
	nodes, err := c.identify(ctx, members)
	if err == nil && c.clusterOf(nodes) == "" {
		// The nodes may have lost their disks, while other members still have the data. Those will dial soon.
		sleep(ctx, api.RedialTime)
		nodes, err = c.identify(ctx, members)
	}
	if err != nil {
		return "", err
	}

	cluster = c.clusterOf(nodes)
	if cluster == "" {
		if cluster, err = c.found(ctx, nodes); err != nil {
			return "", err
		}
	}
	for _, m := range members {
		if err := c.waitForLeader(ctx, m, cluster); err != nil {
			return "", err
		}
	}
	return cluster, nil
}

// clusterOf returns the cluster that the nodes should all be in, or "" if there's none yet.
func (c *Client) clusterOf(nodes []identified) string {
	cluster := c.Cluster
	for _, n := range nodes {
		cluster = cmp.Or(cluster, n.status.Cluster)
	}
	return cluster
}

// found makes one of the nodes found a cluster. It's the one with the lowest name, so two calls at once choose the same.
func (c *Client) found(ctx context.Context, nodes []identified) (cluster string, err error) {
	var list []string
	for _, n := range nodes {
		if n.status.MissedBy != "" {
			return "", lostData(n.status)
		}
		list = append(list, n.String())
	}

	founder := slices.MinFunc(nodes, func(a, b identified) int { return cmp.Compare(a.status.Node, b.status.Node) })
	resp, err := c.Ask(ctx, founder.Client, api.Request{Op: api.Init, Value: new(strings.Join(list, ","))})
	if err != nil {
		return "", fmt.Errorf("%w; it's safe to run init again", err)
	}
	return resp.Cluster, nil
}

// waitForLeader returns once a member knows a leader of the cluster, and a committed entry.
func (c *Client) waitForLeader(ctx context.Context, m api.Member, cluster string) error {
	s, err := c.status(ctx, m)
	if err != nil {
		return fmt.Errorf("cluster %s exists, but %w", cluster, err)
	}
	for ; err == nil; s, err = c.status(ctx, m) {
		switch {
		case s.MissedBy == cluster:
			return lostData(s)
		case s.Cluster != "" && s.Cluster != cluster:
			return otherCluster(s, cluster)
		case s.Leader != "" && s.CommitIndex > 0:
			return nil
		}
		sleep(ctx, pollPause)
	}
	return fmt.Errorf("cluster %s exists, but no leader has reached %s; check that a majority runs, that the "+
		"addresses for nodes are right, and that it's a member (if not, use add)", cluster, m.ID)
}

func lostData(s *api.NodeStatus) error {
	return fmt.Errorf("%s has lost its data, and a node of its cluster %s still runs; "+
		"use replace, or recover if a majority of the disks is lost", s.Node, s.MissedBy)
}

func otherCluster(s *api.NodeStatus, cluster string) error {
	return fmt.Errorf("%s belongs to cluster %s, not to %s; check its address, or start it with an empty directory",
		s.Node, s.Cluster, cluster)
}

// An identified is a member with what it says about itself.
type identified struct {
	api.Member
	status *api.NodeStatus
}

// String returns ID=PEER/CLIENT, with the full ID.
func (n identified) String() string { return n.status.ID + "=" + n.Peer + "/" + n.Client }

// identify asks members who they are. That also checks their addresses for clients. Nodes don't use those, so a typo
// would only show once the member leads.
func (c *Client) identify(ctx context.Context, members []api.Member) (nodes []identified, err error) {
	for _, m := range members {
		status, err := c.status(ctx, m)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, identified{m, status})
	}
	return nodes, nil
}

// status returns the status of a member. It tries until ctx ends, because the node may still be starting.
func (c *Client) status(ctx context.Context, m api.Member) (*api.NodeStatus, error) {
	var first error
	for ctx.Err() == nil {
		resp, err := c.Ask(ctx, m.Client, api.Request{Op: api.Status})
		switch {
		case err == nil && resp.Status.Node == m.ID:
			return resp.Status, nil
		case err == nil:
			return nil, fmt.Errorf("%s isn't at %s: %s answers there; correct the address", m.ID, m.Client, resp.Status.Node)
		case errors.Unwrap(err) == nil: // it's the node's response, and not a failure of the connection
			return nil, err
		}
		first = cmp.Or(first, errors.Unwrap(err))
		sleep(ctx, pollPause)
	}
	if first == nil {
		return nil, fmt.Errorf("%s before %s could be asked; try again", describe(context.Cause(ctx)), m.ID)
	}
	return nil, fmt.Errorf("%s isn't at %s (%s); start it, or correct its address for clients, the second one",
		m.ID, m.Client, describe(first))
}

// sleep waits for a while, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
