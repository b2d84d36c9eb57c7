package main

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	stage5 "raftworkbook/stage5-election/raft"
)

// checkForLoss returns an error if m proves that a node has lost its vote or entries that it had acknowledged. etcd's
// core assumes that this never happens, so it would panic, or take two different logs to be equal.
func (n *etcdRaft) checkForLoss(m *raftpb.Message) error {
	s := n.core.BasicStatus()
	if m.GetTerm() < s.GetTerm() { // the core doesn't act on a message from an earlier term
		return nil
	}

	named := leaderIn(m)
	hasTwoLeaders := m.GetTerm() == s.GetTerm() && named != raft.None && s.Lead != raft.None && named != s.Lead
	if hasTwoLeaders {
		return n.violation("%s and %s have both led term %d", n.name(s.Lead), n.name(named), s.GetTerm())
	}

	const lacksEntry = "the leader, %s, lacks entry %d, which %s has committed"
	switch m.GetType() {
	case raftpb.MsgHeartbeat: // a leader sends a commit index only as far as this node has acknowledged its log
		if last := n.lastIndex(); m.GetCommit() > last {
			return fmt.Errorf("its log ends at entry %d, but it has acknowledged entry %d, "+
				"so its directory was wiped or is an old copy; %s", last, m.GetCommit(), lostLogAdvice)
		}
	case raftpb.MsgAppResp: // a follower may answer with its own commit index, and compare no entries
		// A former leader may have crashed before it saved the entries that it had sent.
		leads := s.RaftState == raft.StateLeader && m.GetTerm() == s.GetTerm()
		if leads && !m.GetReject() && m.GetIndex() > n.lastIndex() {
			return n.violation(lacksEntry, n.id, m.GetIndex(), n.name(m.GetFrom()))
		}
	case raftpb.MsgApp:
		conflicts := func(e *raftpb.Entry) bool {
			return e.GetIndex() <= s.Applied && e.GetTerm() != n.termAt(e.GetIndex())
		}
		prev := &raftpb.Entry{Index: m.Index, Term: m.LogTerm}
		if conflicts(prev) || slices.ContainsFunc(m.Entries, conflicts) {
			return n.violation(lacksEntry, n.name(m.GetFrom()), s.Applied, n.id)
		}
	}
	return nil
}

// leaderIn returns the node that m's sender takes for the leader of its term, or raft.None if m doesn't tell.
func leaderIn(m *raftpb.Message) uint64 {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		return m.GetFrom()
	case raftpb.MsgTransferLeader:
		return m.GetTo()
	}
	return raft.None
}

// lastIndex returns the index of the last entry that the node has saved. No other node can know of a later one, because
// a turn saves the entries that it sends before the next turn receives any message.
func (n *etcdRaft) lastIndex() uint64 {
	last, _ := n.log.LastIndex()
	return last
}

// termAt returns the term of a saved entry.
func (n *etcdRaft) termAt(index uint64) uint64 {
	term, _ := n.log.Term(index)
	return term
}

// violation returns the error for a safety violation. As in stage 5, it first copies the log, which may be the only one
// with some acknowledged writes, and could be overwritten after a restart.
func (n *etcdRaft) violation(format string, args ...any) error {
	last := n.lastIndex()
	path, err := n.disk.KeepCopy(stage5.Index(last), stage5.Term(n.termAt(last)))
	copied := "kept a copy of the log in " + path
	if err != nil {
		copied = fmt.Sprintf("can't keep a copy of the log (%v)", err)
	}

	return fmt.Errorf("safety violation: %s, so a node must have voted with a wiped or old directory; %s; "+
		"stop the clients, and copy every node's directory before you restart any node",
		fmt.Sprintf(format, args...), copied)
}
