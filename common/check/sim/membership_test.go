package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/internal/toy"
)

// checkerOf returns a checker whose nodes have the given logs on disk. Each log is a semicolon-separated list of
// configurations, with "-" standing for an ordinary entry.
func checkerOf(logs ...string) *checker {
	var nodes []*node
	for i, id := range core.Names(len(logs)) {
		nodes = append(nodes, &node{replica: replica{id: id, core: &toy.Member{Core: &toy.Core{}}}, number: i})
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

// parseConfig is the inverse of Config.String. The first "members" may be left out.
func parseConfig(text string) core.Config {
	if old, next, joint := strings.Cut(text, ", new members "); joint {
		old = strings.TrimPrefix(old, "joint: old members ")
		return core.Config{Voters: strings.Fields(old), Next: strings.Fields(next), Joint: true}
	}

	text, leaving, _ := strings.Cut(text, ", leaving ")
	text, learners, _ := strings.Cut(text, ", learners ")
	voters := strings.TrimPrefix(text, "members ")
	c := core.Config{Voters: strings.Fields(voters)}
	if learners != "" || leaving != "" {
		leaves := func(id string) bool { return slices.Contains(strings.Fields(leaving), id) }
		c.Next = slices.DeleteFunc(strings.Fields(voters+" "+learners), leaves)
	}
	return c
}

func TestFounding_OnlyFirstNodeHasEntry(t *testing.T) {
	s := bootstrapped(1)
	for _, n := range s.nodes {
		require.Regexp(t, `^n\d#[0-9a-f]{16}$`, n.id)
		require.Equal(t, n.number == 0, len(n.disk) > 0, n.id)
	}
	require.Equal(t, idsOf(s.nodes[:len(s.Options.Nodes)]), s.checker.latestConfig(s.nodes[0]).Voters)
	require.Len(t, s.nodes[0].inbox, 1, "the order to start an election")
}

// bootstrapped returns a simulation whose nodes have started but haven't processed any input.
func bootstrapped(seed uint64) *simulation {
	s := safe(toy.WithMembers()).newSimulation(seed, false)
	s.Batching = 1000
	s.startCluster()
	return s
}

func TestLostDisk_StaysLost(t *testing.T) {
	s := bootstrapped(1)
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
	const three, joint = "n1 n2 n3", "n1 n2 n3; joint: old members n1 n2 n3, new members n1 n3"
	for _, c := range []struct {
		name      string
		logs      []string // each node's log before n1 loses its disk
		committed int
		want      bool
	}{
		{"only the bootstrap node had entry 1", []string{three, "", ""}, 0, false},
		{"a second node has entry 1", []string{three, three, ""}, 0, true},
		{"half of the voters", []string{"n1 n2", "n1 n2"}, 1, false},
		{"learners don't count", []string{"", "members n2, learners n1, leaving n2"}, 1, true},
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
	want := "no read is served 10s after the last fault"
	require.Equal(t, []Violation{{Property: core.Liveness, Text: want}}, s.checker.violations)
}

func TestQuorums_JointConfigurationHasTwo(t *testing.T) {
	for text, want := range map[string][][]string{
		"-":                                      {{"n1"}},
		"members n1 n2":                          {{"n1", "n2"}},
		"members n1 n2, learners n3, leaving n1": {{"n1", "n2"}},
		"joint: old members n1 n2, new members n2 n3": {{"n1", "n2"}, {"n2", "n3"}},
	} {
		c := checkerOf(text)
		require.Equal(t, want, c.quorums(c.nodes[0]))
		if text != "-" {
			require.Equal(t, text, c.latestConfig(c.nodes[0]).String())
		}
	}

	joint := parseConfig("joint: old members n1, new members n2")
	require.False(t, joint.Equal(parseConfig("members n1, learners n2, leaving n1")))
}

func TestCommit_NeedsMajorityOfEachQuorum(t *testing.T) {
	for _, c := range []struct {
		config string // the configuration in every node's log
		have   string // whether n1 to n5 have the next entry
		want   string
	}{
		{"n1 n2 n3", "yy---", ""},
		{"n1 n2 n3", "y--yy", "n1 commits index 2 in term 1, but only 1 of 3 nodes have persisted it"},
		{"n2 n3", "yy---", "only 1 of 2 nodes"},
		{"n2 n3", "yyy--", ""},
		{"members n1 n2 n3, learners n4 n5", "yy---", ""},
		{"joint: old members n1 n2 n3, new members n1 n2 n3 n4 n5", "yy---", "only 2 of 5 nodes"},
		{"joint: old members n1 n2 n3, new members n1 n2 n3 n4 n5", "y--yy", "only 1 of 3 nodes"},
		{"joint: old members n1 n2 n3, new members n1 n2 n3 n4 n5", "yy-y-", ""},
		{"n0 n1", "yyyyy", "only 1 of 2 nodes"},
		{"n1 n2 n3", "-----", "only 0 of 3 nodes"},
		{"n2", "-----", "only 0 of 1 nodes"},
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
		require.Contains(t, checker.violations[0].Text, c.want)
	}
}

func TestCommit_OnlyVoterSavesBeforeTellingOthers(t *testing.T) {
	c := checkerOf("members n1, learners n2", "members n1, learners n2")

	c.decides(c.nodes[0], 2)
	require.Empty(t, c.violations)

	c.sending(c.nodes[0], []core.Message{{To: "n2", RPC: core.RPC{Kind: core.AppendEntries, LeaderCommit: 2}}})
	want := "n1 tells n2 that index 2 is committed, but has persisted only 1 entries"
	require.Equal(t, []Violation{{Property: core.Durability, Text: want}}, c.violations)
}

func TestCommit_FollowerNeedsLeader(t *testing.T) {
	for _, decided := range []bool{true, false} {
		c := checkerOf("n1 n2 n3; -", "n1 n2 n3; -", "n1 n2 n3; -")
		if decided {
			member := c.nodes[0].core.(*toy.Member)
			member.Role = core.Leader
			member.Term = 1
			c.stepped(c.nodes[0])
			member.Commit = 2
			c.stepped(c.nodes[0])
		}
		c.commits(c.nodes[1], 2)
		if decided {
			require.Empty(t, c.violations)
		} else {
			want := "n2 commits index 1, which no leader has committed"
			require.Equal(t, []Violation{{Property: core.Durability, Text: want}}, c.violations)
		}
	}
}

func TestConfiguration_NodeUsesLatestInItsLog(t *testing.T) {
	const joint = "joint: old members n1 n2, new members n1"
	for _, config := range []string{"members n1 n2", "members n1", joint} {
		c := checkerOf("members n1 n2, leaving n2; " + joint + "; -")
		c.nodes[0].core.(*toy.Member).Latest = parseConfig(config)
		c.usesLatestConfig(c.nodes[0])
		if config == joint {
			require.Empty(t, c.violations)
		} else {
			want := `n1 uses configuration "` + config + `", but the latest in its log is "` + joint + `"`
			require.Equal(t, []Violation{{Property: core.LatestConfiguration, Text: want}}, c.violations)
		}
	}
}

func TestSnapshot_HasConfigurationOfItsIndex(t *testing.T) {
	for _, config := range []string{"n1 n2", "n1"} {
		c := checkerOf("n1 n2; -; n1")
		n := c.nodes[0]
		n.machine.Index = 2
		n.machine.Term = 1
		c.tookSnapshot(n, core.Snapshot{Index: 2, Term: 1, Config: parseConfig(config)})
		if config == "n1 n2" {
			require.Empty(t, c.violations)
		} else {
			want := `n1 takes snapshot 2@1 with configuration "members n1", ` +
				`but its log at that index has "members n1 n2"`
			require.Equal(t, []Violation{{Property: core.LatestConfiguration, Text: want}}, c.violations)
		}
	}
}

func TestLogMatching_ComparesConfigurations(t *testing.T) {
	c := checkerOf("n1", "n2")
	require.Len(t, c.violations, 1)
	require.Equal(t, core.LogMatching, c.violations[0].Property)
}

// healthy returns a simulation without faults, in which n1 leads and all nodes are up to date.
func healthy(log string) *simulation {
	c := checkerOf(log, log, log)
	s := &simulation{algorithm: toy.WithMembers(), nodes: c.nodes, checker: *c, healedAt: 1, now: 10 * stablePeriod}
	s.clients.done = true
	for _, n := range c.nodes {
		n.state.CommitIndex = uint64(len(n.chain))
		n.machine.Index = uint64(len(n.chain))
	}
	s.operator.leader = s.nodes[0]
	s.nodes[0].state.Role = core.Leader
	s.nodes[0].state.Term = 1
	return s
}

func TestRecovered_LeaderMustStay(t *testing.T) {
	s := healthy("n1 n2")
	s.nodes[2].chain = nil // n3 isn't a member
	s.watchRecovery()
	require.False(t, s.recovered)
	s.now += stablePeriod + 1
	s.watchRecovery()
	require.True(t, s.recovered)
	require.Empty(t, s.checker.violations)

	s = healthy("n1 n2")
	s.now = s.healedAt + stablePeriod - 1
	s.watchRecovery()
	require.False(t, s.recovered)
	require.Zero(t, s.stableSince, "a late message may still arrive")

	for _, disturb := range []func(n *node){
		func(n *node) { n.state.Term++ },
		func(n *node) { n.state.Role = "follower" },
	} {
		s = healthy("n1 n2")
		s.watchRecovery()
		require.False(t, s.recovered)
		disturb(s.nodes[0])
		s.watchRecovery()
		require.Len(t, s.checker.violations, 1)
		require.Equal(t, core.StableLeadership, s.checker.violations[0].Property)
	}
}

func TestRecovered_NotDuringMembershipChange(t *testing.T) {
	for _, log := range []string{
		"members n1 n2, leaving n2", "joint: old members n1 n2, new members n1", "members n2 n3",
	} {
		s := healthy(log)
		require.Equal(t, "n1", s.laggard(), log)
		for _, n := range s.nodes {
			n.core.(*toy.Member).Latest = parseConfig(log)
		}
		s.checkEnd()
		want := `Convergence: n1 isn't up to date 10s after the last fault; n1 leads configuration "` + log + `"`
		require.Equal(t, want, s.checker.violations[0].String())
	}
	s := healthy("n1 n2 n3")
	s.nodes[1].state.CommitIndex = 0
	require.Equal(t, "n2", s.laggard())
	require.Equal(t, "n0", healthy("n0 n1").laggard(), "it doesn't exist")
}

func TestDrawVoters_CoversAllChanges(t *testing.T) {
	seen := map[string]bool{}
	sizes := map[int]bool{}
	for seed := range uint64(50) {
		s := bootstrapped(seed)
		require.LessOrEqual(t, len(s.nodes), maxNodes)
		current := s.checker.latestConfig(s.nodes[0]).Voters
		isCurrent := func(id string) bool { return slices.Contains(current, id) }

		for range 50 {
			voters := s.drawVoters()
			require.NotEmpty(t, voters)
			require.True(t, slices.IsSorted(voters))
			require.Len(t, slices.Compact(slices.Clone(voters)), len(voters))
			sizes[len(voters)] = true
			for what, there := range map[string]bool{
				"the same":           slices.Equal(voters, current),
				"a new member":       !subset(voters, current),
				"one removed":        !subset(current, voters),
				"one missing":        slices.Contains(voters, missing),
				"the leader removed": !slices.Contains(voters, current[0]),
				"all new":            !slices.ContainsFunc(voters, isCurrent),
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
