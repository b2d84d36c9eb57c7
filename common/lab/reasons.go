package lab

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftworkbook/common/node/trace"
)

// These are facts about a cluster, and the advice that goes with two of them.
const (
	noneRunning = "no node is running"

	noLeader   = "there is no leader"
	leadAdvice = `choose one with "lead NODE" (first read "A checklist for failover" in chapter 3)`

	noCluster  = "no node is in a cluster"
	initAdvice = "to create an empty one, type: init all"
)

// diagnose returns the first reason that explains an error. Each reason is true on its own, so the order only decides
// which one the user sees.
//
// Known limit: the lab can't see what dead nodes know, and its own list of members can miss a change that the stage's
// client started. If the running members have missed that change too, a reason may count the members from before it.
func diagnose(e evidence) diagnosis {
	// These two reasons don't depend on who the members are, so they need no full view.
	if d := cmp.Or(e.noNodeIsRunning(), e.noClusterExists()); d != (diagnosis{}) {
		return d
	}

	view, seenEnough := newFullView(e)
	if !seenEnough {
		return diagnosis{}
	}
	return cmp.Or(
		view.leaderIsStalled(),
		view.changeLacksMajority(),
		view.tooFewAreRunning(),
		view.operatorMustChooseLeader(),
		view.electionTimeoutIsLong(),
		view.leaderHasChanged(),
	)
}

// noNodeIsRunning applies if every node is dead or paused. The lab knows this because it owns the processes.
func (e evidence) noNodeIsRunning() diagnosis {
	if slices.ContainsFunc(e.nodes, row.isRunning) {
		return diagnosis{}
	}
	return diagnosis{fact: noneRunning}
}

// noClusterExists applies if every node has reported that it isn't in a cluster. A dead or silent node might be in one,
// but it reports nothing, so it rules out this reason.
func (e evidence) noClusterExists() diagnosis {
	if !every(e.nodes, row.awaitsCluster) {
		return diagnosis{}
	}
	return diagnosis{fact: noCluster, advice: initAdvice, overrulesNode: true}
}

// leaderIsStalled applies if followers refuse the leader's log, and the other running members aren't a quorum. It names
// the last entry that any of those followers knows to be committed, because a safe leader needs at least that entry.
//
// It gives no advice, because the followers have already printed a warning that says where to read about recovery. It
// also drops a node's advice to retry, because a retry would meet the same stalled leader.
func (v fullView) leaderIsStalled() diagnosis {
	leaders := filter(v.runningMembers, row.leads)
	if len(leaders) == 0 {
		return diagnosis{}
	}
	leader := highestTerm(leaders)

	refusers := filter(v.runningMembers, func(r row) bool { return r.refuses(leader) })
	if len(refusers) == 0 {
		return diagnosis{}
	}
	willing := filter(v.runningMembers, func(r row) bool { return !r.refuses(leader) })
	if isQuorum(leader.knownConfig(), willing) {
		return diagnosis{}
	}

	entry, _ := highestCommit(refusers).lastCommitted() // known, or the node wouldn't count as refusing
	const format = "the leader %s lacks the committed entry %v, so %s won't follow it"
	return diagnosis{fact: fmt.Sprintf(format, leader.node.ID, entry, names(nodesOf(refusers))), overrulesNode: true}
}

// changeLacksMajority applies if every running member is in a membership change, and together they aren't a quorum of
// any of their configurations. They may all have missed the end of the change, so the lab must not have seen it end
// either.
func (v fullView) changeLacksMajority() diagnosis {
	if !v.list.inChange || !every(v.runningMembers, row.isInChange) {
		return diagnosis{}
	}
	if slices.ContainsFunc(v.runningMembers, v.hasQuorum) {
		return diagnosis{}
	}

	const fact = "the running nodes are partway through a membership change, and lack a majority of old or new voters"
	return diagnosis{fact: fact}
}

// tooFewAreRunning applies if too few of the voters have a running process. Either the lab's list or the longest log
// may be outdated, so they must name the same voters, with no change in progress. A node that has lost its disk counts
// as running. It can't vote, but that only makes the shortage worse.
//
// It gives no advice. Restarting nodes is the obvious remedy, but in a stage without elections, that could let a badly
// chosen leader overwrite committed entries. Nor can a minority's logs show which leader is safe to choose.
func (v fullView) tooFewAreRunning() diagnosis {
	longest := longestLog(v.runningMembers)
	if v.list.inChange || longest.isInChange() {
		return diagnosis{}
	}

	voters := filter(v.nodes, func(r row) bool { return v.list.hasName(r.node) }) // dead or alive
	if !sameNames(longest.knownConfig().Voters, voters) {
		return diagnosis{}
	}

	up := len(filter(voters, row.isRunning))
	needed := len(voters)/2 + 1
	if up >= needed {
		return diagnosis{}
	}
	return diagnosis{fact: fmt.Sprintf("only %d of %d nodes are running, but writes need %d", up, len(voters), needed)}
}

// operatorMustChooseLeader applies if the command found no leader in a stage without elections. A majority must be
// running, because a minority's logs can't show which leader is safe to choose.
func (v fullView) operatorMustChooseLeader() diagnosis {
	if !v.manualFailover || !saysNoLeader(v.answer) {
		return diagnosis{}
	}
	if !every(v.runningMembers, v.hasQuorum) {
		return diagnosis{}
	}
	return diagnosis{advice: leadAdvice}
}

// electionTimeoutIsLong applies if the user has raised the election timeout and no node leads. The running members are
// a quorum of each of their configurations and every link works, so an election only needs a node to start it.
func (v fullView) electionTimeoutIsLong() diagnosis {
	timeout, _ := time.ParseDuration(v.electionFlag) // 0 without the flag
	if timeout <= election || slices.ContainsFunc(v.nodes, row.leads) {
		return diagnosis{}
	}
	if v.hasFaults || !every(v.runningMembers, v.hasQuorum) {
		return diagnosis{}
	}
	return diagnosis{fact: "the nodes are waiting for their election timeout, which is set to " + v.electionFlag}
}

// leaderHasChanged applies if a node didn't respond, and the cluster has elected a leader that the user hasn't heard
// of. Without this reason, it would look as if failover had failed.
//
// A quorum must still be in that leader's term. This proves that there is no later leader, which would have needed a
// vote from one of those nodes (§5.2). A higher term on any other node doesn't matter.
func (v fullView) leaderHasChanged() diagnosis {
	if !v.elects || !saysNoResponse(v.answer) {
		return diagnosis{}
	}

	leaders := filter(v.runningMembers, row.leads)
	if len(leaders) == 0 {
		return diagnosis{}
	}
	leader := highestTerm(leaders)
	if leader.node.ID == v.announced {
		return diagnosis{}
	}

	inItsTerm := filter(v.runningMembers, func(r row) bool { return r.Term.Value == leader.Term.Value })
	if !isQuorum(leader.knownConfig(), inItsTerm) {
		return diagnosis{}
	}
	return diagnosis{fact: leader.node.ID + " is the leader now"}
}

// sameNames reports whether a configuration's IDs have exactly the names of these nodes, in any order.
func sameNames(configIDs []string, rows []row) bool {
	var inConfig []string
	for _, id := range configIDs {
		inConfig = append(inConfig, trace.Names(id))
	}
	inRows := ids(nodesOf(rows))

	slices.Sort(inConfig)
	slices.Sort(inRows)
	return slices.Equal(inConfig, inRows)
}
