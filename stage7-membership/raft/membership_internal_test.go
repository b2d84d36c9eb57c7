package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
)

// In these tests, configurations and groups of nodes are strings such as "n1 n2 n3".

func votersOnly(now string) Configuration { return voters(strings.Fields(now)...) }

// learners returns a configuration in which the new ones of next are still learners.
func learners(now, next string) Configuration {
	return Configuration{Voters: members(strings.Fields(now)...), Next: members(strings.Fields(next)...)}
}

func joint(now, next string) Configuration {
	c := learners(now, next)
	c.Joint = true
	return c
}

func configEntry(index Index, term Term, c Configuration) Entry {
	return Entry{Index: index, Term: term, Config: &c}
}

// newLeaderWithConfig returns n1, the leader of term 1. This configuration is in its log as 2@1, but isn't committed.
func newLeaderWithConfig(t *testing.T, c Configuration) *Raft {
	t.Helper()
	o := options("n1", 0)
	o.nodes = IDs(c.Voters)
	r := newSyncedLeader(o)
	r.appendConfig(c)
	r.Ready()
	return r
}

// A leaderState says what a leader is waiting for.
type leaderState int

const (
	allCommitted      leaderState = iota
	configUncommitted             // but an entry of its term is committed
	termUncommitted               // but the configuration is committed
	transferring                  // to n2
)

// newLeaderInState returns n1, the leader of term 2. It never calls Ready, so it takes no step of a change.
func newLeaderInState(c Configuration, state leaderState) *Raft {
	r := newNode(options("n1", 3), HardState{Term: 2}, []Entry{configEntry(1, 1, c)})
	r.becomeLeader()
	r.commitIndex = 2

	switch state {
	case configUncommitted:
		r.appendConfig(c)
	case termUncommitted:
		r.commitIndex = 1
	case transferring:
		r.transferee = "n2"
	}
	return r
}

// configFields formats a configuration like its literal.
func configFields(c Configuration) string {
	text := "Voters: " + ids(c.Voters)
	if c.Next != nil {
		text += ", Next: " + ids(c.Next)
	}
	if c.Joint {
		text += ", Joint: true"
	}
	return "{" + text + "}"
}

// changeRule returns a rule whose situation is all that a membership change depends on.
func changeRule(t testing.TB, text string, r *Raft) rule.T {
	must := rule.New(t, text).
		Given(r.options.ID, "%v in term %d", r.role, r.currentTerm).
		Given("log", "%s, committed up to index %d", terms(r.Entries(0)), r.commitIndex).
		Given("configuration", "%s at index %d", configFields(r.config.Configuration), r.config.index)
	if r.transferee != None {
		must = must.Given("transferee", "%s", r.transferee)
	}
	return must
}

// requireConfigAppended requires that the log has only want after index last, and that the node uses it.
// If want is nil, the log must end there.
func requireConfigAppended(t testing.TB, r *Raft, last Index, want *Configuration) {
	t.Helper()
	var appended []string
	for _, e := range r.Entries(last) {
		require.NotNil(t, e.Config, "the node appended entry %v; it may only append configurations", e)
		appended = append(appended, configFields(*e.Config))
	}

	got := cmp.Or(strings.Join(appended, " and "), "nothing")
	if want == nil {
		require.True(t, appended == nil, "the node appended %s; it must append nothing", got)
		return
	}
	require.True(t, got == configFields(*want), "the node appended %s\nit must append    %s", got, configFields(*want))
	require.True(t, r.config.index > last, "the node doesn't use the new configuration; it must call appendConfig")
}

// requireChange calls ChangeMembers, and requires this error and this new entry. Both may be nil.
func requireChange(must rule.T, r *Raft, next []Member, wantErr error, want *Configuration) {
	must.Helper()
	must = must.Given("next", "%s", cmp.Or(ids(next), "(empty)"))
	last := r.log.lastIndex()

	err := r.ChangeMembers(next)
	require.True(must, err == wantErr, "ChangeMembers returned: %v\nit must return:         %v", err, wantErr)
	requireConfigAppended(must, r, last, want)
}

// ackFrom delivers replies of these nodes to the latest round: their logs match up to index.
func ackFrom(r *Raft, index Index, ids string) {
	for _, id := range strings.Fields(ids) {
		r.Step(appendReply(id, r.currentTerm, AppendEntriesReply{Success: true, Index: index, Round: r.round}))
	}
	drain(r)
}

// configsIn returns the configurations in a log.
func configsIn(log []Entry) (all []string) {
	for _, e := range log {
		if e.Config != nil {
			all = append(all, e.Config.String())
		}
	}
	return all
}

func TestConfiguration_Members(t *testing.T) {
	for _, tt := range []struct {
		c    Configuration
		text string
		ids  []string
	}{
		{Configuration{}, "members none", nil},
		{votersOnly("n1 n2"), "members n1 n2", []string{"n1", "n2"}},
		{learners("n2", "n3 n1"), "members n2, learners n3 n1, leaving n2", []string{"n1", "n2", "n3"}},
		{joint("n1 n2", "n2 n3"), "joint: old members n1 n2, new members n2 n3", []string{"n1", "n2", "n3"}},
	} {
		require.Equal(t, tt.text, tt.c.String())
		traced := trace.Config{Voters: IDs(tt.c.Voters), Next: IDs(tt.c.Next), Joint: tt.c.Joint}
		require.Equal(t, tt.text, traced.String(), "log and trace use the same words")
		require.Equal(t, tt.ids, IDs(tt.c.Members()))
	}
	c := Configuration{Voters: []Member{{ID: "n1", Peer: "old"}}, Next: []Member{{ID: "n1", Peer: "new"}}}
	require.Equal(t, c.Next, c.Members())
}

func TestMajority_JointNeedsBoth(t *testing.T) {
	const (
		plain    = "a quorum is more than half of the voters (§5.2)"
		learning = "before joint consensus, the old voters decide alone (§6)"
		both     = "joint consensus needs a majority of Voters, and separately a majority of Next (§6)"
	)
	for _, tt := range []struct {
		rule string
		c    Configuration
		acks string
		want bool
	}{
		{plain, votersOnly("n1 n2 n3"), "n1 n2", true},
		{plain, votersOnly("n1 n2 n3"), "n1 n4 n5", false},
		{plain, votersOnly("n1 n2 n3 n4"), "n1 n2", false},
		{plain, Configuration{}, "n1 n2 n3", false},
		{learning, learners("n1 n2 n3", "n1 n2 n3 n4 n5"), "n1 n2", true},
		{learning, learners("n1 n2 n3", "n1 n2 n3 n4 n5"), "n1 n4 n5", false},
		{both, joint("n1 n2 n3", "n3 n4 n5"), "n1 n2", false},
		{both, joint("n1 n2 n3", "n3 n4 n5"), "n4 n5", false},
		{both, joint("n1 n2 n3", "n3 n4 n5"), "n2 n3 n4", true},
		{both, joint("n1 n2 n3", "n3 n4 n5"), "n1 n2 n4 n5", true},
		{both, joint("n1 n2 n3", "n1 n2 n3 n4 n5"), "n1 n2", false},
		{both, joint("n1 n2 n3", "n1 n2 n3 n4 n5"), "n3 n4 n5", false},
		{both, joint("n1", "n2"), "n1", false},
		{both, joint("n1", ""), "n1", false},
	} {
		must := rule.New(t, tt.rule).
			Given("configuration", "%s", configFields(tt.c)).
			Given("these agree", "%s", tt.acks)
		agrees := func(id string) bool { return slices.Contains(strings.Fields(tt.acks), id) }
		rule.Equal(must, "hasQuorum", tt.want, newConfig(tt.c, 1).hasQuorum(agrees))
	}
}

