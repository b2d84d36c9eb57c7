package sim

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
)

// fakeMember is a fake with a configuration, which the test sets.
type fakeMember struct {
	*fake
	latest, applied core.Config
}

func (f *fakeMember) ChangeMembers(voters []string) error {
	if f.role != core.Leader {
		return errors.New("not the leader")
	}
	f.latest = core.Config{Voters: voters}
	return nil
}

func (f *fakeMember) TransferLeadership(string) error        { return errors.New("not supported") }
func (f *fakeMember) Configs() (latest, applied core.Config) { return f.latest, f.applied }

// fakeWithMembers returns a fake whose members can change.
func fakeWithMembers() core.Algorithm {
	a := fakeAlgorithm("")
	start := a.Start
	a.Start = func(o core.Options, disk []any) core.Core {
		return &fakeMember{fake: start(o, disk).(*fake), latest: core.Config{Voters: o.Nodes}}
	}
	a.Bootstrap = func(members []string) core.Save {
		entries := []core.Entry{{Index: 1, Term: 1, Config: &core.Config{Voters: members}}}
		return core.Save{Record: fakeRecord{term: 1, entries: entries}, Term: 1, Entries: entries}
	}
	return a
}

// checkerOf returns a checker of nodes with these logs on disk. A log is a list of configurations, or - for other
// entries.
func checkerOf(logs ...string) *checker {
	var nodes []*node
	for i, id := range core.Names(len(logs)) {
		nodes = append(nodes, &node{replica: replica{id: id, core: &fakeMember{fake: &fake{}}}, number: i})
	}
	c := newChecker(nodes, false)
	for i, log := range logs {
		if log == "" {
			continue
		}
		var entries []core.Entry
		for word := range strings.SplitSeq(log, "; ") {
			e := core.Entry{Index: uint64(len(entries)) + 1, Term: 1}
			if word != "-" {
				config := parseConfig(word)
				e.Config = &config
			}
			entries = append(entries, e)
		}
		c.persisted(nodes[i], &core.Save{Term: 1, Entries: entries})
	}
	return &c
}

// parseConfig is the inverse of Config.String.
func parseConfig(text string) (c core.Config) {
	voters, next, changes := strings.Cut(text, ", and ")
	if c.Voters = strings.Fields(voters); changes {
		next, learners := strings.CutPrefix(next, "then ")
		c.Next, c.Joint = strings.Fields(next), !learners
	}
	return c
}

func TestFounding_OnlyFirstNodeHasEntry(t *testing.T) {
	s := founded(1)
	for _, n := range s.nodes {
		require.Regexp(t, `^n\d#[0-9a-f]{16}$`, n.id)
		require.Equal(t, n.number == 0, len(n.disk) > 0, n.id)
	}
	require.Equal(t, idsOf(s.nodes[:len(s.Options.Nodes)]), s.checker.latestConfig(s.nodes[0]).Voters)
	require.Len(t, s.nodes[0].inbox, 1, "the order to start an election")
}

// founded returns a simulation whose nodes have started, but haven't taken any input.
func founded(seed uint64) *simulation {
	s := newSimulation(fakeWithMembers(), seed, false, false)
	s.Batching = 1000
	s.startCluster(s.nodes)
	return s
}

func TestLostDisk_StaysLost(t *testing.T) {
	s := founded(1)
	old := s.nodes[0]
	s.loseDisk(old)
	s.heal()
	require.Nil(t, old.core)

	successor := s.nodes[0]
	require.Empty(t, successor.disk)
	require.NotEqual(t, old.id, successor.id)
	require.True(t, successor.hasNameOf(old.id))
	require.Same(t, successor, s.receiver(old.id))
}

func TestProgress_DueWhileMajoritiesHaveDisks(t *testing.T) {
	const three, joint = "n1 n2 n3", "n1 n2 n3; n1 n2 n3, and n1 n3"
	for _, c := range []struct {
		name      string
		logs      []string // n1 loses its disk
		committed int
		want      bool
	}{
		{"only the founder had entry 1", []string{three, "", ""}, 0, false},
		{"a second node has entry 1", []string{three, three, ""}, 0, true},
		{"half of the voters", []string{"n1 n2", "n1 n2"}, 1, false},
		{"learners don't count", []string{"", "n2, and then n1"}, 1, true},
		{"uncommitted configuration", []string{joint, three, joint}, 1, false},
		{"uncommitted, and lost with the disk", []string{joint, three, three}, 1, true},
		{"configuration that may come back", []string{"n1 n2", "n1 n2; n2"}, 1, false},
		{"configuration that is over", []string{"n1 n2", "n1 n2; n2"}, 2, true},
	} {
		checker := checkerOf(c.logs...)
		checker.commits(checker.nodes[1], c.committed)
		require.True(t, checker.progressIsDue(nil), c.name)
		checker.nodes[0].lost = true
		require.Equal(t, c.want, checker.progressIsDue(nil), c.name)
	}
}

