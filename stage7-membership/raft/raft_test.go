package raft_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// How a node starts (Figure 2, state).

func TestNew_StartsAsFollower(t *testing.T) {
	must := rule.New(t, "a node starts as a follower in its saved term, without a known leader (§5.1)").
		Given("New", "gets the ID n1, and the term 5")
	n := newFollower(t, 5, "")

	rule.Equal(must, "Status().ID", "n1", n.Status().ID)
	n.requireRole(must, raft.Follower, 5)
	n.requireLeader(must, raft.None)
	if sent := n.handleReady(); len(sent) > 0 {
		must.Fatalf("n1 sent %s; a follower only replies", describe(sent))
	}
}

func TestNew_StartsAsFollowerWithStateFromDisk(t *testing.T) {
	must := rule.New(t, "a node starts with its saved log, but doesn't know which entries after its snapshot are "+
		"committed (Figure 2, state)").
		Given("New", "gets the term 5, and the log 1 1 4")
	n := newFollower(t, 5, "1 1 4")
	n.handleReady()

	rule.Equal(must, "Status", raft.Status{ID: "n1", Term: 5, LastIndex: 3, LastTerm: 4}, n.Status())
	requireEntries(must, "Ready.Committed", nil, n.applied)
}

func TestNew_AppliesLogAgainOnceCommitted(t *testing.T) {
	must := rule.New(t, "after a restart, a node without a snapshot reapplies its log from the start up to the "+
		"commit index (Figure 2)")
	n := newFollower(t, 4, "1 1 4")
	m := sentBy("n2", "t4 append prev=3@4 [] commit=2")
	must = givenAppend(must, n, m)

	n.step(m)
	requireEntries(must, "Ready.Committed", logOf("1 1"), n.applied)
}

func TestOptions_ZeroMeansDefault(t *testing.T) {
	must := rule.New(t, "HeartbeatTicks and MaxBatch fall back to their defaults if they are zero").
		Given("HeartbeatTicks", "0, so 5").
		Given("MaxBatch", "0, so there is room for commands")
	c, _ := newClusterWithLeader(t, 3, maxBatch(0), func(o *raft.Options) { o.HeartbeatTicks = 0 })

	requireHeartbeats(must, c)

	c.propose("n1", "a")
	c.awaitApplied(must, "a")
}

// What a newer term does to a node (§5.1).

func TestStep_HigherTermMakesFollower(t *testing.T) {
	must := rule.New(t, "a request or reply from a newer term makes any node a follower in that term, "+
		"unless it's a vote request that would disrupt a live leader (§5.1, D§4.2.3)")

	for _, tt := range newerTermMessages {
		t.Run(tt.name, func(t *testing.T) {
			for _, role := range roles {
				if role == raft.Leader && tt.name == "pre-vote request" {
					continue // the request would disrupt a live leader
				}
				must := must.In(t).
					Given("n1", "%v in term 4", role).
					Given("message", "%v", tt.m)
				n := newInRole(t, role, "")

				n.step(tt.m)
				n.requireRole(must, raft.Follower, 6)
				n.requireLeader(must, tt.leader)
			}
		})
	}
}

func TestStep_HigherTermClearsLeader(t *testing.T) {
	must := rule.New(t, "a node forgets its leader when it learns of a newer term (D§6.2)").
		Given("n1", "gets a heartbeat from n2 in term 2")
	n := newFollower(t, 1, "")
	n.step(heartbeat("n2", 2))
	n.requireLeader(must, "n2")

	n.step(appendReply("n3", 3, rejected))
	n.requireLeader(must.Given("then", "it gets a reply of term 3 from n3"), raft.None)
}

