package lab

import (
	"context"
	"slices"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
)

// A memberList says who the cluster's members are. The lab keeps one, which it replaces as a whole and never modifies.
//
// A member is a node whose ID is in the list (see includes). A node that has lost its disk comes back with a new ID, so
// it has a member's name (see hasName) without being that member.
type memberList struct {
	ids      map[string][]string // the members' IDs by name; a name has two while its node is being replaced
	inChange bool                // whether the list is from an unfinished change, and so has both old and new members
}

// firstList returns the list for nodes that the lab has yet to start. Their IDs aren't known yet, so it uses their
// names instead, which match any node of that name. Before stage 7, a node's name is its ID.
func firstList(names []string) memberList {
	list := memberList{ids: map[string][]string{}}
	for _, name := range names {
		list.ids[name] = []string{name}
	}
	return list
}

// reportedList returns the list that a node has reported.
func reportedList(members []wire.Member) memberList {
	isChanging := func(m wire.Member) bool { return m.State != "voter" }
	return memberList{ids: idsByName(members), inChange: slices.ContainsFunc(members, isChanging)}
}

// unfinishedList returns the list for a change whose outcome is unknown. The change may still succeed or fail, so the
// client has to try both the old members and the added ones.
func unfinishedList(old, added []wire.Member) memberList {
	return memberList{ids: idsByName(slices.Concat(old, added)), inChange: true}
}

func idsByName(members []wire.Member) map[string][]string {
	ids := map[string][]string{}
	for _, m := range members {
		name := trace.Names(m.ID)
		ids[name] = append(ids[name], m.ID)
	}
	return ids
}

// includes reports whether a node is a member. If the node hasn't reported its ID, it counts as a member if its name is
// in the list.
func (m memberList) includes(r row) bool {
	if !r.ID.Present {
		return m.hasName(r.node)
	}
	return slices.ContainsFunc(m.ids[r.node.ID], r.is)
}

// hasName reports whether a member has this node's name, and can thus be expected at its address.
func (m memberList) hasName(n *node) bool { return m.ids[n.ID] != nil }

// memberList returns the lab's own list, which may be outdated.
func (l *Lab) memberList() memberList {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.list
}

func (l *Lab) setMemberList(list memberList) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = list
}

// adoptMembers makes a leader's member list the lab's own. If two clusters run side by side, the lab keeps the list
// that it has, or it would switch to the other cluster whenever its own was briefly without a leader.
//
// Known limit: the lab does switch to the other cluster if all the nodes in its own cluster are dead, or if a change
// that is typed at the prompt reaches the other cluster's leader.
func (l *Lab) adoptMembers(members []wire.Member) {
	clusters := map[string]bool{}
	for _, n := range inState(l.nodes(), running, paused) {
		if id, _ := n.cluster.Load().(string); id != "" {
			clusters[id] = true
		}
	}

	if len(clusters) <= 1 {
		l.setMemberList(reportedList(members))
	}
}

// refreshMembers adopts the leader's member list, because a change may have finished since the lab last looked. A
// majority must have confirmed the leader recently, or its list could be outdated.
//
// It is called around each command (see call) and while the lab waits (see refreshAndCheck), and nowhere else.
func (l *Lab) refreshMembers(ctx context.Context) {
	if l.opt.Stage < grammar.FirstMembers {
		return
	}

	limit := uint64(l.opt.paced(election).Milliseconds())
	confirmed := func(r row) bool { return r.leads() && r.StalenessMS.Present && r.StalenessMS.Value < limit }
	if leaders := filter(l.rows(ctx), confirmed); len(leaders) == 1 {
		if resp, err := l.admin(ctx, leaders[0].node, wire.Request{Op: "members"}); err == nil {
			l.adoptMembers(resp.Members)
		}
	}
}
