package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage7-membership/raft"
)

// Which configuration a node uses (§6).

func TestConfiguration_UsedBeforeCommit(t *testing.T) {
	must := rule.New(t, "a node uses the latest configuration in its log, even before it's committed (§6)")
	want := joint("n1 n2 n3", "n1 n4")
	n := newMember(t, nil)
	n.handleReady()
	var reported []raft.Configuration
	n.onReady = func(rd raft.Ready) {
		if rd.Config != nil {
			reported = append(reported, *rd.Config)
		}
	}

	m := sentBy("n2", "t1 append prev=0@0 [] commit=1")
	m.AppendEntries.Entries = configLog(voters("n1 n2"), want)
	n.step(m)
	n.requireConfig(must, want)
	_, committed := n.Configuration()
	require.False(must, committed, "n1 reports entry 2 as committed, but only entry 1 is")

	n.step(sentBy("n2", "t1 append prev=2@1 [] commit=2"))
	_, committed = n.Configuration()
	require.True(must, committed, "n1 doesn't know that entry 2 is committed")
	rule.Equal(must, "what Ready.Config has reported", []raft.Configuration{want}, reported)
}

func TestConfiguration_RevertsWhenTruncated(t *testing.T) {
	must := rule.New(t, "when a configuration entry is overwritten, the node reverts to the previous one (D§4.1)").
		Given("snapshot", "up to 2@1, with the voters n1 n2 n3")
	n := newNode(t, "n1", 3, disk{snapshot: snapshotAt(2, 1), log: entriesAfter(2, "1")})

	for _, step := range []struct {
		m       raft.Message
		configs map[int]raft.Configuration // configurations that replace some of the message's entries, by position
		want    raft.Configuration
	}{
		{
			sentBy("n2", "t4 append prev=3@1 [4@4 5@4 6@4] commit=0"),
			map[int]raft.Configuration{0: voters("n1 n2"), 2: joint("n1 n2", "n1 n9")},
			joint("n1 n2", "n1 n9"),
		},
		{sentBy("n2", "t5 append prev=5@4 [6@5] commit=0"), nil, voters("n1 n2")},
		{sentBy("n2", "t6 append prev=3@1 [4@6 5@6 6@6] commit=0"), nil, voters("n1 n2 n3")},
		{sentBy("n2", "t7 append prev=5@6 [6@7 7@7] commit=0"), map[int]raft.Configuration{1: voters("n1")},
			voters("n1")},
		{sentBy("n2", "t8 append prev=6@7 [7@8] commit=0"), nil, voters("n1 n2 n3")},
	} {
		entries := step.m.AppendEntries.Entries
		for i, c := range step.configs {
			entries[i] = configEntry(entries[i].Index, entries[i].Term, c)
		}
		must := givenAppend(must, n, step.m)

		n.Step(step.m)
		n.requireConfig(must, step.want)
		rd, _ := n.Ready()
		rule.Equal(must, "Ready.Config", &step.want, rd.Config)
	}
}

func TestConfiguration_StaysWhenLaterEntriesAreTruncated(t *testing.T) {
	must := rule.New(t, "overwriting the entries that follow a configuration leaves it in effect, and Ready doesn't "+
		"report it again")
	n := newMember(t, append(configLog(voters("n1 n2")), entriesAfter(1, "1")...))
	n.handleReady()

	n.Step(sentBy("n2", "t2 append prev=1@1 [2@2] commit=0"))

	n.requireConfig(must, voters("n1 n2"))
	rule.Equal(must, "Ready.Config", nil, n.ready().Config)
}