func TestStep_HigherTermKeepsLogAndCommitIndex(t *testing.T) {
	must := rule.New(t, "a leader that steps down keeps its log and commit index, but rejects new commands (§5.1)")
	c, leader := newClusterWithLeader(t, 3)
	c.propose("n1", "a")
	c.heartbeats(2)
	must = c.given(must).Given("then", "n1 gets a reply of term 6")

	want := leader.Status()
	want.Role = raft.Follower
	want.Term = 6
	want.Leader = raft.None

	leader.step(appendReply("n3", 6, rejected))

	rule.Equal(must, "Status", want, leader.Status())
	requireNoCommands(must, leader)
}

func TestLeader_StepsDownAfterReplyOfNewerTerm(t *testing.T) {
	must := rule.New(t, "a deposed leader learns the newer term from the replies to its heartbeats (§5.1)").
		Given("n1", "leads term 1, and is away while n2 becomes the leader of term 2").
		Given("then", "n2 stops, and n1 is back for a heartbeat interval")
	c, old := newClusterWithLeader(t, 3)
	c.stop("n1")
	c.makeLeader("n2")
	c.stop("n2")
	c.resume("n1")

	c.heartbeats(1)
	old.requireRole(must, raft.Follower, 2)
}

// One Ready collects the output of all calls since the previous one, so a message may be created in one term and sent
// in the next.
func TestLeader_SendsNothingInNextLeadersTerm(t *testing.T) {
	must := rule.New(t, "only the leader of a term sends AppendEntries in that term (§5.2)").
		Given("n1", "leader in term 4, gets a command and %d ticks", heartbeatTicks).
		Given("then", "before the next Ready, it gets a heartbeat of term 5")
	n := newInRole(t, raft.Leader, "")
	n.propose("a")
	n.tickWithoutReady(heartbeatTicks)

	for _, m := range n.step(heartbeat("n2", 5)) {
		if m.AppendEntries != nil && m.Term != 4 {
			must.Fatalf("n1 sent %q to %s; it doesn't lead that term", m, m.To)
		}
	}
}

// Commands, and what a node reports about its log.

func TestPropose_FollowerReturnsErrNotLeader(t *testing.T) {
	must := rule.New(t, "only the leader accepts commands (§5.1)")

	for _, role := range roles {
		if role != raft.Leader {
			requireNoCommands(must.Given("n1", "%v in term 4", role), newInRole(t, role, ""))
		}
	}
}

func TestPropose_EachCommandGetsNextIndex(t *testing.T) {
	must := rule.New(t, "the leader appends each command to its log with the next index and the current term (§5.3)")
	n := newInRole(t, raft.Leader, "1 2")

	for _, text := range []string{"a", "b", "c"} {
		must := must.Given("n1", "%v", n).
			Given("command", "%q", text)
		log := n.Entries(0)
		want := raft.Entry{Index: raft.Index(len(log) + 1), Term: 4, Command: command(text)}
		log = append(slices.Clone(log), want)

		got := n.propose(text)
		rule.Equal(must, "the position that Propose returns", want.String(), got.String())
		requireEntries(must, "the log", log, n.Entries(0))

		must = rule.New(must, "a new command is uncommitted until a majority has it (§5.3)")
		n.tick(1)
		rule.Equal(must, "commitIndex", 0, n.Status().CommitIndex)
	}
}

func TestEntries_ReturnsLogAfterIndex(t *testing.T) {
	must := rule.New(t, "Entries returns the entries after an index, and none after the end of the log").
		Given("New", "gets the log 1 1 2")
	n := newFollower(t, 2, "1 1 2")

	for after := range raft.Index(4) {
		requireEntries(must, fmt.Sprintf("Entries(%d)", after), logOf("1 1 2")[after:], n.Entries(after))
	}
	requireEntries(must, "Entries(9)", nil, n.Entries(9))
}

func TestEntries_ReturnsCopyOfLog(t *testing.T) {
	must := rule.New(t, "Entries returns a copy, because the server reads it while the core keeps running").
		Given("n1", "has the log 1 1, and the caller changes what Entries(0) has returned")
	n := newFollower(t, 2, "1 1")

	slices.Reverse(n.Entries(0))
	requireEntries(must, "the log", logOf("1 1"), n.Entries(0))
}