func TestBootstrap_LogHasSortedVoters(t *testing.T) {
	hard, log := Bootstrap(members("n1"))
	require.Equal(t, HardState{Term: 1}, hard)
	require.Equal(t, []Entry{configEntry(1, 1, votersOnly("n1"))}, log)
	_, one := Bootstrap(members("n1", "n2", "n10"))
	_, other := Bootstrap(members("n2", "n10", "n1"))
	require.Equal(t, one, other)
	require.Equal(t, "members n1 n10 n2", one[0].Config.String())

	r := New(options("n1", 0).Options, hard, Snapshot{}, log)
	require.Equal(t, &Configuration{Voters: members("n1")}, ready(r).Config)
	tick(r, 31)
	drain(r)
	require.Equal(t, Leader, r.role)
	require.EqualValues(t, 2, r.commitIndex)
}

// Changes.

func TestChange_BeginsWithOldVoters(t *testing.T) {
	for _, next := range []string{"n1 n2 n3 n4", "n1 n2 n4", "n1 n2"} {
		r := newLeaderInState(votersOnly("n1 n2 n3"), allCommitted)
		must := changeRule(t, "a change's first entry names the next voters, but the old ones still decide (§6)", r)
		want := learners("n1 n2 n3", next)
		requireChange(must, r, want.Next, nil, &want)
	}
}

func TestChange_AddressesInOneStep(t *testing.T) {
	r := newLeaderInState(votersOnly("n1 n2 n3"), allCommitted)
	next := []Member{{ID: "n1", Peer: "new"}, {ID: "n2"}, {ID: "n3"}}
	must := changeRule(t, "a new address changes no majority, so it takes one step", r).Given("new address", "of n1")

	requireChange(must, r, next, nil, &Configuration{Voters: next})
	rule.Equal(must, "the address of n1", "new", r.config.Voters[0].Peer)
}

func TestChange_RepeatedCallHasNoEffect(t *testing.T) {
	for _, c := range []Configuration{votersOnly("n1 n2"), learners("n1 n2 n3", "n1 n2"), joint("n1 n2 n3", "n1 n2")} {
		for _, state := range []leaderState{allCommitted, configUncommitted, termUncommitted, transferring} {
			r := newLeaderInState(c, state)
			must := changeRule(t, "a change that's in progress or done can always be repeated, without effect", r)
			requireChange(must, r, members("n1", "n2"), nil, nil)
		}
	}
}

func TestChange_Errors(t *testing.T) {
	rules := map[error]string{
		ErrNotLeader:    "only the leader changes the members (§6)",
		ErrNoVoters:     "a cluster without voters could never decide anything again",
		ErrNotReady:     "a leader commits an entry of its own term before it starts a change (D§4.1, erratum)",
		ErrChanging:     "a change waits until the previous one has ended and is committed (D§4.1)",
		ErrTransferring: "a leader appends nothing during a leadership transfer (D§3.10)",
	}
	three := votersOnly("n1 n2 n3")
	learning := learners("n1 n2 n3", "n1 n2 n4")
	both := joint("n1 n2 n3", "n1 n2 n4")

	for _, tt := range []struct {
		name string
		r    *Raft
		next string
		want error
	}{
		{"follower", newFollower(1), "n1 n2 n3 n4", ErrNotLeader},
		{"follower with these voters", newFollower(1), "n1 n2 n3", ErrNotLeader},
		{"no voters", newLeaderInState(three, allCommitted), "", ErrNoVoters},
		{"no commit in term", newLeaderInState(three, termUncommitted), "n1 n2 n3 n4", ErrNotReady},
		{"learners", newLeaderInState(learning, allCommitted), "n1 n2 n3 n4", ErrChanging},
		{"joint", newLeaderInState(both, allCommitted), "n1 n2 n3 n4", ErrChanging},
		{"uncommitted", newLeaderInState(three, configUncommitted), "n1 n2 n3 n4", ErrChanging},
		{"cancel joint", newLeaderInState(both, allCommitted), "n1 n2 n3", ErrChanging},
		{"cancel uncommitted", newLeaderInState(learning, configUncommitted), "n1 n2 n3", ErrChanging},
		{"transfer", newLeaderInState(three, transferring), "n1 n2 n3 n4", ErrTransferring},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := changeRule(t, rules[tt.want], tt.r)
			before, _ := tt.r.Configuration()

			requireChange(must, tt.r, members(strings.Fields(tt.next)...), tt.want, nil)
			rule.Equal(must, "the configuration after the error", before, tt.r.config.Configuration)
		})
	}
}

func TestChange_ReturnsFirstErrorThatApplies(t *testing.T) {
	const text = "of several errors, the first in the doc comment's list applies"
	r := newLeaderInState(joint("n1 n2 n3", "n1 n2 n4"), allCommitted)
	next := members("n1", "n2")

	r.transferee = "n2"
	requireChange(changeRule(t, text, r), r, next, ErrTransferring, nil)
	r.commitIndex = 1
	requireChange(changeRule(t, text, r), r, next, ErrNotReady, nil)
	r.transferee = None
	requireChange(changeRule(t, text, r), r, next, ErrNotReady, nil)
	requireChange(changeRule(t, text, r), r, []Member{}, ErrNoVoters, nil)
	r.becomeFollower(2, None)
	requireChange(changeRule(t, text, r), r, nil, ErrNotLeader, nil)
}

func TestChange_OtherAddressIsNoRepetition(t *testing.T) {
	r := newLeaderInState(learners("n1 n2 n3", "n1 n4"), allCommitted)
	must := changeRule(t, "a change repeats the one in progress only if the addresses are equal too", r).
		Given("new address", "of n4")

	requireChange(must, r, []Member{{ID: "n1"}, {ID: "n4", Peer: "new"}}, ErrChanging, nil)
}

