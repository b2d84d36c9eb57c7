package raft_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// A cluster changes its members (§6).

func TestChange_ReplacesVoters(t *testing.T) {
	must := rule.New(t, "a membership change adds learners, then enters joint consensus, and then switches to the new "+
		"voters (§6)")

	for _, tt := range []struct{ now, next string }{
		{"n1", "n1 n2"},
		{"n1 n2", "n1"},
		{"n1 n2", "n2"}, // removes the leader, n1
		{"n1 n2 n3", "n1 n2 n3 n4"},
		{"n1 n2 n3", "n2 n3"},
		{"n1 n2 n3", "n1 n2 n3 n4 n5"},
		{"n1 n2 n3", "n4 n5 n6"},
		{"n1 n2 n3 n4 n5", "n1"},
		{"n1 n2 n3 n4 n5", "n5"},
	} {
		must := must.Given("change", "from %s to %s", tt.now, tt.next)
		next := strings.Fields(tt.next)
		c := bootstrapCluster(t, len(group(tt.now)))
		for _, id := range next {
			if c.nodes[id] == nil {
				c.startEmpty(id)
			}
		}
		c.deliverAll()
		c.propose("n1", "a")

		c.changeMembers("n1", tt.next)
		c.tick(latest) // if the leader was removed, allow time to elect another

		c.requireVoters(must, tt.next)
		want := []raft.Configuration{voters(tt.now), learners(tt.now, tt.next), joint(tt.now, tt.next), voters(tt.next)}
		rule.Equal(must, "the list of applied configurations", want, configsIn(c.nodes[next[len(next)-1]].applied))
	}
}

func TestChange_ReplacesFailedMember(t *testing.T) {
	must := rule.New(t, "a majority can replace a node that's down (§6)")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.stop("n3")
	c.startEmpty("n4")

	c.changeMembers("n1", "n1 n2 n3 n4")
	c.requireVoters(must, "n1 n2 n3 n4")

	c.changeMembers("n1", "n1 n2 n4")
	c.requireVoters(must, "n1 n2 n4")
}

func TestChange_ShrinksToOneAndGrowsAgain(t *testing.T) {
	must := rule.New(t, "a cluster that has shrunk to one voter commits without the removed nodes and can add them "+
		"back later (§6)")
	c := bootstrapCluster(t, 3)
	c.deliverAll()

	c.changeMembers("n1", "n1")
	c.stop("n2", "n3")
	requireCommitted(must, c, c.propose("n1", "a"))

	c.restart("n2", "n3")
	c.changeMembers("n1", "n1 n2 n3")
	c.requireVoters(must, "n1 n2 n3")
}

func TestChange_NewMemberWithHighTerm(t *testing.T) {
	must := rule.New(t, "if a new member's higher term deposes the leader, the change can still complete (§5.1, §6)").
		Given("n4", "joins in term 50")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4")
	c.nodes["n4"].disk.hard.Term = 50
	c.restart("n4")

	c.nodes["n1"].beginChange("n1 n2 n3 n4")
	c.deliverAll()
	leader := c.waitForLeader()
	c.tick(3 * latest)
	c.changeMembers(leader, "n1 n2 n3 n4") // in case that leader never got the change

	c.requireVoters(must, "n1 n2 n3 n4")
	if term := c.nodes["n4"].Status().Term; term <= 50 {
		must.Fatalf("n4 is in term %d; it must follow a leader of a later term", term)
	}
}

// When a change may begin (§6, D§4.1).

func TestChange_BeginsWithOldVoters(t *testing.T) {
	must := rule.New(t, "a membership change's first entry names the new voters, but majorities are still based on "+
		"the old voters (D§4.2.1)")

	for _, next := range []string{"n1 n2 n3 n4", "n1 n2 n4", "n1 n2"} {
		n := newLeaderInState(t, voters("n1 n2 n3"), allCommitted)

		requireChange(must, n, group(next), nil, learners("n1 n2 n3", next))
	}
}

func TestChange_DoesNotWaitForWrites(t *testing.T) {
	must := rule.New(t, "an uncommitted write doesn't hold up a membership change or its cancellation, "+
		"because a busy leader always has one")

	n := newLeaderInState(t, voters("n1 n2 n3"), allCommitted)
	n.propose("x=1")
	requireChange(must, n, group("n1 n2 n3 n4"), nil, learners("n1 n2 n3", "n1 n2 n3 n4"))

	n.ack(n.Status().LastIndex, "n2 n3") // n4 remains a learner
	n.propose("x=2")
	requireChange(must, n, group("n1 n2 n3"), nil, voters("n1 n2 n3"))
}