func TestStatus_DescribesNode(t *testing.T) {
	must := rule.New(t, "Status reports the positions of the last entry and the last committed entry")
	n := newFollower(t, 4, "1 2")
	m := sentBy("n2", "t4 append prev=2@2 [3@3] commit=2")
	must = givenAppend(must, n, m)

	n.step(m)
	rule.Equal(must, "Status", raft.Status{
		ID: "n1", Role: raft.Follower, Term: 4, Leader: "n2",
		LastIndex: 3, LastTerm: 3,
		CommitIndex: 2, CommitTerm: 2, AppliedIndex: 2,
	}, n.Status())
}

func TestStatus_AppliedIndexWaitsForReady(t *testing.T) {
	must := rule.New(t, "an entry in the log counts as applied only once it has appeared in Ready.Committed")
	n := newFollower(t, 4, "1 4")
	m := sentBy("n2", "t4 append prev=2@4 [] commit=2")
	must = givenAppend(must, n, m)

	n.Step(m)
	rule.Equal(must, "before the next Ready, AppliedIndex", 0, n.Status().AppliedIndex)
}

// Our design: invalid input from callers and other nodes.

func TestNew_PanicsOnWrongOptions(t *testing.T) {
	must := rule.New(t, "New panics with a helpful message if a required option is missing")

	for _, tt := range []struct {
		mistake option
		want    string
	}{
		{func(o *raft.Options) { o.ID = raft.None }, "Options.ID and Options.Random must be set"},
		{func(o *raft.Options) { o.Random = nil }, "Options.ID and Options.Random must be set"},
	} {
		require.PanicsWithValue(must, "raft: "+tt.want, func() { newFollower(t, 0, "", tt.mistake) })
	}
}

func TestStep_IgnoresMisaddressedMessages(t *testing.T) {
	must := rule.New(t, "a node ignores a message that's for another node, names no sender, "+
		"or claims to be from the node itself")
	messages := []raft.Message{
		heartbeat("n2", 4),
		sentBy("n2", "t9 append prev=0@0 [1@9] commit=0"),
		sentBy("n2", "t4 appended 1"),
		sentBy("n2", "t4 rejected prev=0, hint 0@0"),
		sentBy("n2", "t4 acknowledges round 1"),
		voteReply("n2", 4, grant),
		sentBy("n2", "t4 snapshot 5@1, 10 bytes from 0, the last"),
	}
	addresses := []struct{ from, to string }{{"", "n1"}, {"n1", "n1"}, {"n2", "n3"}, {"n2", ""}}

	for _, role := range roles {
		n := newInRole(t, role, "")
		n.tick(1) // advance the election timer, so that the test can detect a reset
		for _, m := range messages {
			for _, a := range addresses {
				m.From = a.from
				m.To = a.to
				requireIgnored(must, n, m)
			}
		}
	}
}

func TestStep_IgnoresInvalidMessages(t *testing.T) {
	must := rule.New(t, "a node ignores a message with malformed entries, even if its term is newer")
	withEntries := func(entries ...[]raft.Entry) raft.Message {
		m := sentBy("n2", "t9 append prev=2@1 [] commit=0")
		m.AppendEntries.Entries = slices.Concat(entries...)
		return m
	}
	n := newFollower(t, 1, "1 1")

	for _, tt := range []struct {
		mistake string
		m       raft.Message
	}{
		{"gap before the entries", withEntries(entriesAfter(3, "4"))},
		{"gap between entries", withEntries(entriesAfter(2, "4"), entriesAfter(4, "4"))},
		{"duplicate entry", withEntries(entriesAfter(2, "4"), entriesAfter(2, "4"))},
		{"entry term below previous term", sentBy("n2", "t9 append prev=2@4 [3@3] commit=0")},
		{"decreasing entry terms", sentBy("n2", "t9 append prev=2@1 [3@4 4@3] commit=0")},
		{"entry term above message term", sentBy("n2", "t9 append prev=2@1 [3@4 4@10] commit=0")},
		{"previous term above message term", sentBy("n2", "t9 append prev=2@10 [] commit=0")},
	} {
		requireIgnored(must.Given("mistake", "%s", tt.mistake), n, tt.m)
	}

	requireAppend(must.Given("mistake", "none"), n, withEntries(entriesAfter(2, "4 6")), accepted)
}