func TestProgress_IncludesRead(t *testing.T) {
	s := healthy("n1 n2 n3")
	s.algorithm.Elects = true
	s.checkProgress()
	require.Equal(t, []violation{{core.Liveness, 0, "no read is served 30s after the last fault"}}, s.checker.violations)
}

func TestQuorums_JointConfigurationHasTwo(t *testing.T) {
	for text, want := range map[string][][]string{
		"-":                     {{"n1"}},
		"n1 n2":                 {{"n1", "n2"}},
		"n1 n2, and then n2 n3": {{"n1", "n2"}},
		"n1 n2, and n2 n3":      {{"n1", "n2"}, {"n2", "n3"}},
	} {
		c := checkerOf(text)
		require.Equal(t, want, c.quorums(c.nodes[0]))
		if text != "-" {
			require.Equal(t, text, c.latestConfig(c.nodes[0]).String())
		}
	}
	require.False(t, parseConfig("n1, and n2").Equal(parseConfig("n1, and then n2")))
}

func TestCommit_NeedsMajorityOfEachQuorum(t *testing.T) {
	for _, c := range []struct {
		config string // in all logs
		have   string // whether n1 to n5 have the next entry
		want   string
	}{
		{"n1 n2 n3", "yy---", ""},
		{"n1 n2 n3", "y--yy", "n1 commits index 2 in term 1, but only 1 of 3 nodes have persisted it"},
		{"n2 n3", "yy---", "only 1 of 2 nodes"},
		{"n2 n3", "yyy--", ""},
		{"n1 n2 n3, and then n1 n2 n3 n4 n5", "yy---", ""},
		{"n1 n2 n3, and n1 n2 n3 n4 n5", "yy---", "only 2 of 5 nodes"},
		{"n1 n2 n3, and n1 n2 n3 n4 n5", "y--yy", "only 1 of 3 nodes"},
		{"n1 n2 n3, and n1 n2 n3 n4 n5", "yy-y-", ""},
		{"n0 n1", "yyyyy", "only 1 of 2 nodes"},
	} {
		var logs []string
		for _, have := range c.have {
			log := c.config
			if have == 'y' {
				log += "; -"
			}
			logs = append(logs, log)
		}
		checker := checkerOf(logs...)
		checker.nodes[0].state.Term = 1
		checker.decides(checker.nodes[0], 2)
		if c.want == "" {
			require.Empty(t, checker.violations, "%v", c)
			continue
		}
		require.Len(t, checker.violations, 1, "%v", c)
		require.Contains(t, checker.violations[0].String(), "Durability: ")
		require.Contains(t, checker.violations[0].text, c.want)
	}
}

func TestCommit_FollowerNeedsLeader(t *testing.T) {
	for _, decided := range []bool{true, false} {
		c := checkerOf("n1 n2 n3; -", "n1 n2 n3; -", "n1 n2 n3; -")
		if decided {
			member := c.nodes[0].core.(*fakeMember)
			member.fake.role, member.fake.term, member.fake.log = core.Leader, 1, make([]core.Entry, 2)
			c.stepped(c.nodes[0])
			member.fake.commit = 2
			c.stepped(c.nodes[0])
		}
		c.commits(c.nodes[1], 2)
		if decided {
			require.Empty(t, c.violations)
		} else {
			require.Equal(t, []violation{{core.Durability, 0, "n2 commits index 1, which no leader has found committed"}}, c.violations)
		}
	}
}

func TestConfiguration_NodeUsesLatestInItsLog(t *testing.T) {
	for _, config := range []string{"n1 n2", "n1", "n1 n2, and n1"} {
		c := checkerOf("n1 n2, and then n1; n1 n2, and n1; -")
		c.nodes[0].core.(*fakeMember).latest = parseConfig(config)
		c.usesLatestConfig(c.nodes[0])
		if config == "n1 n2, and n1" {
			require.Empty(t, c.violations)
		} else {
			require.Equal(t, []violation{{core.LatestConfiguration, 0, `n1 uses configuration "` + config + `", but the latest in its log is "n1 n2, and n1"`}}, c.violations)
		}
	}
}

