package client

import "slices"

// lookAlsoAt gives the client the new address of a member. That node may win an election before the address is in the
// log, and then the others redirect every client to the old one.
func (c *Client) lookAlsoAt(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if findNode(slices.Concat(c.given, c.moved), addr) == nil {
		c.moved = append(c.moved, c.newNode(addr))
	}
}

// fallbacks returns the servers to ask after the members. The caller holds mu.
func (c *Client) fallbacks() []*node {
	if c.Cluster == "" && c.pin.id == "" {
		return c.given // a new address mustn't choose the cluster, because a typo could lead to another one
	}
	return slices.Concat(c.given, c.moved)
}