func TestStep_LargestIndicesDoNotOverflow(t *testing.T) {
	must := rule.New(t, "an AppendEntries or its reply with the largest possible index neither changes a log "+
		"nor commits anything")
	const most uint64 = math.MaxUint64

	for _, m := range []raft.Message{
		sentBy("n2", "t4 append prev=%d@4 [0@4] commit=%d", most, most), // the entry's index wraps around to 0
		sentBy("n2", "t4 append prev=%d@0 [%d@0 0@0] commit=%d", most-1, most, most),
		sentBy("n2", "t4 append prev=%d@0 [] commit=%d", most, most),
	} {
		n := newFollower(t, 4, "1 1")
		must := givenAppend(must, n, m)

		requireAppend(must, n, m, rejected)
		requireEntries(must, "the log", logOf("1 1"), n.Entries(0))
		requireSaved(must, n)
		rule.Equal(must, "commitIndex", 0, n.Status().CommitIndex)
	}

	for _, m := range []raft.Message{
		sentBy("n2", "t4 appended %d", most),
		sentBy("n2", "t4 rejected prev=%d, hint %d@%d", most, most, most),
		sentBy("n2", "t4 rejected prev=3, hint %d@%d", most, most),
		sentBy("n2", "t4 rejected prev=3, hint %d@0", most),
		sentBy("n2", "t4 rejected prev=3, hint 0@%d", most),
	} {
		n := newInRole(t, raft.Leader, "1 1")
		before := n.Status()

		n.step(m)
		rule.Equal(must.Given("from n2", "%v", m), "the leader's Status", before, n.Status())
	}
}

func TestLeader_IgnoresSecondLeaderOfTerm(t *testing.T) {
	must := rule.New(t, "a term has one leader, so the leader ignores another node that claims to lead its term (§5.2)")
	n := newInRole(t, raft.Leader, "")

	requireIgnored(must, n, sentBy("n2", "t4 append prev=1@4 [2@4] commit=2"))
}

