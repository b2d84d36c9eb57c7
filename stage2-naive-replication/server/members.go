package server

import (
	"raftworkbook/common/node/members"
	"raftworkbook/stage2-naive-replication/api"
)

// membership has the nodes of the cluster.
type membership struct {
	name string // of this node
	all  []members.Member

	leader string
}

func newMembership(c Config) *membership {
	own, _ := members.Find(c.Members, c.ID)
	if err := own.CheckListeners(c.PeerAddr, c.ClientAddr); err != nil {
		c.Logf("warning: %v", err)
	}
	return &membership{name: c.ID, all: c.Members, leader: c.Leader}
}

// notLeader is the error that sends a client to the leader.
func (m *membership) notLeader(leader string) *api.Error {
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

func (m *membership) ids() []string {
	var ids []string
	for _, member := range m.all {
		ids = append(ids, member.ID)
	}
	return ids
}
