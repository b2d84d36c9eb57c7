package transport

import "raftworkbook/common/node/members"

// addresses returns where to look for a member: where the configuration has it, and where Config.Moved does.
func (t *Transport) addresses(m members.Member) []string {
	for _, moved := range t.config.Moved {
		if moved.ID == members.Name(m.ID) && moved.Peer != m.Peer {
			return []string{m.Peer, moved.Peer}
		}
	}
	return []string{m.Peer}
}