// FuzzStep sends arbitrary messages to a leader and a follower, which must not panic, hang or send messages forever.
// Their logs must stay valid and keep all applied entries that no snapshot covers.
func FuzzStep(f *testing.F) {
	for _, seed := range []string{
		`{"term":4,"append":{"prev_index":3,"prev_term":4,"entries":[{"index":4,"term":4,"command":"x"}],"commit":4}}`,
		`{"term":4,"append":{"prev_index":3,"prev_term":4,"commit":3}}
		 {"term":5,"append":{"prev_index":0,"entries":[{"index":1,"term":5}],"commit":9}}`,
		`{"term":4,"append":{"prev_index":MAX,"prev_term":4,"entries":[{"index":0,"term":4}],"commit":MAX}}`,
		`{"term":4,"append":{"prev_index":3,"prev_term":4,"entries":[{"index":9,"term":4}]}}
		 {"term":4,"append":{"prev_index":3,"prev_term":4,"entries":[{"index":4,"term":2}]}}`,
		`{"term":MAX,"append":{"prev_index":2,"prev_term":1,"entries":[{"index":3,"term":MAX}]}}`,
		`{"term":4,"appended":{"success":true,"index":3}}
		 {"term":4,"appended":{"success":true,"index":5}}
		 {"term":4,"appended":{"index":6,"hint_index":2,"hint_term":1}}`,
		`{"term":4,"appended":{"success":true,"index":MAX}}`,
		`{"term":4,"appended":{"index":3,"hint_index":MAX,"hint_term":MAX}}`,
		`{"term":4,"appended":{"index":4}} {"term":4,"appended":{"index":3}} {"term":4,"appended":{"success":true}}`,
		`{"term":5,"request_vote":{"last_index":MAX,"last_term":MAX}} {"term":5,"voted":{"granted":true}}`,
		`{"term":9,"request_vote":{"last_index":3,"last_term":4}} {"term":9,"append":{"prev_index":3,"prev_term":4}}`,
		`{"from":"n2","to":"n1","term":9,"append":{},"appended":{}} {"from":"n1","to":"n2"} {} null`,
		`{"term":4,"snapshot":{"last_index":9,"last_term":4,"offset":0,"data":"YWJj"}}
		 {"term":4,"snapshot":{"last_index":9,"last_term":4,"offset":3,"done":true}}`,
		// This snapshot ends one short of MAX, so that configAt is free to search forward from the index after it.
		`{"term":4,"snapshot":{"last_index":18446744073709551614,"last_term":4,"offset":0,"done":true}}
		 {"term":5,"snapshot":{"last_index":2,"last_term":1,"offset":-1}}`,
		`{"term":4,"snapshot":{"last_index":3,"last_term":3,"offset":9223372036854775807,"data":"YWJj"}}
		 {"term":4,"snapshot":{"last_index":3,"last_term":5}}`,
		`{"term":4,"installed":{"last_index":3,"offset":-1}}
		 {"term":4,"installed":{"last_index":3,"done":true}}
		 {"term":4,"installed":{"last_index":MAX,"done":true,"round":1}}`,
		`{"term":4,"timeout_now":{}} {"term":9,"timeout_now":{}}
		 {"term":9,"voted":{"granted":true,"pre_vote":true}} {"term":9,"request_vote":{"pre_vote":true}}`,
		`{"term":4,"append":{"prev_index":3,"prev_term":4,
		  "entries":[{"index":4,"term":4,"config":{"voters":null,"joint":true}}]}}
		 {"term":5,"append":{"prev_index":3,"prev_term":4,
		  "entries":[{"index":4,"term":5,"config":{"voters":[{"id":""},{"id":"n2"},{"id":"n2"}],"next":[]}}]}}`,
		`{"term":4,"snapshot":{"last_index":9,"last_term":4,"config":{},"offset":0,"done":true}}
		 {"term":4,"timeout_now":{}}`,
	} {
		f.Add([]byte(strings.ReplaceAll(seed, "MAX", fmt.Sprint(uint64(math.MaxUint64)))))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		busy := func(o *raft.Options) {
			o.MaxBatch = 1
			o.MaxInflight = 2
			o.HeartbeatTicks = 1
			o.ElectionTicks = electionTicks
			o.Explain = true
		}
		leader := newInRole(t, raft.Leader, "1 1", busy)
		leader.step(sentBy("n2", "t4 appended 3"))
		leader.step(sentBy("n3", "t4 appended 3"))
		leader.disk.snapshot = snapshotAt(2, 1)
		leader.takeSnapshot(leader.disk.snapshot, 0)
		for range 5 { // extend the log to cover the indexes that the seeds use
			leader.propose("a")
		}

		for _, n := range []*node{leader, newFollower(t, 4, "1 1 4", busy)} {
			stream := json.NewDecoder(bytes.NewReader(text))
			for m := (raft.Message{}); stream.Decode(&m) == nil; m = (raft.Message{}) {
				requireSurvives(t, n, m)
			}
		}
	})
}

// Our design: messages on the wire, and text for traces.