// changeSteps are what n1 does with a committed configuration.
var changeSteps = []struct {
	rule    string
	c       Configuration
	appends *Configuration
	role    Role
}{
	{
		"without a change, there's no step to take",
		votersOnly("n1 n2 n3"), nil, Leader,
	},
	{
		"the new configuration follows the joint one (§6)",
		joint("n1 n2 n3", "n1 n2"), new(votersOnly("n1 n2")), Leader,
	},
	{
		"promoteLearners starts joint consensus if no learner has to catch up (§6)",
		learners("n1 n2 n3", "n1 n2"), new(joint("n1 n2 n3", "n1 n2")), Leader,
	},
	{
		"the change waits until promoteLearners has seen the new member catch up (D§4.2.1)",
		learners("n1 n2 n3", "n1 n2 n3 n4"), nil, Leader,
	},
	{
		"a leader that has just appended its removal leads until that entry is committed (§6)",
		joint("n1 n2 n3", "n2 n3"), new(votersOnly("n2 n3")), Leader,
	},
	{
		"a removed leader steps down once the new configuration is committed (§6)",
		votersOnly("n2 n3"), nil, Follower,
	},
}

// requireStep calls advanceChange, and requires this new entry, which may be nil, and this role.
// All of Voters have the leader's log and reply.
func requireStep(t testing.TB, r *Raft, want *Configuration, role Role) {
	t.Helper()
	last := r.log.lastIndex()
	for _, m := range r.config.Voters {
		r.progress[m.ID] = &progress{matchIndex: last, ackedRound: 1}
	}

	r.advanceChange()
	requireConfigAppended(t, r, last, want)
	rule.Equal(t, "the role of n1", role, r.role)
	if role == Follower {
		require.True(t, len(r.messages) > 0, "n1 told no member to start an election; it must call leaveCluster")
	}
}

func TestChange_LeaderTakesNextStep(t *testing.T) {
	for _, step := range changeSteps {
		r := newLeaderInState(step.c, allCommitted)
		requireStep(changeRule(t, step.rule, r), r, step.appends, step.role)
	}
}

func TestChange_LeaderWaitsBeforeEachStep(t *testing.T) {
	for _, tt := range []struct {
		rule  string
		state leaderState
	}{
		{"the next step waits until the current configuration is committed (§6)", configUncommitted},
		{"a new leader commits an entry of its own term before it takes a step (D§4.1, erratum)", termUncommitted},
		{"during a leadership transfer, the next step is left to the next leader (D§3.10)", transferring},
	} {
		for _, step := range changeSteps {
			r := newLeaderInState(step.c, tt.state)
			requireStep(changeRule(t, tt.rule, r), r, nil, Leader)
		}
	}
}

func TestChange_StepsWaitForCommit(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	require.NoError(t, r.ChangeMembers(members("n1", "n2", "n4")))
	drain(r)
	for _, step := range []struct {
		index Index
		ack   string
		want  string
		last  Index
	}{
		{2, "n4", "members n1 n2 n3, learners n4, leaving n3", 2}, // a learner doesn't count
		{2, "n3", "joint: old members n1 n2 n3, new members n1 n2 n4", 3},
		{3, "n3", "joint: old members n1 n2 n3, new members n1 n2 n4", 3}, // no majority of the new voters
		{3, "n4", "members n1 n2 n4", 4},
	} {
		ackFrom(r, step.index, step.ack)
		require.Equal(t, step.want, r.config.String())
		require.Equal(t, step.last, r.Status().LastIndex)
	}
	for _, id := range []string{"n3", "n4"} { // n3 doesn't count any more
		ackFrom(r, 4, id)
		_, committed := r.Configuration()
		require.Equal(t, id == "n4", committed)
	}
	tick(r, 20)
	require.EqualValues(t, 4, r.Status().LastIndex)
}

func TestChange_NextLeaderContinues(t *testing.T) {
	for _, tt := range []struct {
		begun Configuration
		want  []string
	}{
		{learners("n1 n2 n3", "n1 n2"), []string{
			"members n1 n2 n3, leaving n3", "joint: old members n1 n2 n3, new members n1 n2", "members n1 n2",
		}},
		{joint("n1 n2 n3", "n1 n2"), []string{"joint: old members n1 n2 n3, new members n1 n2", "members n1 n2"}},
		{votersOnly("n1 n2"), []string{"members n1 n2"}},
	} {
		r := newLeader(options("n1", 3), append(entries(1, 1), configEntry(2, 1, tt.begun))...)
		ackFrom(r, 2, "n2")
		require.Equal(t, tt.want[:1], configsIn(r.Entries(0)), "no entry of this term is committed")
		for range 5 {
			ackFrom(r, r.Status().LastIndex, "n2")
		}
		require.Equal(t, tt.want, configsIn(r.Entries(0)))
		_, committed := r.Configuration()
		require.True(t, committed)
	}
}

// Which configuration a node uses.

func TestConfiguration_LatestUpToIndex(t *testing.T) {
	const (
		latest    = "a node uses the latest configuration in its log, committed or not (§6)"
		truncated = "without the entries after an index, the configuration before them applies (D§4.1)"
		compacted = "if no entry up to the index has a configuration, that of the snapshot applies (§7)"
	)
	s := snapshotAt(2, 1)
	first := learners("n1 n2 n3", "n1 n2")
	second := joint("n1 n2 n3", "n1 n2")
	log := []Entry{noop(3, 1), configEntry(4, 1, first), noop(5, 1), configEntry(6, 1, second), noop(7, 1)}
	r := restore(options("n2", 3), HardState{Term: 1}, s, log)

	for _, tt := range []struct {
		rule  string
		index Index
		want  config
	}{
		{latest, 7, newConfig(second, 6)},
		{latest, 6, newConfig(second, 6)},
		{truncated, 5, newConfig(first, 4)},
		{truncated, 4, newConfig(first, 4)},
		{compacted, 3, newConfig(s.Config, 2)},
		{compacted, 2, newConfig(s.Config, 2)},
	} {
		must := rule.New(t, tt.rule).
			Given("snapshot", "%s, up to index 2", configFields(s.Config)).
			Given("log", "entries 3 to 7, none of them committed").
			Given("entry 4", "%s", configFields(first)).
			Given("entry 6", "%s", configFields(second))
		call := fmt.Sprintf("configAt(%d)", tt.index)

		got := r.configAt(tt.index)
		rule.Equal(must, call, configFields(tt.want.Configuration), configFields(got.Configuration))
		rule.Equal(must, call+".index, where the configuration was found,", tt.want.index, got.index)
		rule.Equal(must, call+".nodes, which newConfig fills in,", tt.want.nodes, got.nodes)
	}
}

func TestConfiguration_OfSnapshotHasItsIndex(t *testing.T) {
	must := rule.New(t, "if no entry has a configuration, that of the snapshot applies, at its last index (§7)").
		Given("snapshot", "up to index 3").
		Given("log", "still has the entries 2 to 4, none with a configuration")
	r := restore(options("n2", 3), HardState{Term: 1}, snapshotAt(3, 1), entries(1, 1, 1, 1, 1))
	r.log = newLog(noop(1, 1), entries(2, 1, 1, 1))
	r.config = config{}

	rule.Equal(must, "configAt(4).index", 3, r.configAt(4).index)
}

