package client

import (
	"cmp"
	"slices"
)

// addFallback adds a member's new address to the fallbacks. The member may win an election before that address is in
// the log, in which case the other nodes redirect every client to its old address.
func (c *Client) addFallback(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if findNode(slices.Concat(c.given, c.moved), addr) == nil {
		c.moved = append(c.moved, cmp.Or(findNode(c.nodes, addr), c.newNode(addr)))
	}
}

// withFallbacks returns the known members, followed by the servers to try if the members' addresses are unreachable
// from here or have changed. The caller holds mu.
func (c *Client) withFallbacks() []*node {
	fallbacks := slices.Concat(c.given, c.moved)
	if c.Cluster == "" && c.pin.id == "" {
		fallbacks = c.given // no cluster is known yet, and a mistyped new address could pin the wrong one
	}
	return slices.Concat(c.nodes, without(fallbacks, c.nodes...))
}