func TestMessage_JSON(t *testing.T) {
	must := rule.New(t, "each kind of message has a fixed JSON encoding and survives a round trip")
	withNoOp := sentBy("n2", "t4 append prev=3@1 [4@2 5@4] commit=3")
	withNoOp.AppendEntries.Entries[1].Command = nil
	withRound := heartbeat("n2", 4)
	withRound.AppendEntries.Round = math.MaxUint64
	probe := sentBy("n2", "t4 snapshot 5@2, 0 bytes from 4")
	probe.InstallSnapshot.Data = nil
	probe.InstallSnapshot.Round = math.MaxUint64
	config := joint("n1", "n2")
	config.Voters[0] = raft.Member{ID: "n1", Peer: "a", Client: "b"}
	withConfig := sentBy("n2", "t4 append prev=3@1 [] commit=3")
	withConfig.AppendEntries.Entries = []raft.Entry{configEntry(4, 2, config)}
	const three = `"config":{"voters":[{"id":"n1"},{"id":"n2"},{"id":"n3"}]}`

	for _, tt := range []struct {
		m    raft.Message
		want string
	}{
		{withNoOp, `"append":{"prev_index":3,"prev_term":1,` +
			`"entries":[{"index":4,"term":2,"command":"4@2"},{"index":5,"term":4}],"commit":3}`},
		{heartbeat("n2", 4), `"append":{"prev_index":0,"prev_term":0,"commit":0}`},
		{sentBy("n2", "t4 appended 5"), `"appended":{"success":true,"index":5}`},
		{sentBy("n2", "t4 rejected prev=5, hint 3@1"),
			`"appended":{"success":false,"index":5,"hint_index":3,"hint_term":1,` +
				`"round":18446744073709551615}`},
		{withRound, `"append":{"prev_index":0,"prev_term":0,"commit":0,"round":18446744073709551615}`},
		{sentBy("n2", "t4 acknowledges round %d", uint64(math.MaxUint64)),
			`"appended":{"success":true,"index":0,"round":18446744073709551615}`},
		{unforced(requestVote("n2", 4, "1 1 2")), `"request_vote":{"last_index":3,"last_term":2}`},
		{requestVote("n2", 4, "1 1 2"), `"request_vote":{"last_index":3,"last_term":2,"force":true}`},
		{requestPreVote("n2", 4, "1 1 2"), `"request_vote":{"last_index":3,"last_term":2,"pre_vote":true}`},
		{preVoteReply("n2", 4, grant), `"voted":{"granted":true,"pre_vote":true}`},
		{voteReply("n2", 4, grant), `"voted":{"granted":true}`},
		{voteReply("n2", 4, reject), `"voted":{"granted":false}`},
		{sentBy("n2", "t4 snapshot 5@2, 2 bytes from 8, the last"),
			`"snapshot":{"last_index":5,"last_term":2,` + three + `,"offset":8,"length":2,"data":"aWo=","done":true}`},
		{probe, `"snapshot":{"last_index":5,"last_term":2,` + three + `,"offset":4,"round":18446744073709551615}`},
		{chunkReply("n2", 4, raft.InstallSnapshotReply{LastIncludedIndex: 5, Offset: 8, Round: math.MaxUint64}),
			`"installed":{"last_index":5,"offset":8,"round":18446744073709551615}`},
		{chunkReply("n2", 4, raft.InstallSnapshotReply{LastIncludedIndex: 5, Done: true}),
			`"installed":{"last_index":5,"done":true}`},
		{timeoutNow("n2", 4), `"timeout_now":{}`},
		{withConfig, `"append":{"prev_index":3,"prev_term":1,"entries":[{"index":4,"term":2,"config":` +
			`{"voters":[{"id":"n1","peer":"a","client":"b"}],"next":[{"id":"n2"}],"joint":true}}],"commit":3}`},
	} {
		line, err := json.Marshal(tt.m)
		require.NoError(must, err)
		require.Equal(must, `{"from":"n2","to":"n1","term":4,`+tt.want+`}`, string(line))

		var decoded raft.Message
		require.NoError(must, json.Unmarshal(line, &decoded))
		require.Equal(must, tt.m, decoded)
	}
}