// §6
func TestConfiguration_UsedBeforeCommit(t *testing.T) {
	r := newFollower(1, entries(1, 1)...)
	want := joint("n1 n2 n3", "n2 n4")
	log := []Entry{configEntry(2, 1, votersOnly("n1 n2")), configEntry(3, 1, want)}
	r.Step(appendTo("n2", 1, appendEntries(1, 1, log, 2)))
	got, committed := r.Configuration()
	require.Equal(t, want, got)
	require.False(t, committed)
	require.Equal(t, &want, ready(r).Config)
	require.Nil(t, ready(r).Config)

	r.Step(appendTo("n2", 1, appendEntries(3, 1, nil, 3)))
	_, committed = r.Configuration()
	require.True(t, committed)
	require.Nil(t, ready(r).Config)

	tick(r, 30)
	r.Step(preVoteReply("n1", "n2", 1, true))
	r.Step(preVoteReply("n3", "n2", 1, true))
	require.Equal(t, PreCandidate, r.role, "n4 must vote for it too")

	r.Step(preVoteReply("n4", "n2", 1, true))
	require.Equal(t, Candidate, r.role)
}

// D§4.1
func TestConfiguration_RevertsWhenTruncated(t *testing.T) {
	r := restore(options("n2", 3), HardState{Term: 4}, snapshotAt(2, 1), entries(3, 1))
	for _, tt := range []struct {
		term Term
		a    AppendEntries
		want string
	}{
		{
			4,
			appendEntries(3, 1, []Entry{
				configEntry(4, 4, votersOnly("n1 n2")),
				noop(5, 4),
				configEntry(6, 4, joint("n1 n2", "n2 n9")),
			}, 0),
			"joint: old members n1 n2, new members n2 n9",
		},
		{5, appendEntries(5, 4, entries(6, 5), 0), "members n1 n2"},
		{6, appendEntries(3, 1, entries(4, 6, 6, 6), 0), "members n1 n2 n3"}, // from the snapshot
		{7, appendEntries(5, 6, []Entry{noop(6, 7), configEntry(7, 7, votersOnly("n2"))}, 0), "members n2"},
		{8, appendEntries(6, 7, entries(7, 8), 0), "members n1 n2 n3"},
	} {
		r.Step(appendTo("n2", tt.term, tt.a))
		require.Equal(t, tt.want, r.config.String())
		require.Equal(t, tt.want, ready(r).Config.String())
	}
}

func TestConfiguration_SurvivesRestart(t *testing.T) {
	old := configEntry(2, 1, votersOnly("n1 n2"))
	uncommitted := configEntry(5, 1, joint("n1 n2", "n2 n3"))
	s := snapshotAt(3, 1)
	s.Config = votersOnly("n1 n2")
	for _, tt := range []struct {
		name string
		s    Snapshot
		log  []Entry
		want string
	}{
		{"in first entry", Snapshot{}, []Entry{configEntry(1, 1, votersOnly("n2"))}, "members n2"},
		{"in log", Snapshot{}, []Entry{noop(1, 1), old, noop(3, 1)}, "members n1 n2"},
		{"uncommitted", Snapshot{}, []Entry{noop(1, 1), old, noop(3, 1), noop(4, 1), uncommitted, noop(6, 1)},
			"joint: old members n1 n2, new members n2 n3"},
		{"in snapshot", s, []Entry{noop(3, 1), noop(4, 1)}, "members n1 n2"},
		{"after snapshot", s, []Entry{noop(3, 1), noop(4, 1), uncommitted},
			"joint: old members n1 n2, new members n2 n3"},
		{"before snapshot", s, []Entry{noop(1, 1), old, noop(3, 1)}, "members n1 n2"},
		{"none", Snapshot{}, nil, "members none"},
	} {
		must := rule.New(t, "a node starts with the latest configuration on its disk (§6)").
			Given("snapshot", "up to index %d", tt.s.LastIncludedIndex).
			Given("log", "%v", tt.log).
			Given("latest configuration", "%s", tt.name)
		r := New(options("n2", 0).Options, HardState{Term: 1}, tt.s, tt.log)
		rule.Equal(must, "the node's configuration", tt.want, ready(r).Config.String())
	}
}

func TestSnapshotMetadata_HasConfigurationOfItsIndex(t *testing.T) {
	r := newFollower(1)
	log := []Entry{noop(1, 1), configEntry(2, 1, votersOnly("n1 n2")), noop(3, 1), configEntry(4, 1, votersOnly("n2"))}
	r.Step(appendTo("n2", 1, appendEntries(0, 0, log, 0)))
	for index, want := range []string{"n1 n2 n3", "n1 n2 n3", "n1 n2", "n1 n2", "n2"} {
		r.Step(appendTo("n2", 1, appendEntries(4, 1, nil, Index(index))))
		ready(r)
		s := r.SnapshotMetadata()
		require.EqualValues(t, index, s.LastIncludedIndex)
		require.Equal(t, "members "+want, s.Config.String())
		if index == 3 {
			r.Compact(s, 0)
			require.Equal(t, "members n2", r.config.String())
			require.Equal(t, s.Config, r.SnapshotMetadata().Config, "its entry is gone")
		}
	}
}

func TestInstallSnapshot_BringsConfiguration(t *testing.T) {
	leader := newLeaderWithConfig(t, votersOnly("n1 n2"))
	propose(t, leader, "a")
	drain(leader)
	ackFrom(leader, 3, "n2")
	s := leader.SnapshotMetadata()
	s.Data = []byte(snapshotData)
	leader.Compact(s, 0)
	require.NoError(t, leader.ChangeMembers(members("n1", "n2", "n4")))
	drain(leader)
	leader.Step(appendRejection("n4", 1, 2, 0, 0))
	r := New(options("n4", 0).Options, HardState{}, Snapshot{}, nil)
	r.Ready()
	for _, m := range messagesTo("n4", ready(leader).Messages) {
		r.Step(m)
	}
	rd := ready(r)
	requireSame(t, &s, rd.Snapshot)
	requireSame(t, &s.Config, rd.Config)
	require.Equal(t, "members n1 n2", r.config.String())
}

// Learners.

func TestLearner_DoesNotCount(t *testing.T) {
	r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))
	propose(t, r, "a")
	drain(r)
	ackFrom(r, 3, "n4 n5")
	require.EqualValues(t, 1, r.Status().CommitIndex)
	require.Zero(t, r.AckedRound())

	for range 60 {
		r.Tick()
		ackFrom(r, 3, "n4 n5")
	}
	require.NotEqual(t, Leader, r.role)

	r.preCampaign()
	requireSame(t, []Message{requestPreVote("n1", "n2", 1, 3, 1), requestPreVote("n1", "n3", 1, 3, 1)},
		ready(r).Messages)
	r.Step(preVoteReply("n4", "n1", 1, true))
	r.Step(preVoteReply("n5", "n1", 1, true))
	require.Equal(t, PreCandidate, r.role)
}