func TestChange_Errors(t *testing.T) {
	rule.Is(t, "a leader must commit in its own term before it starts a change, and changes can't overlap "+
		"(D§4.1 and its erratum)")

	rules := map[error]string{
		raft.ErrNotLeader: "only the leader can start a membership change (§6)",
		raft.ErrNoVoters: "a membership change must leave at least one voter, " +
			"or the cluster could never commit again",
		raft.ErrNotReady: "a leader must commit an entry from its own term before it starts a membership change, " +
			"because until then its commitIndex may lag (§8)",
		raft.ErrChanging: "a membership change can't start until the last step of the previous change is " +
			"committed (D§4.1)",
		raft.ErrTransferring: "a leader appends nothing during a leadership transfer (D§3.10)",
	}
	three := voters("n1 n2 n3")
	learning := learners("n1 n2 n3", "n1 n2 n4")
	both := joint("n1 n2 n3", "n1 n2 n4")

	for _, tt := range []struct {
		name  string
		c     raft.Configuration
		state leaderState
		next  string
		want  error
	}{
		{"follower", three, deposed, "n1 n2 n3 n4", raft.ErrNotLeader},
		{"follower with these voters", three, deposed, "n1 n2 n3", raft.ErrNotLeader},
		{"no voters", three, allCommitted, "", raft.ErrNoVoters},
		{"no commit in term", three, termUncommitted, "n1 n2 n3 n4", raft.ErrNotReady},
		{"learners", learning, allCommitted, "n1 n2 n3 n4", raft.ErrChanging},
		{"joint", both, allCommitted, "n1 n2 n3 n4", raft.ErrChanging},
		{"uncommitted", three, configUncommitted, "n1 n2 n3 n4", raft.ErrChanging},
		{"cancel joint", both, allCommitted, "n1 n2 n3", raft.ErrChanging},
		{"cancel uncommitted", learning, configUncommitted, "n1 n2 n3", raft.ErrChanging},
		{"transfer", three, transferring, "n1 n2 n3 n4", raft.ErrTransferring},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := rule.New(t, rules[tt.want])
			n := newLeaderInState(t, tt.c, tt.state)

			requireChange(must, n, group(tt.next), tt.want)
			n.requireConfig(must, tt.c)
		})
	}
}

// The steps of a change (§6).

func TestChange_LeaderTakesNextStep(t *testing.T) {
	rule.Is(t, "the leader takes a membership change one step at a time, and each step must be committed before the "+
		"next begins (§6)")

	for _, step := range changeSteps {
		n := newLeaderOf(t, step.committed)
		must := givenChange(rule.New(t, step.rule), n, step.committed).
			Given("then", "n2 and n3 acknowledge n1's no-op (entry 2), so it's now committed")

		n.ack(2, "n2 n3")
		if appended := n.Status().LastIndex - 2; appended > 1 {
			rule.New(must, "each step of a membership change must be committed before the next step begins (§6)").
				Fatalf("n1 appended %d configurations at once; it must append at most one", appended)
		}
		requireAppended(must, n, 2, step.next...)
		n.requireRole(must.Given("then", "n1 appends %s", literals(step.next...)), raft.Leader, 2)
	}
}

func TestChange_NewLeaderCommitsBeforeNextStep(t *testing.T) {
	must := rule.New(t, "a new leader commits an entry of its own term before it continues a change")

	for _, step := range changeSteps {
		n := newLeaderOf(t, step.committed)
		must := givenChange(must, n, step.committed).Given("then", "n2 and n3 have entry 1, but not n1's no-op")

		n.ack(1, "n2 n3")
		requireAppended(must, n, 2)
	}
}

func TestChange_StepsWaitForCommit(t *testing.T) {
	must := rule.New(t,
		"each step of a membership change must be committed under that step's configuration before the next step "+
			"begins (§6)").
		Given("change", "from n1 n2 n3 to n1 n2 n4, which begins with entry 3")
	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n4")
	n.tick(heartbeatTicks) // so that n4 has a round to reply to
	steps := []raft.Configuration{learners("n1 n2 n3", "n1 n2 n4"), joint("n1 n2 n3", "n1 n2 n4"), voters("n1 n2 n4")}

	for _, tt := range []struct {
		id        string
		has       raft.Index
		steps     int
		committed bool // whether the latest step is committed
	}{
		{"n4", 3, 1, false}, // a learner doesn't count
		{"n3", 3, 2, false},
		{"n3", 4, 2, false}, // n1 and n3 aren't a majority of the new voters
		{"n4", 4, 3, false},
		{"n3", 5, 3, false}, // n3 is no longer a voter
		{"n4", 5, 3, true},
	} {
		must = must.Given("then", "%s has entry %d", tt.id, tt.has)
		n.ack(tt.has, tt.id)

		requireAppended(must, n, 2, steps[:tt.steps]...)
		_, committed := n.Configuration()
		rule.Equal(must, "whether the configuration is committed", tt.committed, committed)
	}

	n.tick(electionTicks - 1)
	requireAppended(must, n, 2, steps...)
}

