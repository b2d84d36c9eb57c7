package server

import (
	"raftworkbook/stage4-smart-client/api"
)

// members are the nodes of the cluster.
type members struct {
	name string // of this node
	all  []Member
}

func newMembers(c Config) *members {
	for _, member := range c.Members {
		if member.ID == c.ID {
			c.warnIfElsewhere(member)
		}
	}
	return &members{name: c.ID, all: c.Members}
}

// notLeader is the error that sends a client to the leader.
func (m *members) notLeader(leader string) *api.Error {
	for _, member := range m.all {
		if member.ID == leader {
			err := api.Errorf(api.NotLeader, "%s is not the leader; ask %s", m.name, leader)
			err.Leader = member.Client
			return err
		}
	}

	return api.Errorf(api.Unavailable,
		"%s is not the leader and doesn't know who is; retry, or ask another node", m.name)
}

func (m *members) ids() []string {
	var ids []string
	for _, member := range m.all {
		ids = append(ids, member.ID)
	}
	return ids
}

// peers returns the addresses of the other nodes by their IDs.
func (m *members) peers() map[string]string {
	addrs := map[string]string{}
	for _, member := range m.all {
		if member.ID != m.name {
			addrs[member.ID] = member.Peer
		}
	}
	return addrs
}