func TestConfiguration_SurvivesRestart(t *testing.T) {
	must := rule.New(t, "a node starts with the latest configuration on its disk, committed or not (§6)")
	noOp := func(index raft.Index) raft.Entry { return raft.Entry{Index: index, Term: 1} }
	old := configEntry(2, 1, voters("n1 n2"))
	latest := configEntry(5, 1, joint("n1 n2", "n2 n3"))
	s := snapshotAt(3, 1)
	s.Config = *old.Config

	for _, tt := range []struct {
		where string
		disk  disk
		want  raft.Configuration
	}{
		{"in the first entry", disk{log: configLog(voters("n1"))}, voters("n1")},
		{"in entry 2", disk{log: []raft.Entry{noOp(1), old, noOp(3)}}, *old.Config},
		{"in entry 5", disk{log: []raft.Entry{noOp(1), old, noOp(3), noOp(4), latest, noOp(6)}}, *latest.Config},
		{"in the snapshot", disk{snapshot: s, log: []raft.Entry{noOp(3), noOp(4)}}, s.Config},
		{"after the snapshot", disk{snapshot: s, log: []raft.Entry{noOp(3), noOp(4), latest}}, *latest.Config},
		{"in entry 2 and the snapshot", disk{snapshot: s, log: []raft.Entry{noOp(1), old, noOp(3)}}, s.Config},
		{"none", disk{}, raft.Configuration{}},
	} {
		must := must.Given("snapshot", "up to index %d", tt.disk.snapshot.LastIncludedIndex).
			Given("log", "%v", tt.disk.log).
			Given("latest configuration", "%s", tt.where)

		n := newNode(t, "n1", 0, tt.disk)
		n.requireConfig(must, tt.want)
		rd, _ := n.Ready()
		rule.Equal(must, "the first Ready.Config", &tt.want, rd.Config)
	}
}

func TestVote_ForUnknownMember(t *testing.T) {
	must := rule.New(t,
		"a voter judges a candidate by its log, even if the candidate isn't in the voter's configuration (D§4.1)").
		Given("voter", "1")
	n := newFollower(t, 4, "1")

	requireVote(must.Given("n9", "1"), n, unforced(requestVote("n9", 5, "1")), grant)
	requireVote(must.Given("n9", "(empty)"), n, unforced(requestVote("n9", 6, "")), reject)
}

func TestElectionTimer_ResetByUnknownLeader(t *testing.T) {
	must := rule.New(t, "a node follows a leader even if that leader isn't in its configuration yet (D§4.1)").
		Given("n1", "follower in term 4, has waited 20 of 30 ticks").
		Given("from n9", "a heartbeat of term 4")
	n := newFollower(t, 4, "", timed)
	n.tick(20)

	n.step(heartbeat("n9", 4))
	n.requireLeader(must, "n9")
	requireTimerAt(must, n, 0)
}

// A snapshot includes a configuration (§7).

func TestSnapshotMetadata_HasConfigurationOfItsIndex(t *testing.T) {
	must := rule.New(t, "a snapshot records the configuration as of its last entry, not a later one (§7)").
		Given("log", "the voters are n1 n2 n3 at first, n1 n2 from entry 2 on, and n1 from entry 4 on")
	log := logOf("1 1 1 1")
	log[1] = configEntry(2, 1, voters("n1 n2"))
	log[3] = configEntry(4, 1, voters("n1"))
	n := newNode(t, "n1", 3, disk{log: log})

	for applied, want := range []string{"n1 n2 n3", "n1 n2 n3", "n1 n2", "n1 n2", "n1"} {
		must := must.Given("applied", "up to %d", applied)
		n.step(sentBy("n2", "t1 append prev=4@1 [] commit=%d", raft.Index(applied)))
		rule.Equal(must, "the snapshot's configuration", voters(want), n.SnapshotMetadata().Config)

		if applied == 3 {
			n.takeSnapshot(n.SnapshotMetadata(), 0)
			rule.Equal(must, "once its entry is gone, the configuration", voters(want), n.SnapshotMetadata().Config)
			n.requireConfig(must, voters("n1"))
		}
	}
}

func TestConfiguration_OfSnapshotHasItsIndex(t *testing.T) {
	must := rule.New(t,
		"if the log contains no configuration, the snapshot's configuration applies as of the snapshot's last index "+
			"(§7)").
		Given("snapshot", "up to index 3").
		Given("log", "still has the entries 2 to 4, none with a configuration")

	n := newNode(t, "n1", 3, disk{snapshot: snapshotAt(3, 1), log: logOf("1 1 1 1")})
	rule.Equal(must, "the configuration's index", 3, n.Inspect().ConfigIndex)
}