func TestMessage_String(t *testing.T) {
	must := rule.New(t, "a trace shows each message on one line, abbreviating lists of more than eight entries")

	for _, tt := range []struct {
		m    raft.Message
		want string
	}{
		{sentBy("n2", "t2 append prev=3@1 [4@2 5@2] commit=3"), "t2 append prev=3@1 [4@2 5@2] commit=3"},
		{sentBy("n2", "t2 append prev=3@1 [] commit=3"), "t2 append prev=3@1 [] commit=3"},
		{sentBy("n2", "t2 append prev=0@0 %v commit=0", logOf("1 1 1 1 1 1 1 1")),
			"t2 append prev=0@0 [1@1 2@1 3@1 4@1 5@1 6@1 7@1 8@1] commit=0"},
		{sentBy("n2", "t2 append prev=0@0 %v commit=0", logOf("1 1 1 1 1 1 1 1 2")),
			"t2 append prev=0@0 [1@1 ... 9@2] commit=0"},
		{sentBy("n2", "t2 appended 5"), "t2 appended 5"},
		{sentBy("n2", "t2 rejected prev=5, hint 3@1"), "t2 rejected prev=5, hint 3@1"},
		{unforced(requestVote("n2", 2, "1 1 1")), "t2 asks for a vote, log=3@1"},
		{requestVote("n2", 2, "1 1 1"), "t2 asks for a vote, log=3@1, forced"},
		{requestPreVote("n2", 2, "1 1 1"), "t2 asks whether it would get a vote, log=3@1"},
		{preVoteReply("n2", 2, grant), "t2 would vote for it"},
		{preVoteReply("n2", 2, reject), "t2 would not vote for it"},
		{timeoutNow("n2", 2), "t2 campaign now"},
		{voteReply("n2", 2, grant), "t2 votes for it"},
		{voteReply("n2", 2, reject), "t2 does not vote for it"},
		{sentBy("n2", "t2 snapshot 5@2, 4 bytes from 4"), "t2 snapshot 5@2, 4 bytes from 4"},
		{sentBy("n2", "t2 snapshot 5@2, 2 bytes from 8, the last"), "t2 snapshot 5@2, 2 bytes from 8, the last"},
		{chunkReply("n2", 2, raft.InstallSnapshotReply{LastIncludedIndex: 5, Offset: 8}),
			"t2 has 8 bytes of snapshot 5"},
		{chunkReply("n2", 2, raft.InstallSnapshotReply{LastIncludedIndex: 5, Offset: 10, Done: true}),
			"t2 has all that snapshot 5 stands for"},
		{raft.Message{Term: 2}, "t2 nothing"},
	} {
		rule.Equal(must, "the text", tt.want, tt.m.String())
	}
}

func TestMessage_OnlyRequestsHaveRound(t *testing.T) {
	must := rule.New(t, "Message.Round returns the round of an append or a snapshot chunk, and 0 for a reply")
	entries := heartbeat("n2", 4)
	entries.AppendEntries.Round = 7
	part := sentBy("n2", "t4 snapshot 5@2, 4 bytes from 0")
	part.InstallSnapshot.Round = 7

	for _, m := range []raft.Message{entries, part} {
		rule.Equal(must.Given("message", "%v", m), "Round", 7, m.Round())
	}
	for _, m := range []raft.Message{
		sentBy("n2", "t4 acknowledges round 7"),
		chunkReply("n2", 4, raft.InstallSnapshotReply{Round: 7}),
	} {
		rule.Equal(must.Given("message", "%v", m), "Round", 0, m.Round())
	}
}

func TestRole_String(t *testing.T) {
	must := rule.New(t, "a role is printed as its lowercase name, such as \"follower\"")

	rule.Equal(must, "the list of roles", "[follower candidate leader]", fmt.Sprint(roles))
	rule.Equal(must, "the fourth role", "precandidate", raft.PreCandidate.String())
}

