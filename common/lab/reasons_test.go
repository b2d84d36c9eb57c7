package lab

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
)

// A situation is a shorter way to write down evidence, together with the diagnosis that it should get.
type situation struct {
	name string
	want diagnosis

	nodes    []row  // any member that isn't here is dead
	list     string // the lab's list of members; the default is n1 to n5
	inChange bool
	err      error // the default is a write that no majority has acknowledged

	hasFaults    bool
	announced    string
	stage        int // the default is 7
	electionFlag string
}

// Each group of situations begins with one in which a reason applies. The others differ from it as little as possible,
// so that each of the reason's conditions decides at least one of them.
func TestDiagnose_GivesOnlyTheReasonsThatTheEvidenceSupports(t *testing.T) {
	three, five := voters("n1 n2 n3"), voters("n1 n2 n3 n4 n5")
	learning := trace.Config{Voters: three.Voters, Next: five.Voters}
	joint := trace.Config{Voters: three.Voters, Next: five.Voters, Joint: true}
	shrinking := trace.Config{Voters: five.Voters, Next: three.Voters}

	none := diagnosis{}
	twoOfFive := diagnosis{fact: "only 2 of 5 nodes are running, but writes need 3"}
	stuckInChange := diagnosis{
		fact: "the running nodes are partway through a membership change, and lack a majority of old or new voters",
	}
	stalled := func(entry, refusers string) diagnosis {
		fact := "the leader n1 lacks the committed entry " + entry + ", so " + refusers + " won't follow it"
		return diagnosis{fact: fact, overrulesNode: true}
	}

	n1, n2, n3, n4, n5 := seen("n1", five), seen("n2", five), seen("n3", five), seen("n4", five), seen("n5", five)
	n1IsSilent := (&node{Node: Node{ID: "n1"}}).blame(context.DeadlineExceeded)

	// In stage 3, the operator has made n1 the leader of term 2, although it lacks entry 3@1.
	wrongLeader := inStage3("n1", "2@1 3@2").leading()
	refuser := inStage3("n2", "3@1")
	willing := inStage3("n3", "2@1 3@2")
	leaderless := []row{inStage3("n1", "2@1"), inStage3("n2", "2@1"), inStage3("n3", "2@1")}

	for _, s := range []situation{
		// noNodeIsRunning
		{name: "every node is dead or paused", nodes: []row{unseen("n1", paused)}, want: diagnosis{fact: noneRunning}},
		{name: "the only running node is silent", nodes: []row{unseen("n1", running)}, want: none},

		// noClusterExists
		{
			name: "every node is empty", list: "n1 n2", nodes: []row{wiped("n1"), wiped("n2")},
			want: diagnosis{fact: noCluster, advice: initAdvice, overrulesNode: true},
		},
		{name: "one node is empty, but the other is dead", list: "n1 n2", nodes: []row{wiped("n1")}, want: none},

		// tooFewAreRunning
		{name: "two of five are running", nodes: []row{n1, n2}, want: twoOfFive},
		{name: "a third is paused", nodes: []row{n1, n2, unseen("n3", paused)}, want: twoOfFive},
		{name: "a third has been removed", nodes: []row{n1, n2, seen("n6", voters("n1 n6"))}, want: twoOfFive},
		{name: "one of the two has lost its disk", nodes: []row{n1, wiped("n2")}, want: twoOfFive},
		{name: "the shorter log has old voters", nodes: []row{seen("n1", three), n2.endingAt(9)}, want: twoOfFive},
		{name: "three of five are running", nodes: []row{n1, n2, n3}, want: none},
		{name: "the lab's list is from a change", nodes: []row{n1, n2}, inChange: true, want: none},
		{name: "the longest log is in a change", nodes: []row{n1, seen("n2", shrinking).endingAt(9)}, want: none},
		{
			name:  "the longest log has as many voters as the lab's list, but other ones",
			nodes: []row{n1, seen("n2", voters("n1 n2 n3 n4 n6")).endingAt(9)}, want: none,
		},

		// newFullView. With a full view, each of these would get the reason "only 2 of 5 nodes are running".
		{name: "a node is silent", stage: 3, nodes: []row{willing, inStage3("n2", "2@1").silent()}, want: none},
		{name: "the nodes have different cluster IDs", nodes: []row{n1, n2.inCluster("other")}, want: none},
		{
			name: "the nodes have different -cluster flags", stage: 3,
			nodes: []row{inStage3("n1", "2@1"), inStage3("n2", "2@1").startedAmong("n2 n3")}, want: none,
		},
		{name: "a node has no configuration", nodes: []row{n1, seen("n2", trace.Config{})}, want: none},
		{name: "a node has no trace", nodes: []row{n1, n2.withoutTrace()}, want: none},
		{name: "a node's trace lacks its latest term", nodes: []row{n1, n2.tracedUpTo(1, 5)}, want: none},
		{name: "a node's trace lacks its latest entry", nodes: []row{n1, n2.tracedUpTo(2, 4)}, want: none},
		{name: "both nodes have rejoined with new IDs", nodes: []row{n1.withNewID(), n2.withNewID()}, want: none},

		// changeLacksMajority
		{
			name: "the joint configuration lacks a majority of the old voters", inChange: true,
			nodes: []row{seen("n1", joint), seen("n4", joint), seen("n5", joint)}, want: stuckInChange,
		},
		{
			name: "the joint configuration lacks a majority of the new voters", inChange: true,
			nodes: []row{seen("n1", joint), seen("n2", joint)}, want: stuckInChange,
		},
		{name: "the lab has seen the change end", nodes: []row{seen("n1", joint), seen("n2", joint)}, want: none},
		{name: "a node has seen the change end", inChange: true, nodes: []row{seen("n1", joint), n2}, want: none},
		{
			name: "a node that lacks the joint entry has a quorum", inChange: true,
			nodes: []row{seen("n1", joint), seen("n2", learning)}, want: none,
		},

		// leaderIsStalled
		{name: "a follower refuses", stage: 3, nodes: []row{wrongLeader, refuser, willing}, want: stalled("3@1", "n2")},
		{
			name: "another follower knows of a later entry, beyond the end of the leader's log", stage: 3,
			nodes: []row{wrongLeader, refuser, inStage3("n3", "4@1")}, want: stalled("4@1", "n2 n3"),
		},
		{
			name: "there is no leader to refuse", stage: 3,
			nodes: []row{inStage3("n1", "2@1"), refuser, willing}, want: none,
		},
		{
			name: "a minority is running, but nobody refuses", stage: 3,
			nodes: []row{wrongLeader, willing}, want: twoOfFive,
		},
		{
			name: "the others are a quorum", stage: 3,
			nodes: []row{wrongLeader, refuser, willing, inStage3("n4", "2@1")}, want: none,
		},
		{
			name: "the follower is in a later term", stage: 3,
			nodes: []row{wrongLeader, refuser.inTerm(3), willing}, want: none,
		},
		{
			name: "the follower's log is unknown", stage: 3,
			nodes: []row{wrongLeader, refuser.withoutLog(), willing}, want: none,
		},
		{
			name: "the leader's log is unknown", stage: 3,
			nodes: []row{wrongLeader.withoutLog(), refuser, willing}, want: none,
		},
		{
			name: "the leader has the entry, but doesn't know yet that it's committed", stage: 3,
			nodes: []row{inStage3("n1", "2@1 3@1 4@2").leading(), refuser, willing}, want: none,
		},
		{
			name: "the leader has committed an entry since it reported its status", stage: 3,
			nodes: []row{wrongLeader, inStage3("n2", "4@2"), willing}, want: none,
		},

		// operatorMustChooseLeader
		{
			name: "a majority is running without a leader", stage: 3, err: errNoLeader,
			nodes: leaderless, want: diagnosis{advice: leadAdvice},
		},
		{name: "the nodes will elect a leader", stage: 5, err: errNoLeader, nodes: leaderless, want: none},
		{name: "the command had another problem", stage: 3, nodes: leaderless, want: none},
		{
			name: "the running node isn't a quorum of its own -cluster flag", stage: 3, err: errNoLeader,
			nodes: []row{inStage3("n1", "2@1").startedAmong("n1 n2")}, want: none,
		},

		// electionTimeoutIsLong
		{
			name: "the timeout is long", electionFlag: "1h", nodes: []row{n1, n2, n3},
			want: diagnosis{fact: "the nodes are waiting for their election timeout, which is set to 1h"},
		},
		{name: "the timeout is the usual one", electionFlag: "300ms", nodes: []row{n1, n2, n3}, want: none},
		{name: "a node leads", electionFlag: "1h", nodes: []row{n1.leading(), n2, n3}, want: none},
		{name: "a link has a fault", electionFlag: "1h", hasFaults: true, nodes: []row{n1, n2, n3}, want: none},
		{name: "the third node has lost its disk", electionFlag: "1h", nodes: []row{n1, n2, wiped("n3")}, want: none},
		{
			name: "the only node with a quorum lacks the joint entry", electionFlag: "1h", inChange: true,
			nodes: []row{seen("n1", joint).endingAt(9), seen("n2", learning)}, want: none,
		},

		// leaderHasChanged
		{
			name: "n2 has taken over", err: n1IsSilent, announced: "n1",
			nodes: []row{n2.leading(), n3, n4}, want: diagnosis{fact: "n2 is the leader now"},
		},
		{
			name: "an isolated candidate has a higher term", err: n1IsSilent, announced: "n1",
			nodes: []row{n2.leading(), n3, n4, n5.inTerm(9)}, want: diagnosis{fact: "n2 is the leader now"},
		},
		{
			name: "the deposed leader still claims to lead", err: n1IsSilent, announced: "n1",
			nodes: []row{n1.inTerm(1).leading(), n2.leading(), n3, n4}, want: diagnosis{fact: "n2 is the leader now"},
		},
		{
			name: "n1, n4 and n5 may have elected a later leader", err: n1IsSilent, announced: "n1",
			nodes: []row{n2.leading(), n3, n5.inTerm(9)}, want: none,
		},
		{
			name: "the user knows about n2", err: n1IsSilent, announced: "n2",
			nodes: []row{n2.leading(), n3, n4}, want: none,
		},
		{name: "nobody has taken over", err: n1IsSilent, announced: "n1", nodes: []row{n2, n3, n4}, want: none},
		{name: "the node did respond", announced: "n1", nodes: []row{n2.leading(), n3, n4}, want: none},
		{name: "the stage has no elections", stage: 2, err: n1IsSilent, nodes: []row{n2.leading(), n3, n4}, want: none},
	} {
		t.Run(s.name, func(t *testing.T) { require.Equal(t, s.want, diagnose(s.evidence())) })
	}
}