// It may have become a voter without knowing it yet.
func TestLearner_VotesButNeverCampaigns(t *testing.T) {
	for _, c := range []Configuration{{}, votersOnly("n1 n2 n3"), learners("n1 n2 n3", "n1 n2 n3 n4")} {
		r := restore(options("n4", 0), HardState{Term: 1}, Snapshot{Config: c}, nil)
		r.Step(appendTo("n4", 1, AppendEntries{}))
		r.Ready()
		r.Step(timeoutNow("n1", "n4", 1))
		r.Campaign()
		r.Step(requestPreVote("n2", "n4", 1, 0, 0)) // ignored, because it has a leader
		for range 100 {
			requireReady(t, r)
			r.Tick()
		}
		require.Equal(t, Follower, r.role)
		require.Equal(t, None, r.leader)

		r.Step(requestPreVote("n2", "n4", 1, 0, 0))
		require.True(t, ready(r).Messages[0].RequestVoteReply.Granted)
		r.Step(Message{From: "n2", To: "n4", Term: 2, RequestVote: &RequestVote{}})
		require.True(t, ready(r).Messages[0].RequestVoteReply.Granted)
	}
}

// catchUpPass lets learners complete a pass after this many ticks, while a client writes.
func catchUpPass(t *testing.T, r *Raft, ids string, ticks int) {
	t.Helper()
	last := r.Status().LastIndex
	for range ticks {
		r.Tick()
		drain(r)
		ackFrom(r, r.progress["n2"].matchIndex, "n2 n3")
	}
	propose(t, r, "a")
	drain(r)
	ackFrom(r, last, ids)
}

func TestLearner_PromotedAfterFastPass(t *testing.T) {
	for slow := range maxCatchUpPasses + 1 {
		r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4"))
		ackFrom(r, 2, "n2")
		for range slow {
			require.Equal(t, "members n1 n2 n3, learners n4", r.config.String())
			catchUpPass(t, r, "n4", 30) // an election timeout
		}
		if slow == maxCatchUpPasses {
			require.Equal(t, "members n1 n2 n3", r.config.String(), "it can't keep up")
			return
		}
		catchUpPass(t, r, "n4", 29)
		require.Equal(t, "joint: old members n1 n2 n3, new members n1 n2 n3 n4", r.config.String(),
			"after %d slow passes", slow)
	}
}

func TestLearner_StaysCaughtUpWhileOthersLearn(t *testing.T) {
	r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))
	ackFrom(r, 2, "n2")
	catchUpPass(t, r, "n4", 5)
	catchUpPass(t, r, "n4 n5", 40)
	require.Equal(t, "members n1 n2 n3, learners n4 n5", r.config.String())
	catchUpPass(t, r, "n5", 5)
	require.Equal(t, "joint: old members n1 n2 n3, new members n1 n2 n3 n4 n5", r.config.String())
}

func TestLearner_AbandonedWhenSilent(t *testing.T) {
	for _, other := range []string{"", "n5"} { // the other learner may have caught up
		r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))
		ackFrom(r, 2, "n2")
		for range maxCatchUpPasses * 30 {
			require.Equal(t, "members n1 n2 n3, learners n4 n5", r.config.String())
			r.Tick()
			drain(r)
			ackFrom(r, 2, "n2 n3 "+other)
		}
		r.Tick()
		drain(r)
		require.Equal(t, "members n1 n2 n3", r.config.String())
		require.Nil(t, r.progress["n4"])

		ackFrom(r, 3, "n2")
		require.NoError(t, r.ChangeMembers(members("n1", "n2")))
	}
}

func TestLearner_AbandonedWithoutProgress(t *testing.T) {
	const long = maxCatchUpPasses*30 - 1 // ticks
	for _, tt := range []struct {
		name string
		ack  func(r *Raft, tick int)
		want string
	}{
		{"stuck in log", func(r *Raft, _ int) { ackFrom(r, 1, "n4") }, "members n1 n2 n3"},
		{"slow in log", func(r *Raft, tick int) { ackFrom(r, Index(1+tick/long), "n4") },
			"members n1 n2 n3, learners n4"},
		{"stuck in snapshot", func(r *Raft, _ int) { r.progress["n4"].snapshot = &snapshotProgress{offset: 1} },
			"members n1 n2 n3"},
		{"slow in snapshot", func(r *Raft, tick int) {
			r.progress["n4"].snapshot = &snapshotProgress{offset: 1 + tick/long}
		}, "members n1 n2 n3, learners n4"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4"))
			for range 10 {
				propose(t, r, "a")
			}
			for now := 0; now < 3*maxCatchUpPasses*30 && r.progress["n4"] != nil; now++ {
				r.Tick()
				drain(r)
				ackFrom(r, r.Status().LastIndex, "n2 n3")
				if r.progress["n4"] != nil {
					tt.ack(r, now)
				}
			}
			require.Equal(t, tt.want, r.config.String())
		})
	}
}

func TestChange_CancelledWhileLearning(t *testing.T) {
	r := newLeaderInState(learners("n1 n2 n3", "n1 n2 n4"), allCommitted)
	must := changeRule(t, "before joint consensus, a change back to the current voters cancels in one step", r)
	requireChange(must, r, members("n1", "n2", "n3"), nil, new(votersOnly("n1 n2 n3")))
	require.True(must, r.progress["n4"] == nil, "the leader still replicates to n4; it must stop")

	drain(r)
	ackFrom(r, 3, "n3")
	must = changeRule(t, "once the cancellation is committed, another change may start", r)
	requireChange(must, r, members("n1", "n2"), nil, new(learners("n1 n2 n3", "n1 n2")))
}

// Joint consensus.