func TestChange_NextLeaderContinues(t *testing.T) {
	must := rule.New(t, "a new leader completes an unfinished membership change that it finds in its log (§6)")
	steps := []raft.Configuration{
		voters("n1 n2 n3"), learners("n1 n2 n3", "n1 n2"), joint("n1 n2 n3", "n1 n2"), voters("n1 n2"),
	}

	for found := 2; found <= len(steps); found++ {
		must := must.Given("n1", "wins with the uncommitted configuration %v", &steps[found-1])
		n := newMember(t, configLog(steps[:found]...))
		n.lead()

		n.ack(raft.Index(found), "n2")
		rule.Equal(must, "at first, the list of configurations", steps[:found], configsIn(n.Entries(0)))

		for range steps {
			n.ack(n.Status().LastIndex, "n2")
		}
		rule.Equal(must, "the list of applied configurations", steps, configsIn(n.applied))
	}
}

// Our design: repeating and cancelling a change.

// The members command tells the operator which nodes the cluster still needs, from CommittedConfiguration.
func TestChange_SecondRequestHidesNoNeededNode(t *testing.T) {
	must := rule.New(t, "whatever else a leader is asked to do, CommittedConfiguration lists a removed node until its "+
		"removal is committed").
		Given("n1", "replaces n3 with n4, but the change's last entry reaches no other node")
	c := bootstrapCluster(t, 3)
	c.startEmpty("n4")
	c.deliverAll()
	leader := c.nodes["n1"]
	leader.beginChange("n1 n2 n4")
	c.drop = func(raft.Message) bool { return leader.config().Next == nil }
	c.heartbeats(3)
	c.nodes["n2"].requireConfig(rule.Needs(must, "a change enters joint consensus once the learners have caught up"),
		joint("n1 n2 n3", "n1 n2 n4"))

	err := leader.ChangeMembers(group("n1 n2 n4 n5"))
	committed := leader.CommittedConfiguration()
	must = must.Given("then", "a request to add n5 is %s", outcome(err)).
		Given("then", "n1 reports %s as committed", literals(committed))
	if !slices.Contains(raft.IDs(committed.Members()), "n3") {
		must = must.Given("then", "the operator switches n3 off")
		c.stop("n3")
	}
	c.stop("n1")
	c.drop = nil

	require.True(must.Given("then", "n1 crashes"), c.campaign("n2") || c.campaign("n4"),
		"the cluster is down: n2 and n4 are still in joint consensus, so they can't\nelect a leader without n3")
}

func TestChange_SecondRequestCommitsNothing(t *testing.T) {
	must := rule.New(t, "whatever else a leader is asked to do, CommittedConfiguration never returns a configuration "+
		"that isn't committed")

	for _, c := range []raft.Configuration{learners("n1 n2 n3", "n1 n2 n4"), joint("n1 n2 n3", "n1 n2 n4")} {
		for _, next := range []string{"n1 n2", "n1 n2 n3"} {
			n := newLeaderInState(t, c, configUncommitted)

			err := n.ChangeMembers(group(next))

			must := must.Given("n1", "has appended %s, but not committed it", literals(c)).
				Given("then", "a request for the voters %s is %s", next, outcome(err))
			require.False(must, literals(n.CommittedConfiguration()) == literals(c),
				"n1 now reports that entry as committed, although the next leader may overwrite it")
		}
	}
}