func TestInstallSnapshot_BringsConfiguration(t *testing.T) {
	must := rule.New(t, "a node that installs a snapshot adopts the snapshot's configuration (§7)").
		Given("n1", "has a snapshot with the voters n1 n2, and adds n4, which is empty")
	leader := newLeaderInChange(t, "n1 n2", "n1 n2 n4")
	n := newNode(t, "n4", 0, disk{})
	n.handleReady()

	for _, m := range leader.step(sentBy("n4", "t2 rejected prev=2, hint 0@0")) {
		n.Step(m)
	}

	rd, _ := n.Ready()
	rule.Equal(must, "Ready.Snapshot", &leader.disk.snapshot, rd.Snapshot)
	rule.Equal(must, "Ready.Config", new(voters("n1 n2")), rd.Config)
	n.requireConfig(must, voters("n1 n2"))
}

// Our design: how a configuration is listed, printed and measured.

func TestConfiguration_Members(t *testing.T) {
	must := rule.New(t, "Members lists each member once, sorted by ID, and prefers the addresses in Next")

	for _, tt := range []struct {
		c    raft.Configuration
		want string
	}{
		{raft.Configuration{}, ""},
		{voters("n1 n2"), "n1 n2"},
		{learners("n2", "n3 n1"), "n1 n2 n3"},
		{joint("n1 n2", "n2 n3"), "n1 n2 n3"},
	} {
		rule.Equal(must.Given("configuration", "%v", &tt.c), "Members", group(tt.want), tt.c.Members())
	}

	moving := raft.Configuration{
		Voters: []raft.Member{{ID: "n1", Peer: "old"}},
		Next:   []raft.Member{{ID: "n1", Peer: "new"}},
	}
	rule.Equal(must, "Members", moving.Next, moving.Members())
}

func TestConfiguration_String(t *testing.T) {
	must := rule.New(t, "a configuration is printed the same way in a node's log messages and in a trace")

	for want, c := range map[string]raft.Configuration{
		"members none":                                {},
		"members n1 n2":                               voters("n1 n2"),
		"members n1, learners n2":                     learners("n1", "n1 n2"),
		"members n1 n2, leaving n2":                   learners("n1 n2", "n1"),
		"members n2, learners n3 n1, leaving n2":      learners("n2", "n3 n1"),
		"joint: old members n1 n2, new members n2 n3": joint("n1 n2", "n2 n3"),
	} {
		traced := trace.Config{Voters: raft.IDs(c.Voters), Next: raft.IDs(c.Next), Joint: c.Joint}
		rule.Equal(must, "the log's text", want, c.String())
		rule.Equal(must, "the trace's text", want, traced.String())
	}
}

func TestLog_ConfigurationsCountTowardsLimit(t *testing.T) {
	must := rule.New(t, "configurations count towards the size limits for batches and for the retained log")
	c := raft.Configuration{Voters: []raft.Member{{ID: "n1", Peer: "a:1", Client: "b:1"}}, Next: group("n2")}
	const size = len("n1a:1b:1") + len("n2") + 2*64 // 64 bytes per member for field names and punctuation

	for missing, fit := range []int{2, 1} {
		must := must.Given("limits", "%d bytes less than two entries take", missing)
		n := newNode(t, "n1", 0, disk{log: configLog(c, c, c)}, maxBatch(2*(entryOverhead+size)-missing))

		n.Step(sentBy("n2", "t1 append prev=3@1 [] commit=3"))
		rd, _ := n.Ready()
		rule.Equal(must, "the number of entries in Ready.Committed", fit, len(rd.Committed))

		n.handleReady()
		n.takeSnapshot(n.SnapshotMetadata(), 2*size-missing)
		rule.Equal(must, "the number of entries that are kept", fit, len(n.Entries(0)))
	}
}