func TestJoint_BeginsWhenNewMajorityIsReady(t *testing.T) {
	const (
		begins  = "joint consensus begins once a majority of Next has the configuration's entry, and replies (§6)"
		waits   = "without a majority of Next, joint consensus could commit nothing (§6)"
		both    = "a node is ready only if it has the change's entry, and still replies"
		givesUp = "a change is abandoned if it's still not ready after more than ten election timeouts (D§4.2.1)"
		limit   = maxStalledTimeouts * 30 // ticks
	)
	entered := new(joint("n1 n2 n3", "n1 n4 n5"))

	for _, tt := range []struct {
		rule        string
		have, reply string
		waited      int
		want        *Configuration
	}{
		{begins, "n1 n2 n3 n4 n5", "n1 n2 n3 n4 n5", 0, entered},
		{waits, "n1 n2 n3", "n1 n2 n3", 0, nil},
		{begins, "n1 n2 n4", "n1 n4", 0, entered},
		{both, "n1 n2 n4", "n1 n2", 0, nil},
		{both, "n1 n2", "n1 n2 n4", 0, nil},
		{both, "n1 n2 n4", "n1 n2 n5", 0, nil},
		{givesUp, "n1 n2", "n1 n2", limit, nil},
		{givesUp, "n1 n2", "n1 n2", limit + 1, new(votersOnly("n1 n2 n3"))},
		{begins, "n1 n2 n4", "n1 n2 n4", limit + 1, entered},
	} {
		r := newLeaderInState(learners("n1 n2 n3", "n1 n4 n5"), configUncommitted)
		r.commitTo(r.config.index)
		r.appendCommand(command("no node needs this"))
		r.jointWaitElapsed = tt.waited
		r.checkedRound = 7
		must := changeRule(t, tt.rule, r).
			Given("waited", "%d ticks; ElectionTicks is 30", tt.waited).
			Given("checkedRound", "%d", r.checkedRound)

		for _, id := range r.config.nodes {
			p := r.progress[id]
			p.ackedRound = r.checkedRound
			if strings.Contains(tt.reply, id) {
				p.ackedRound++
			}
			if strings.Contains(tt.have, id) {
				p.matchIndex = r.config.index
			}
			must = must.Given("progress of "+id, "matchIndex %d, ackedRound %d", p.matchIndex, p.ackedRound)
		}

		last := r.log.lastIndex()
		r.enterJoint()
		requireConfigAppended(must, r, last, tt.want)
	}
}

func TestJoint_LeaderNeedsBothMajorities(t *testing.T) {
	for _, ids := range []string{"n2 n3", "n4 n5 n6", "n2 n4 n5"} {
		both := ids == "n2 n4 n5"
		r := newLeaderWithConfig(t, joint("n1 n2 n3", "n4 n5 n6"))
		drain(r)
		round := r.round
		for _, id := range strings.Fields(ids) {
			r.Step(roundReply(id, 1, round))
			r.progress[id].matchIndex = 2
		}
		require.Equal(t, both, r.AckedRound() == round, ids)

		r.advanceCommit()
		require.Equal(t, both, r.commitIndex == 2, ids)

		r = newLeaderWithConfig(t, joint("n1 n2 n3", "n4 n5 n6"))
		for range 60 {
			r.Tick()
			if r.role == Leader {
				for _, id := range strings.Fields(ids) {
					r.Step(roundReply(id, 1, r.round))
				}
				r.replicate()
			}
		}
		require.Equal(t, both, r.role == Leader, ids)
	}
}

func TestJoint_EndCommitsWaitingEntries(t *testing.T) {
	r := newLeaderWithConfig(t, joint("n1 n2 n3 n4", "n1 n2"))
	propose(t, r, "a")
	drain(r)
	ackFrom(r, 3, "n2")
	require.EqualValues(t, 1, r.Status().CommitIndex)
	ackFrom(r, 2, "n3") // commits the joint configuration, so n1 and n2 decide alone from now on
	require.Equal(t, "members n1 n2", r.config.String())
	require.EqualValues(t, 3, r.Status().CommitIndex)
}

// §6
func TestJoint_AnyVoterMayLead(t *testing.T) {
	for _, c := range []Configuration{joint("n1", "n2"), joint("n2", "n1")} {
		r := New(options("n1", 0).Options, HardState{Term: 1}, Snapshot{},
			[]Entry{configEntry(1, 1, votersOnly(ids(c.Voters))), configEntry(2, 1, c)})
		tick(r, 30)
		r.Step(preVoteReply("n2", "n1", 1, true))
		r.Step(voteReply("n2", "n1", 2, true))
		require.Equal(t, Leader, r.role, &c)
	}
}

// Removed members.

// §6
func TestRemovedLeader_LeadsUntilCommit(t *testing.T) {
	r := newLeaderWithConfig(t, joint("n1 n2 n3", "n2 n3"))
	ackFrom(r, 2, "n2 n3")
	require.Equal(t, "members n2 n3", r.config.String())
	propose(t, r, "a")
	drain(r)
	r.Step(appendSuccess("n3", 1, 4))
	require.Empty(t, ready(r).Messages)
	require.Equal(t, Leader, r.role, "its own log doesn't count")
	require.EqualValues(t, 2, r.Status().CommitIndex)

	r.Step(appendSuccess("n2", 1, 3))
	require.Equal(t, []Message{timeoutNow("n1", "n3", 1)}, ready(r).Messages, "n3 has the longest log")
	require.Equal(t, Follower, r.role)
	require.EqualValues(t, 3, r.Status().CommitIndex)

	for range 100 {
		r.Tick()
		requireReady(t, r)
	}
}

// D§4.2.2: it may be the only one that can win.
func TestRemovedNode_MayLeadUntilCommit(t *testing.T) {
	log := []Entry{
		configEntry(1, 1, votersOnly("n1 n2")),
		configEntry(2, 1, joint("n1 n2", "n2")),
		configEntry(3, 1, votersOnly("n2")),
	}
	for _, commit := range []Index{0, 2} {
		r := New(options("n1", 0).Options, HardState{Term: 1}, Snapshot{}, log)
		r.Step(Message{
			From:          "n2",
			To:            "n1",
			Term:          1,
			AppendEntries: &AppendEntries{PrevLogIndex: 3, PrevLogTerm: 1, LeaderCommit: commit},
		})
		r.Ready()
		tick(r, 30)
		r.Step(preVoteReply("n2", "n1", 1, true))
		r.Step(voteReply("n2", "n1", 2, true))
		require.Equal(t, Leader, r.role)

		drain(r)
		require.Less(t, r.commitIndex, Index(3))
		ackFrom(r, 4, "n2")
		require.Equal(t, Follower, r.role)
		require.EqualValues(t, 4, r.commitIndex)

		tick(r, 100)
		require.Equal(t, Follower, r.role)
	}
}

func TestRemovedNode_OwnVoteDoesNotCount(t *testing.T) {
	log := []Entry{
		configEntry(1, 1, votersOnly("n1 n2 n3")),
		configEntry(2, 1, joint("n1 n2 n3", "n2 n3")),
		configEntry(3, 1, votersOnly("n2 n3")),
	}
	r := New(options("n1", 0).Options, HardState{Term: 1}, Snapshot{}, log)
	tick(r, 30)
	for _, step := range []struct {
		m    Message
		want Role
	}{
		{preVoteReply("n2", "n1", 1, true), PreCandidate},
		{preVoteReply("n3", "n1", 1, true), Candidate},
		{voteReply("n2", "n1", 2, true), Candidate},
		{voteReply("n3", "n1", 2, true), Leader},
	} {
		r.Step(step.m)
		require.Equal(t, step.want, r.role)
	}
}