func TestExplain_GivesEachReasonOnce(t *testing.T) {
	must := rule.New(t, "with Options.Explain, the next Ready lists the reasons for a node's decisions in order")
	n := newFollower(t, 3, "1", func(o *raft.Options) { o.Explain = true })

	n.Step(sentBy("n2", "t4 append prev=5@1 [] commit=0"))

	rule.Equal(must, "Ready.Because", []string{
		"§5.1: term 4 is newer than 3",
		"2. (§5.3) no entry 5@1; the logs can match up to 1@1",
	}, n.ready().Because)
	rule.Equal(must, "in the Ready after that, Because", nil, n.ready().Because)
}

func TestExplain_TurnsReasonsOnAndOff(t *testing.T) {
	must := rule.New(t, "explanations can be toggled at run time, and a Ready that only holds reasons counts as empty")
	n := newFollower(t, 1, "")
	n.handleReady() // consume the first Ready, which reports the configuration

	for _, on := range []bool{true, false} {
		n.Explain(on)
		n.Step(raft.Message{}) // ignoring this message produces one reason
		rd, ok := n.Ready()
		rule.Equal(must.Given("Explain", "%t", on), "whether Ready has one reason", on, len(rd.Because) == 1)
		rule.Equal(must, "Ready's result ok", false, ok)
	}
}

func TestExplain_FormatsNothingWhenOff(t *testing.T) {
	must := rule.New(t, "without Options.Explain, a node skips the work of formatting the reasons for its decisions")
	n := newFollower(t, 1000, "900")
	m := sentBy("n2", "t1000 append prev=3000@900 [] commit=0")

	allocations := testing.AllocsPerRun(100, func() { n.Step(m) })

	// The reply takes one allocation. Three arguments to Raft.because take one each, since Go allocates when it stores
	// an integer above 255 in an interface.
	const most = 1 + 3
	require.LessOrEqual(must, int(allocations), most, "the allocations of one rejection")
	rule.Equal(must, "Ready.Because", nil, n.ready().Because)
}

// requireNoCommands checks that a node refuses a command.
func requireNoCommands(must rule.T, n *node) {
	must.Helper()
	before := n.Status()
	if _, _, err := n.Propose(command("a")); !errors.Is(err, raft.ErrNotLeader) {
		must.Fatalf("Propose returned the error %v; on a %v it must return ErrNotLeader", err, before.Role)
	}

	n.handleReady()
	rule.Equal(must, "after Propose, Status", before, n.Status())
}

// requireSurvives delivers a message twice, first unchanged and then readdressed as if from a peer, and checks that the
// node's state stays valid.
func requireSurvives(t *testing.T, n *node, m raft.Message) {
	const mostMessages = 2 + 2*2 // two replies, and MaxInflight requests to each peer
	before := n.Status()

	n.Step(m)
	m.From = "n3"
	m.To = "n1"
	n.Step(m)
	n.onReady = func(rd raft.Ready) { require.LessOrEqual(t, len(rd.Appends)+len(rd.Messages), mostMessages) }
	n.tick(1)

	after := n.Status()
	require.GreaterOrEqual(t, after.Term, before.Term)
	require.GreaterOrEqual(t, after.CommitIndex, before.CommitIndex)
	require.GreaterOrEqual(t, after.LastIndex, after.CommitIndex)
	require.Equal(t, after.CommitIndex, after.AppliedIndex)
	require.NotPanics(t, func() { raft.New(n.options, n.disk.hard, n.disk.snapshot, n.Log()) }, "the log must be valid")

	compacted := n.Inspect().Compacted
	applied := slices.DeleteFunc(slices.Clone(n.applied), func(e raft.Entry) bool { return e.Index <= compacted })
	rule.Equal(t, "what has been applied", n.Entries(0)[:after.AppliedIndex-compacted], applied)
}