func (s situation) evidence() evidence {
	l := &Lab{opt: Options{Stage: cmp.Or(s.stage, 7)}, client: newClient()}
	timeout := &wire.Error{Code: "timeout", Message: "no majority acknowledged the write in time"}
	e := evidence{
		answer:         l.errorAnswer(cmp.Or[error](s.err, timeout)), // the real wording, which two reasons depend on
		nodes:          s.nodes,
		list:           memberList{ids: map[string][]string{}, inChange: s.inChange},
		hasFaults:      s.hasFaults,
		announced:      s.announced,
		manualFailover: l.manualFailover(),
		elects:         l.opt.Stage >= grammar.FirstElection,
		electionFlag:   s.electionFlag,
	}

	for name := range strings.FieldsSeq(cmp.Or(s.list, "n1 n2 n3 n4 n5")) {
		e.list.ids[name] = []string{idOf(name)}
		if !slices.Contains(ids(nodesOf(s.nodes)), name) {
			e.nodes = append(e.nodes, unseen(name, dead))
		}
	}
	return e
}

func idOf(name string) string { return name + "#0000000000000000" }

// voters returns a configuration of the named nodes, with no change in progress.
func voters(names string) (c trace.Config) {
	for name := range strings.FieldsSeq(names) {
		c.Voters = append(c.Voters, idOf(name))
	}
	return c
}