func TestSnapshot_HasConfigurationOfItsIndex(t *testing.T) {
	for _, config := range []string{"n1 n2", "n1"} {
		c := checkerOf("n1 n2; -; n1")
		n := c.nodes[0]
		n.machine.Index, n.machine.Term = 2, 1
		c.tookSnapshot(n, core.Snapshot{Index: 2, Term: 1, Config: parseConfig(config)})
		if config == "n1 n2" {
			require.Empty(t, c.violations)
		} else {
			require.Equal(t, []violation{{core.LatestConfiguration, 0, `n1 takes snapshot 2@1 with configuration "n1", but there it was "n1 n2"`}}, c.violations)
		}
	}
}

func TestLogMatching_ComparesConfigurations(t *testing.T) {
	c := checkerOf("n1", "n2")
	require.Len(t, c.violations, 1)
	require.Equal(t, core.LogMatching, c.violations[0].property)
}

// healthy returns a simulation without faults, in which n1 leads and all nodes are up to date.
func healthy(log string) *simulation {
	c := checkerOf(log, log, log)
	s := &simulation{algorithm: fakeWithMembers(), nodes: c.nodes, checker: *c, healedAt: 1, now: 10 * stablePeriod}
	s.clients.done = true
	for _, n := range c.nodes {
		n.state.CommitIndex, n.machine.Index = uint64(len(n.chain)), uint64(len(n.chain))
	}
	s.operator.leader = s.nodes[0]
	s.nodes[0].state.Role, s.nodes[0].state.Term = core.Leader, 1
	return s
}

func TestRecovered_LeaderMustStay(t *testing.T) {
	s := healthy("n1 n2")
	s.nodes[2].chain = nil // not a member
	require.False(t, s.recovered())
	s.now += stablePeriod + 1
	require.True(t, s.recovered())
	require.Empty(t, s.checker.violations)

	s = healthy("n1 n2")
	s.now = s.healedAt + stablePeriod - 1
	require.False(t, s.recovered())
	require.Zero(t, s.stableSince, "a late message may still arrive")

	for _, disturb := range []func(n *node){
		func(n *node) { n.state.Term++ },
		func(n *node) { n.state.Role = "follower" },
	} {
		s = healthy("n1 n2")
		require.False(t, s.recovered())
		disturb(s.nodes[0])
		s.recovered()
		require.Len(t, s.checker.violations, 1)
		require.Equal(t, core.StableLeadership, s.checker.violations[0].property)
	}
}

func TestRecovered_NotDuringMembershipChange(t *testing.T) {
	for _, log := range []string{"n1 n2, and then n1", "n1 n2, and n1", "n2 n3"} {
		s := healthy(log)
		require.Equal(t, "n1", s.laggard(), log)
		for _, n := range s.nodes {
			n.core.(*fakeMember).latest = parseConfig(log)
		}
		s.checkEnd()
		require.Equal(t, `Convergence: n1 isn't up to date 30s after the last fault; n1 leads configuration "`+log+`"`, s.checker.violations[0].String())
	}
	s := healthy("n1 n2 n3")
	s.nodes[1].state.CommitIndex = 0
	require.Equal(t, "n2", s.laggard())
	require.Equal(t, "n0", healthy("n0 n1").laggard(), "it doesn't exist")
}

func TestDrawVoters_CoversAllChanges(t *testing.T) {
	seen, sizes := map[string]bool{}, map[int]bool{}
	for seed := range uint64(50) {
		s := founded(seed)
		require.LessOrEqual(t, len(s.nodes), maxNodes)
		current := s.checker.latestConfig(s.nodes[0]).Voters
		for range 50 {
			voters := s.drawVoters()
			require.NotEmpty(t, voters)
			require.True(t, slices.IsSorted(voters))
			require.Len(t, slices.Compact(slices.Clone(voters)), len(voters))
			sizes[len(voters)] = true
			for what, there := range map[string]bool{
				"the same": slices.Equal(voters, current), "a new member": !subset(voters, current), "one removed": !subset(current, voters),
				"one missing": slices.Contains(voters, missing), "the leader removed": !slices.Contains(voters, current[0]),
				"all new": !slices.ContainsFunc(voters, func(id string) bool { return slices.Contains(current, id) }),
			} {
				if there {
					seen[what] = true
				}
			}
		}
	}
	require.Len(t, seen, 6)
	require.GreaterOrEqual(t, len(sizes), maxVoters)
}

func subset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(id string) bool { return !slices.Contains(all, id) })
}