func TestLeader_IgnoresNonMembers(t *testing.T) {
	r := newLeaderWithConfig(t, votersOnly("n1 n2"))
	before := r.Status()
	for _, m := range []Message{
		appendSuccess("n3", 1, 2),
		appendRejection("n3", 1, 1, 0, 0),
		installReply("n3", 1, InstallSnapshotReply{Done: true}),
		installReply("n3", 1, InstallSnapshotReply{}),
		voteReply("n3", "n1", 1, true),
	} {
		r.Step(m)
		requireReady(t, r)
	}
	require.Equal(t, before, r.Status())
}

// Pre-votes (D§9.6) and voters that have a leader (D§4.2.3).

func TestPreVote_KeepsVoteAndTimer(t *testing.T) {
	for _, tt := range []struct {
		rule     string
		votedFor string
		term     Term
		log      []Entry
		want     bool
	}{
		{"a node would vote for a log that's as up-to-date as its own (D§9.6)", None, 4, entries(1, 1, 2), true},
		{"a shorter log with the same last term is less up-to-date (§5.4.1)", None, 4, entries(1, 2), false},
		{"a longer log with an older last term is less up-to-date (§5.4.1)", None, 4, entries(1, 1, 1, 1), false},
		{"a shorter log with a newer last term is more up-to-date (§5.4.1)", None, 4, entries(1, 3), true},
		{"a request from an older term is rejected (§5.1)", None, 3, entries(1, 1, 2, 3), false},
		{"a pre-vote is about the next term, in which the vote is still free (D§9.6)", "n3", 4, entries(1, 1, 2), true},
	} {
		r := newNode(options("n2", 3), HardState{4, tt.votedFor}, entries(1, 1, 2))
		tick(r, 20)
		must := rule.New(t, tt.rule).
			Given("voter n2", "term 4, log %s, votedFor %q", terms(r.Entries(0)), tt.votedFor).
			Given("sender n1", "term %d, log %s", tt.term, terms(tt.log))

		last := lastEntry(tt.log)
		r.Step(requestPreVote("n1", "n2", tt.term, last.Index, last.Term))

		unchanged := rule.New(must, "a pre-vote changes neither the voter's vote nor its timer (D§9.6)")
		rule.Equal(unchanged, "votedFor", tt.votedFor, r.votedFor)
		rule.Equal(unchanged, "electionElapsed", 20, r.electionElapsed)

		replies := rule.New(must, "each request gets a reply, marked so that it can't count as a real vote (D§9.6)")
		rule.Equal(replies, "the number of replies", 1, len(r.messages))
		require.NotNil(replies, r.messages[0].RequestVoteReply, "the voter's message must be a RequestVoteReply")
		rule.Equal(replies, "the reply's PreVote", true, r.messages[0].RequestVoteReply.PreVote)

		requireReady(must, r, Ready{Messages: []Message{preVoteReply("n2", "n1", 4, tt.want)}})
	}
}

func TestPreVote_KeepsRoleAndLeader(t *testing.T) {
	silent := newInRole(Follower)
	silent.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &AppendEntries{}})
	silent.electionElapsed = 30
	drain(silent)

	for state, r := range map[string]*Raft{"follows n2, which is silent": silent, "candidate": newInRole(Candidate)} {
		must := rule.New(t, "only the terms and the logs decide a pre-vote, and it changes nothing (D§9.6)").
			Given("voter n1", "term 4, empty log, %s", state).
			Given("sender n3", "term 4, empty log")
		before := r.Status()

		r.Step(requestPreVote("n3", "n1", 4, 0, 0))
		requireSame(must, before, r.Status())
		requireReady(must, r, Ready{Messages: []Message{preVoteReply("n1", "n3", 4, true)}})
	}
}

// The request has the sender's current term, which has begun already. Like any message, it tells a node that's behind.
func TestPreVote_VoterLearnsTermButDoesNotVote(t *testing.T) {
	r := newFollower(2)
	r.Step(requestPreVote("n3", "n2", 4, 0, 0))
	requireReady(t, r, Ready{HardState: &HardState{Term: 4}, Messages: []Message{preVoteReply("n2", "n3", 4, true)}})
}

func TestPreVote_RejectionTellsNewerTerm(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, entries(1, 1, 1))
	tick(r, 30)
	r.Step(preVoteReply("n2", "n1", 5, false))
	requireSame(t, Status{ID: "n1", Term: 5, LastIndex: 2, LastTerm: 1}, r.Status())
	tick(r, 30)
	r.Step(preVoteReply("n2", "n1", 5, true))
	require.Equal(t, Candidate, r.role)
	require.EqualValues(t, 6, r.currentTerm)
}

func TestPreVote_IsNoVote(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, nil)
	tick(r, 30)
	for _, step := range []struct {
		m    Message
		want Role
	}{
		{voteReply("n2", "n1", 3, true), PreCandidate},
		{preVoteReply("n2", "n1", 3, false), PreCandidate},
		{preVoteReply("n2", "n1", 2, true), PreCandidate},
		{preVoteReply("n2", "n1", 3, true), Candidate},
		{preVoteReply("n2", "n1", 4, true), Candidate},
		{preVoteReply("n3", "n1", 3, true), Candidate},
		{voteReply("n2", "n1", 4, true), Leader},
	} {
		r.Step(step.m)
		require.Equal(t, step.want, r.role)
	}
}

func TestPreCandidate_FollowsLeader(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, nil)
	tick(r, 30)
	r.Step(Message{From: "n2", To: "n1", Term: 3, AppendEntries: &AppendEntries{}})
	r.Step(preVoteReply("n3", "n1", 3, true))
	require.Equal(t, Follower, r.role)
}

func TestVoteRequest_IgnoredWithLiveLeader(t *testing.T) {
	const (
		live    = "a node with a live leader ignores requests for votes and pre-votes, whatever their term (§6)"
		silent  = "a leader is live for less than the minimum election timeout after its last message (§6)"
		unknown = "a node that knows no leader handles requests for votes (§5.2)"
		forced  = "a request with Force is handled, because the leader or an operator wants the election (D§4.2.3)"
		others  = "only requests for votes can be disruptive (§6)"
	)
	vote := Message{From: "n3", To: "n2", Term: 9, RequestVote: &RequestVote{LastLogIndex: 9, LastLogTerm: 9}}
	preVote := requestPreVote("n3", "n2", 9, 9, 9)

	for _, tt := range []struct {
		rule    string
		leader  string
		elapsed int
		m       Message
		ignored bool
	}{
		{live, "n1", 0, vote, true},
		{live, "n1", 29, vote, true},
		{live, "n1", 29, preVote, true},
		{live, "n1", 0, requestPreVote("n3", "n2", 1, 1, 1), true},
		{live, "n1", 0, requestPreVote("n3", "n2", 0, 0, 0), true},
		{live, "n3", 0, vote, true},
		{live, "n2", 0, vote, true},
		{live, "n2", 0, preVote, true},
		{silent, "n1", 30, vote, false},
		{silent, "n1", 30, preVote, false},
		{unknown, None, 0, vote, false},
		{forced, "n1", 0, requestVote("n3", "n2", 9, 9, 9), false},
		{forced, "n2", 0, requestVote("n3", "n2", 9, 9, 9), false},
		{others, "n1", 0, appendTo("n2", 9, AppendEntries{}), false},
		{others, "n2", 0, appendTo("n2", 9, AppendEntries{}), false},
	} {
		r := newFollower(1)
		r.leader = tt.leader
		if tt.leader == "n2" {
			r.becomeLeader()
		}
		r.electionTimeout = 59
		tick(r, tt.elapsed)
		drain(r)

		must := rule.New(t, tt.rule).
			Given("n2", "%v in term 1; its leader is %s", r.role, cmp.Or(r.leader, "None")).
			Given("timer", "electionElapsed %d, ElectionTicks 30, electionTimeout 59", tt.elapsed).
			Given("from "+tt.m.From, "%v", tt.m)
		rule.Equal(must, "isDisruptive", tt.ignored, r.isDisruptive(tt.m))

		r.Step(tt.m)
		if tt.ignored {
			requireReady(must, r)
		} else {
			rule.Equal(must, "the term after Step", tt.m.Term, r.currentTerm)
		}
	}
}