// unseen returns the row of a node that hasn't reported its status.
func unseen(name, state string) row { return row{node: &node{Node: Node{ID: name}}, state: state} }

// seen returns the row of a running follower in term 2, whose log ends at index 5 and whose trace shows config.
func seen(name string, config trace.Config) row {
	r := unseen(name, running)
	r.responds = true
	r.ID = wire.Optional[string]{Value: idOf(name), Present: true}
	r.Role.Value = "follower"
	r.step.Detail = &trace.Detail{Config: config}
	return r.inCluster("ours").inTerm(2).endingAt(5)
}

// wiped returns the row of a node that was restarted without its disk.
func wiped(name string) row {
	return seen(name, trace.Config{}).withNewID().inCluster("").inTerm(0).endingAt(0)
}

// inStage3 returns the row of a follower in term 2, whose -cluster flag names n1 to n5. entries are the end of its log,
// starting at its commit index, as in "2@1 3@2".
func inStage3(name, entries string) row {
	r := unseen(name, running)
	r.responds = true
	r.Role.Value = "follower"
	r.log = strings.Fields(entries)

	indexes := slices.Collect(maps.Keys(r.forTable().Terms()))
	r.CommitIndex.Value = uint64(slices.Min(indexes))
	return r.startedAmong("n1 n2 n3 n4 n5").inTerm(2).endingAt(uint64(slices.Max(indexes)))
}

// The remaining methods each return a copy of a row with one thing changed.

func (r row) leading() row {
	r.Role.Value = "leader"
	return r
}

func (r row) inTerm(term uint64) row {
	r.Term.Value = term
	return r.tracedUpTo(term, r.LastIndex.Value)
}

func (r row) endingAt(index uint64) row {
	r.LastIndex.Value = index
	return r.tracedUpTo(r.Term.Value, index)
}

func (r row) tracedUpTo(term, index uint64) row {
	r.step.After.Term = term
	r.step.After.LastIndex = index
	return r
}

func (r row) inCluster(id string) row {
	r.Cluster = wire.Optional[string]{Value: id, Present: true}
	return r
}

func (r row) startedAmong(names string) row {
	r.among = strings.Fields(names)
	return r
}

func (r row) withNewID() row {
	r.ID.Value = r.node.ID + "#ffffffffffffffff"
	return r
}

func (r row) silent() row {
	r.status = status{}
	return r
}

func (r row) withoutTrace() row {
	r.step.Detail = nil
	return r
}

func (r row) withoutLog() row {
	r.log = nil
	return r
}