func TestChange_SecondRequestDoesNotUndoFirst(t *testing.T) {
	rule.Is(t, "a change that is in progress runs to its end, unless it's cancelled in time")

	const (
		other  = "a request for something else never drops the change that is in progress"
		cancel = "once a change's new voters count towards majorities, the change can't be cancelled"
	)
	learning := learners("n1 n2 n3", "n1 n2 n4")
	both := joint("n1 n2 n3", "n1 n2 n4")
	moved := []raft.Member{{ID: "n1"}, {ID: "n2", Peer: "new"}, {ID: "n3"}}

	for _, tt := range []struct {
		rule    string
		c       raft.Configuration
		request string
		next    []raft.Member
	}{
		{other, learning, "remove n2", group("n1 n3")},
		{other, learning, "update n2's address", moved},
		{other, both, "remove n2", group("n1 n3")},
		{cancel, both, "keep the voters n1 n2 n3", group("n1 n2 n3")},
	} {
		n := newLeaderInState(t, tt.c, allCommitted)

		err := n.ChangeMembers(tt.next)
		for range 5 { // enough for all the steps of a change
			n.tick(heartbeatTicks)
			n.ack(n.Status().LastIndex, "n2 n3 n4")
		}

		must := rule.New(t, tt.rule).
			Given("n1", "is replacing n3 with n4, and has committed %s", literals(tt.c)).
			Given("then", "a request to %s is %s", tt.request, outcome(err)).
			Given("then", "every node keeps up")
		require.True(must, row(n.config().Voters) == "n1 n2 n4",
			"the voters end up as %s, so the replacement was lost, and the cluster\nstill depends on n3",
			row(n.config().Voters))
	}
}

func TestChange_RepeatedCallHasNoEffect(t *testing.T) {
	must := rule.New(t, "repeating the latest change, whether it's in progress or complete, succeeds and has no effect")

	for _, c := range []raft.Configuration{voters("n1 n2"), learners("n1 n2 n3", "n1 n2"), joint("n1 n2 n3", "n1 n2")} {
		for _, state := range []leaderState{allCommitted, configUncommitted, termUncommitted, transferring} {
			requireChange(must, newLeaderInState(t, c, state), group("n1 n2"), nil)
		}
	}
}

func TestChange_OtherAddressIsNotARetry(t *testing.T) {
	must := rule.New(t, "a request only counts as a repeat of the pending change if the addresses match too").
		Given("new address", "of n4")
	n := newLeaderInState(t, learners("n1 n2 n3", "n1 n4"), allCommitted)

	requireChange(must, n, []raft.Member{{ID: "n1"}, {ID: "n4", Peer: "new"}}, raft.ErrChanging)
}

func TestChange_AddressesInOneStep(t *testing.T) {
	must := rule.New(t, "changing a member's address takes only one configuration entry").Given("new address", "of n1")
	n := newLeaderInState(t, voters("n1 n2 n3"), allCommitted)
	next := []raft.Member{{ID: "n1", Peer: "new"}, {ID: "n2"}, {ID: "n3"}}

	requireChange(must, n, next, nil, raft.Configuration{Voters: next})
	rule.Equal(must, "the address of n1", "new", n.config().Voters[0].Peer)
}

func TestChange_CancelledWhileLearning(t *testing.T) {
	must := rule.New(t, "if a change has committed its first entry but hasn't reached joint consensus, a request to "+
		"keep the old voters cancels it in one step")
	n := newLeaderInState(t, learners("n1 n2 n3", "n1 n2 n4"), allCommitted)

	requireChange(must, n, group("n1 n2 n3"), nil, voters("n1 n2 n3"))
	requireSent(must.Given("to", "n4"), sentTo("n4", n.tick(heartbeatTicks)))

	n.ack(3, "n3")
	must = rule.New(t, "once the cancellation of a membership change is committed, another change may start")
	requireChange(must, n, group("n1 n2"), nil, learners("n1 n2 n3", "n1 n2"))
}

func TestChange_ReturnsFirstErrorThatApplies(t *testing.T) {
	must := rule.New(t, "if several errors apply, ChangeMembers returns the first one in its documented list")
	c := joint("n1 n2 n3", "n1 n2 n4")
	requireChange(must, newLeaderInState(t, c, transferring), group("n1 n2"), raft.ErrTransferring)

	n := newLeaderInState(t, c, termUncommitted)
	requireChange(must, n, group("n1 n2"), raft.ErrNotReady)
	require.NoError(must, n.TransferLeadership("n2"))
	requireChange(must, n, group("n1 n2"), raft.ErrNotReady)
	requireChange(must, n, []raft.Member{}, raft.ErrNoVoters)

	requireChange(must, newLeaderInState(t, c, deposed), nil, raft.ErrNotLeader)
}