// Leadership transfer (D§3.10).

func timeoutNow(from, to string, term Term) Message {
	return Message{From: from, To: to, Term: term, TimeoutNow: &TimeoutNow{}}
}

func TestTransfer_WaitsUntilTransfereeHasAllEntries(t *testing.T) {
	r := newLeader(options("n1", 3))
	requireSent := func(text string, want ...Message) {
		t.Helper()
		transferee := r.transferee
		must := rule.New(t, text).
			Given("leader n1", "last index %d, commitIndex %d", r.log.lastIndex(), r.commitIndex).
			Given("transferee", "%s", cmp.Or(transferee, "None"))
		if p := r.progress[transferee]; p != nil {
			must = must.Given("its progress", "matchIndex %d, nextIndex %d", p.matchIndex, p.nextIndex)
		}
		rd, _ := r.Ready() // the entries are in Appends
		requireSame(must, Ready{Messages: want}, Ready{Messages: rd.Messages})

		must = rule.New(must, "the transfer goes on after TimeoutNow, so that the leader accepts no writes (D§3.10)")
		rule.Equal(must, "the transferee", transferee, r.transferee)
	}

	r.Step(appendSuccess("n2", 1, 1))
	propose(t, r, "a")
	requireSent("without a transfer, no node gets TimeoutNow")

	require.NoError(t, r.TransferLeadership("n2"))
	requireSent("TimeoutNow waits until the transferee has acknowledged all entries, committed or not (D§3.10)")

	r.Step(appendSuccess("n3", 1, 2))
	requireSent("the transferee itself needs all entries, or it can't win (D§3.10)")

	r.Step(appendSuccess("n2", 1, 2))
	requireSent("a transferee that has all entries gets TimeoutNow (D§3.10)", timeoutNow("n1", "n2", 1))
	requireSent("a transfer has one TimeoutNow, and the previous Ready has sent it")

	tick(r, 5)
	require.NoError(t, r.TransferLeadership("n3"))
	requireSent("a new transfer has a TimeoutNow of its own", timeoutNow("n1", "n3", 1))
}

func TestTransfer_Errors(t *testing.T) {
	require.ErrorIs(t, newFollower(1).TransferLeadership("n1"), ErrNotLeader)
	r := newLeaderWithConfig(t, learners("n1 n2 n3", "n1 n2 n3 n4"))
	require.ErrorIs(t, r.TransferLeadership("n4"), ErrNotVoter)
	require.ErrorIs(t, r.TransferLeadership("n9"), ErrNotVoter)
	require.NoError(t, r.TransferLeadership("n1"))
	propose(t, r, "a")
}

func TestTransfer_EndsAfterElectionTimeout(t *testing.T) {
	for _, repeat := range []bool{false, true} {
		r := newSyncedLeader(options("n1", 3))
		tick(r, 20)
		ackFrom(r, 1, "n2 n3")
		require.NoError(t, r.TransferLeadership("n2"))
		for range 30 {
			_, _, err := r.Propose(command("a"))
			require.ErrorIs(t, err, ErrTransferring)
			if repeat {
				require.NoError(t, r.TransferLeadership("n2"))
			}
			tick(r, 1)
			ackFrom(r, 1, "n2 n3")
		}
		propose(t, r, "a")
		require.Equal(t, Leader, r.role)
	}
}

func TestTransfer_ToLeaderCancelsPendingOne(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	require.NoError(t, r.TransferLeadership("n3"))
	require.NoError(t, r.TransferLeadership("n1"))
	require.Empty(t, ready(r).Messages, "n3 must get no TimeoutNow")
	propose(t, r, "a")
}

func TestTransfer_EndsWithTerm(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	require.NoError(t, r.TransferLeadership("n2"))
	r.Step(requestVote("n2", "n1", 2, 1, 1))
	require.Equal(t, "n2", r.votedFor)
	winElection(r)
	propose(t, r, "a")
}

func TestTransfer_PausesChange(t *testing.T) {
	r := newLeaderWithConfig(t, joint("n1 n2 n3", "n1 n2 n4"))
	require.NoError(t, r.TransferLeadership("n2"))
	ackFrom(r, 2, "n2 n3 n4")
	require.Equal(t, "joint: old members n1 n2 n3, new members n1 n2 n4", r.config.String())
	tick(r, 30)
	require.Equal(t, "members n1 n2 n4", r.config.String())
}

func TestTimeoutNow_OnlyFromCurrentLeader(t *testing.T) {
	newFollowerOfN1 := func() *Raft {
		r := newFollower(4)
		r.Step(appendTo("n2", 4, AppendEntries{}))
		r.Ready()
		return r
	}
	for _, m := range []Message{
		timeoutNow("n1", "n2", 3), timeoutNow("n1", "n2", 5), // other terms
		timeoutNow("n3", "n2", 4), timeoutNow("n9", "n2", 4), timeoutNow(None, "n2", 4), // other nodes
	} {
		r := newFollowerOfN1()
		r.Step(m)
		require.Equal(t, Follower, r.role, "from %q in term %d", m.From, m.Term)
		require.Empty(t, ready(r).Messages)
	}
	r := newFollowerOfN1()
	r.Step(timeoutNow("n1", "n2", 4))
	requireReady(t, r, Ready{
		HardState: &HardState{5, "n2"},
		Messages:  []Message{requestVote("n2", "n1", 5, 0, 0), requestVote("n2", "n3", 5, 0, 0)},
	})

	leader := newSyncedLeader(options("n1", 3))
	leader.Step(timeoutNow("n2", "n1", 1))
	requireReady(t, leader)
}
