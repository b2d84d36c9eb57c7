package client

import (
	"slices"

	"raftworkbook/stage7-membership/api"
)

// A clusterPin keeps a client with one cluster, even if a node of another takes over an address. It pins the first
// cluster that executes a request, not the first that responds, because a leftover node of a dead cluster responds too.
type clusterPin struct {
	id     string // the pinned cluster, or until then the one that responded last
	pinned bool   // id doesn't change any more
}

// requiredCluster returns the cluster that a server must belong to, or "" for any. Until a cluster is pinned, the
// servers that New was given may belong to any. A server that the client has discovered must belong to the cluster that
// responded last, because another cluster may have its address by now.
func (c *Client) requiredCluster(n *node) string {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.Cluster != "" {
		return c.Cluster
	}
	if !c.pin.pinned && slices.Contains(c.given, n) {
		return ""
	}
	return c.pin.id
}

// pinCluster pins the cluster that has executed r, if any has. It returns an error if another one is pinned already.
func (c *Client) pinCluster(r api.Request, resp api.Response) *api.Error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.noteCluster(resp)
	executed := resp.OK && r.Kind() != api.Local
	if !executed {
		return nil
	}

	if resp.Cluster != c.pin.id { // the request had an effect there, so the error must not be definite
		return api.Errorf(api.Timeout,
			"cluster %s executed the request, but this client uses %s", resp.Cluster, c.pin.id)
	}
	c.pin.pinned = true
	return nil
}

// noteCluster remembers which cluster has responded, unless one is pinned. The caller holds mu.
func (c *Client) noteCluster(resp api.Response) {
	if c.pin.pinned {
		return
	}

	rejected := resp.Error != nil && resp.Error.Code == api.WrongCluster
	another := resp.Cluster != "" && resp.Cluster != c.pin.id
	if another && !rejected {
		c.pin.id = resp.Cluster
		c.membersIndex = 0 // the indexes of two clusters can't be compared
	}
}