func TestChange_EveryRequestAtEveryStep(t *testing.T) {
	must := rule.New(t, "a leader starts a new membership change only if the previous one has ended and it has "+
		"committed an entry of its own term (D§4.1 and its erratum)")
	const (
		repeats = "if a request repeats the latest change, and that change is in progress or complete, the leader " +
			"accepts the request and appends nothing"
		cancels = "unless it's transferring its leadership, a leader can cancel a change that hasn't reached joint " +
			"consensus, once it has committed both the change's first entry and an entry of its own term"
		moves  = "a change that only updates the voters' addresses takes a single entry, without joint consensus"
		starts = "a leader that isn't transferring its leadership starts a new change once it has committed an " +
			"entry of its own term and the previous change has ended (D§4.1 and its erratum)"
	)
	moved := []raft.Member{{ID: "n1"}, {ID: "n2", Peer: "new"}, {ID: "n3"}}
	changes := [][]raft.Member{moved, moved[:2], group("n1 n2 n3 n4"), group("n1 n2 n4"), group("n1 n2")}

	for _, first := range changes {
		for _, next := range append(changes, group("n1 n2 n3"), group("n2 n3")) {
			for step := 1; step == 1 || step <= 3 && row(first) != row(moved); step++ { // a move has only one step
				for _, then := range []string{"nothing", "a commit", "a re-election", "a re-election and a commit"} {
					must := must.Given("change", "to %v, at step %d", first, step).Given("then", "%s", then).
						Given("request", "%v", next)
					n := newLeaderAtStep(must, first, step, then)

					switch c := n.config(); {
					case slices.Equal(next, first):
						requireChange(rule.New(must, repeats), n, next, nil)
					case then == "a re-election":
						requireChange(must, n, next, raft.ErrNotReady)
					case then == "nothing" || c.Joint || c.Next != nil && !slices.Equal(next, c.Voters):
						requireChange(must, n, next, raft.ErrChanging)
					case c.Next != nil:
						requireChange(rule.New(must, cancels), n, next, nil, raft.Configuration{Voters: next})
					case row(next) == row(c.Voters):
						requireChange(rule.New(must, moves), n, next, nil, raft.Configuration{Voters: next})
					default:
						requireChange(rule.New(must, starts), n, next, nil,
							raft.Configuration{Voters: c.Voters, Next: next})
					}
				}
			}
		}
	}
}

// changeSteps lists what n1 must append after each committed configuration, provided that n2 and n3 reply.
var changeSteps = []struct {
	rule      string
	committed raft.Configuration
	next      []raft.Configuration
}{
	{
		"the leader doesn't append a configuration unless a membership change is in progress",
		voters("n1 n2 n3"), nil,
	},
	{
		"once the joint configuration is committed, the leader appends the new configuration (§6)",
		joint("n1 n2 n3", "n1 n2"), []raft.Configuration{voters("n1 n2")},
	},
	{
		"if all voters are keeping up, a change that only removes nodes enters joint consensus as soon as its first " +
			"entry is committed (§6)",
		learners("n1 n2 n3", "n1 n2"), []raft.Configuration{joint("n1 n2 n3", "n1 n2")},
	},
	{
		"joint consensus doesn't begin until the new member has caught up (D§4.2.1)",
		learners("n1 n2 n3", "n1 n2 n3 n4"), nil,
	},
	{
		"a leader that has appended its own removal keeps leading until that entry is committed (§6)",
		joint("n1 n2 n3", "n2 n3"), []raft.Configuration{voters("n2 n3")},
	},
	{
		"during joint consensus, a leader that is only among the new voters hasn't been removed, so it keeps leading " +
			"and continues the change (§6)",
		joint("n2 n3", "n1 n2"), []raft.Configuration{voters("n1 n2")},
	},
}

// A leaderState selects the situation that newLeaderInState sets up.
type leaderState int

const (
	allCommitted      leaderState = iota
	configUncommitted             // an entry of the leader's term is committed, but the configuration isn't
	termUncommitted               // the configuration is committed, but no entry of the leader's term is
	transferring                  // leadership is being transferred to n2
	deposed                       // n2 has taken over
)

// newLeaderInState returns n1 after it has won term 2, with the given configuration and state. Its next Ready may
// advance the change.
func newLeaderInState(t testing.TB, c raft.Configuration, state leaderState) *node {
	t.Helper()
	if state == configUncommitted {
		return newLeaderThatAppended(t, c)
	}

	n := newLeaderOf(t, c)
	switch state {
	case deposed:
		n.step(heartbeat("n2", 3))
	case transferring, allCommitted:
		require.NoError(t, n.TransferLeadership("n2")) // a transfer keeps the change from advancing
		n.ack(2, "n2 n3")
	}

	if state == allCommitted {
		require.NoError(t, n.TransferLeadership("n1")) // cancel the transfer
	}
	return n
}

