package server

import "raftworkbook/common/node/members"

// checkAddresses warns if the node doesn't listen where the other members look for it.
func (n *Node) checkAddresses(own members.Member) {
	if err := own.CheckListeners(n.PeerAddr, n.ClientAddr); err != nil {
		n.Logf("warning: %v", err)
	}
}