// newLeaderThatAppended returns n1 after it has advanced a change far enough to append c.
func newLeaderThatAppended(t testing.TB, c raft.Configuration) *node {
	t.Helper()
	now, next := row(c.Voters), row(c.Next)
	if c.Next == nil {
		now, next = now+" n9", now // the change has removed n9
	}

	n := newLeaderInChange(t, now, next)
	for range 2 {
		if n.config().String() != c.String() {
			n.ack(n.Status().LastIndex, now)
		}
	}
	return n
}

// newLeaderAtStep returns n1 after it has appended the given step of a change and then gone through the named events.
func newLeaderAtStep(t testing.TB, next []raft.Member, step int, events string) *node {
	n := newLeaderInState(t, voters("n1 n2 n3"), allCommitted)
	require.NoError(t, n.ChangeMembers(next))
	for range step - 1 {
		n.tick(heartbeatTicks) // so that n4 has a round to reply to
		n.ack(n.Status().LastIndex, "n2 n3 n4")
	}
	require.EqualValues(t, 2+step, n.Status().LastIndex, "this test needs each step to follow the no-op, entry 2")

	if strings.Contains(events, "re-election") {
		n.step(heartbeat("n2", 3))
		n.lead()
	}
	if strings.Contains(events, "commit") {
		require.NoError(t, n.TransferLeadership("n2")) // a transfer keeps the change from advancing
		n.ack(n.Status().LastIndex, "n2 n3 n4")
		require.NoError(t, n.TransferLeadership("n1")) // cancel the transfer
	}
	return n
}

func row(members []raft.Member) string { return strings.Join(raft.IDs(members), " ") }

// outcome describes the result of ChangeMembers.
func outcome(err error) string {
	if err != nil {
		return "refused"
	}
	return "accepted"
}

// literals formats configurations as they're written in Go.
func literals(configs ...raft.Configuration) string {
	var all []string
	for _, c := range configs {
		text := "Voters: " + row(c.Voters)
		if c.Next != nil {
			text += ", Next: " + row(c.Next)
		}
		if c.Joint {
			text += ", Joint: true"
		}
		all = append(all, "{"+text+"}")
	}
	return cmp.Or(strings.Join(all, " and "), "nothing")
}

// givenChange adds the state that determines the next step of a change to the failure report.
func givenChange(must rule.T, n *node, c raft.Configuration) rule.T {
	s := n.Status()
	must = must.Given("n1", "%v in term %d", s.Role, s.Term).
		Given("committed", "up to %d@%d", s.CommitIndex, s.CommitTerm).
		Given("configuration", "%s", literals(c))
	if s.Transferee != raft.None {
		must = must.Given("transferee", "%s", s.Transferee)
	}
	return must
}

// requireAppended checks that the entries after the given index are exactly the configurations in want, and that the
// node is using the last one.
func requireAppended(must rule.T, n *node, after raft.Index, want ...raft.Configuration) {
	must.Helper()
	entries := n.Entries(after)
	got := configsIn(entries)
	require.True(must, len(got) == len(entries), "n1 appended %v; it may only append configurations", entries)
	for _, c := range got {
		require.False(must, c.Next != nil && len(c.Next) == 0,
			"n1 appended a configuration whose Next is empty but not nil;\n"+
				"Next must be nil unless a change is in progress")
	}
	require.True(must, literals(got...) == literals(want...),
		"n1 appended    %s\nit must append %s", literals(got...), literals(want...))

	if len(want) > 0 {
		require.True(must, n.Inspect().ConfigIndex == n.Status().LastIndex,
			"n1 doesn't use the new configuration; it must call appendConfig")
	}
}

// requireChange calls ChangeMembers and checks that it returns wantErr (which may be nil) and appends want.
func requireChange(must rule.T, n *node, next []raft.Member, wantErr error, want ...raft.Configuration) {
	must.Helper()
	must = givenChange(must, n, *n.config()).
		Given("its index", "%d", n.Inspect().ConfigIndex).
		Given("next", "%s", cmp.Or(row(next), "(empty)"))
	last := n.Status().LastIndex

	err := n.ChangeMembers(next)
	require.True(must, err == wantErr, "ChangeMembers returned: %v\nit must return:         %v", err, wantErr)
	requireAppended(must, n, last, want...)
}
