package sim

import (
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/internal/toy"
	"raftworkbook/common/check/rule"
)

func (v Violation) String() string { return string(v.Property) + ": " + v.Text }

func safe(a core.Algorithm) setup     { return setup{algorithm: a} }
func unsafely(a core.Algorithm) setup { return setup{algorithm: a, unsafe: true} }

// violations runs seeds until a violation contains want, and returns all violations so far.
func violations(a core.Algorithm, unsafe bool, want string) (all string) {
	for seed := range uint64(200) {
		for _, v := range (setup{algorithm: a, unsafe: unsafe}).simulate(seed, false).checker.violations {
			all += v.String() + "\n"
			if strings.Contains(v.String(), want) {
				return all
			}
		}
	}
	return all
}

func TestSimulation_CorrectAlgorithmPasses(t *testing.T) {
	for seed := range uint64(50) {
		require.Empty(t, safe(toy.Algorithm("")).simulate(seed, false).checker.violations, "seed %d", seed)
		require.Empty(t, safe(toy.WithSnapshots("")).simulate(seed, false).checker.violations,
			"seed %d, with snapshots", seed)
	}
}

// Every check must be seen to catch a bug, since otherwise the check itself might be broken.
func TestChecker_FindsEachBug(t *testing.T) {
	for _, c := range []struct{ bug, want string }{
		{"leads a term twice", "has already led that term"},
		{"starts as leader", "as soon as it starts"},
		{"leader overwrites its log", "Leader Append-Only: n"},
		{"follower changes entries", "but their logs up to that entry differ"},
		{"persists an entry twice", "Log Matching: n"},
		{"new leader drops its last entry", "which was committed in term"},
		{"commits entries it lacks", "has commit index"},
		{"applies a different command", "which differs from its log"},
		{"overwrites committed entries", "which is committed"},
		{"commits without a majority", "nodes have persisted it"},
		{"doesn't persist the term", "but has persisted only term 0"},
		{"sends before it persists", "entries"},
		{"keeps conflicting entries", "but its log up to that index differs from the leader's"},
		{"restarts in an old term", "starts in term"},
		{"restarts without its last entry", "but its saved log ends at"},
		{"drops its last entry in memory", "but its saved log ends at"},
		{"changes an entry in memory", "in its log, which differs from its disk"},
		{"persists with a gap", "but not the entry before it"},
		{"decreases the commit index", "goes back from term"},
		{"goes back to old terms", "goes back from term"},
		{"persists an old term", "persists term 1 after"},
		{"applies twice", "Apply Order: n"},
		{"followers never commit", "isn't up to date 30s after the last fault"},
		{"never commits", "Liveness: nothing new is committed 30s after the last fault"},
		{"panics", "No Panic: panic: toy panic\n"},
		{"is always ready", "never stops returning work from Ready"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			require.Contains(t, violations(toy.Algorithm(c.bug), false, c.want), c.want)
		})
	}
}

func TestChecker_ShowsWhereCorePanics(t *testing.T) {
	found := violations(toy.Algorithm("panics"), false, "toy panic")
	require.Regexp(t, `toy panic\n    .*/toy\.go:\d+, in \(\*Core\)\.Tick`, found)
	require.NotContains(t, found, "/check/sim/")
}

func TestChecker_DoesNotBlameDiskForSecondVote(t *testing.T) {
	c := newChecker(nil, false)
	voter := &node{replica: replica{id: "n1"}}

	c.voting(voter, &core.Message{Term: 1, Vote: "n2"})
	c.voting(voter, &core.Message{Term: 1, Vote: "n3"})
	require.Contains(t, c.failure.headline(), "One Vote Per Term is violated")
}

func TestChecker_FindsEachSnapshotBug(t *testing.T) {
	for _, c := range []struct{ bug, want string }{
		{"takes a snapshot beyond the applied index", "State Machine Safety: n"},
		{"compacts too much", "Durability: n"},
		{"compacts the end of the log", "drops the end of its log"},
		{"changes entries as it compacts", "in a compacted log, which differs"},
		{"installs an old snapshot", "Monotonicity: n"},
		{"drops entries after a snapshot", "which is committed"},
		{"sends part of a snapshot", "which isn't the result of the committed entries"},
		{"sends a snapshot with a wrong index", "entries are committed"},
		{"acknowledges a snapshot but ignores it", "entries"},
		{"skips an entry after a snapshot", "Apply Order: n"},
		{"restarts with applied index 0", "starts with applied index 0"},
		{"drops its log without a snapshot", "has dropped its log up to"},
		{"keeps conflicting entries", "but its log up to that index differs from the leader's"},
		{"restarts without its last entry", "but its saved log ends at"},
		{"changes an entry in memory", "in its log, which differs from its disk"},
		{"applies a different command", "which differs from its log"},
		{"commits without a majority", "nodes have persisted it"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			require.Contains(t, violations(toy.WithSnapshots(c.bug), false, c.want), c.want)
		})
	}
}

func TestUnsafeFailover_ViolatesOnlyWhatItCan(t *testing.T) {
	for seed := range uint64(50) {
		s := unsafely(toy.Algorithm("")).simulate(seed, false)
		require.False(t, s.checker.failed, "seed %d: %v", seed, s.checker.violations)
	}
	require.True(t, unsafely(toy.Algorithm("doesn't persist the term")).simulate(1, false).checker.failed)
	for _, want := range []string{
		"which was committed in term",
		"commits in term",
		"that differ from the committed ones",
		"Durability: n",
		"Convergence: n",
		"Liveness: nothing",
		"was acknowledged, but isn't in the log",
	} {
		require.Contains(t, violations(toy.Algorithm(""), true, want), want)
	}
}

func TestOutcomes_MatchTheFinalLog(t *testing.T) {
	at := func(sent, answered int) request { return request{acknowledged, sent, answered} }
	for _, c := range []struct {
		name     string
		requests []request
		log      string // request numbers, - for an empty entry
		want     string
	}{
		{"in order", []request{at(1, 2), at(3, 4)}, "- 0 - 1", ""},
		{"concurrent", []request{at(1, 4), at(3, 5)}, "1 0", ""},
		{"answered and sent in one event", []request{at(1, 3), at(3, 5)}, "1 0", ""},
		{"reordered", []request{at(1, 2), at(3, 4)}, "1 0",
			"command 0 was acknowledged before command 1 was sent, but comes later in the log"},
		{"reordered after an unknown outcome", []request{at(1, 2), {unknown, 3, 0}}, "1 0",
			"command 0 was acknowledged before command 1 was sent, but comes later in the log"},
		{"lost", []request{at(1, 2)}, "-", "command 0 was acknowledged, but isn't in the log"},
		{"applied twice", []request{at(1, 2)}, "0 0", "command 0 was sent once, but is in the log 2 times"},
		{"unknown", []request{{unknown, 1, 0}, {unknown, 2, 0}}, "1", ""},
		{"unknown and applied twice", []request{{unknown, 1, 0}}, "0 0",
			"command 0 was sent once, but is in the log 2 times"},
		{"rejected", []request{{rejected, 1, 0}}, "-", ""},
		{"rejected but applied", []request{{rejected, 1, 0}}, "0",
			"command 0 is in the log, but its client was told that it isn't"},
		{"never sent", nil, "0", `the log has "0" at 1@1, which no client proposed`},
		{"not a command", []request{at(1, 2)}, "0 x", `the log has "x" at 2@1, which no client proposed`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := simulation{clients: clients{requests: c.requests}}
			var log []core.Entry
			for i, word := range strings.Fields(c.log) {
				log = append(log, core.Entry{Index: uint64(i) + 1, Term: 1, Command: []byte(strings.Trim(word, "-"))})
			}
			s.checkOutcomes(log)
			if c.want == "" {
				require.Empty(t, s.checker.violations)
			} else {
				require.Equal(t, []Violation{{core.WriteOutcome, 0, c.want}}, s.checker.violations)
			}
		})
	}
}

func TestSeed_ReplaysExactly(t *testing.T) {
	for seed := range uint64(5) {
		first := safe(toy.Algorithm("")).simulate(seed, true)
		second := safe(toy.Algorithm("")).simulate(seed, true)
		require.Equal(t, first.text(first.events), second.text(second.events))
		require.Equal(t, first.checksum, safe(toy.Algorithm("")).simulate(seed, false).checksum,
			"tracing changes nothing")
		require.NotEqual(t, first.checksum, safe(toy.Algorithm("")).simulate(seed+5, false).checksum)
	}
}

// lastNodeFirst is a core that sorts its outgoing messages in reverse order of their receivers.
type lastNodeFirst struct{ *toy.Core }

func (c lastNodeFirst) Ready() (core.Ready, bool) {
	rd, ok := c.Core.Ready()
	slices.SortStableFunc(rd.Messages, func(a, b core.Message) int { return strings.Compare(b.To, a.To) })
	return rd, ok
}

func TestSeed_OrderOfReceiversDoesNotMatter(t *testing.T) {
	a := toy.Algorithm("")
	other := a
	other.Start = func(o core.Options, disk []any) core.Core { return lastNodeFirst{a.Start(o, disk).(*toy.Core)} }
	for seed := range uint64(5) {
		require.Equal(t, safe(a).simulate(seed, false).checksum, safe(other).simulate(seed, false).checksum)
	}
}

// randomAlgorithm behaves differently in each run.
func randomAlgorithm() core.Algorithm {
	starts := 0
	a := toy.Algorithm("")
	start := a.Start
	a.Start = func(o core.Options, disk []any) core.Core {
		starts++
		o.HeartbeatTicks = 1 + starts%7
		return start(o, disk)
	}
	return a
}

// A fakeTest is a testing.TB that captures logs and failures without failing the real test.
type fakeTest struct {
	testing.TB
	output string
}

func (r *fakeTest) Fatal(args ...any) {
	r.output += fmt.Sprintln(args...)
	runtime.Goexit()
}

func (r *fakeTest) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }
func (r *fakeTest) Log(args ...any)                   { r.output += fmt.Sprintln(args...) }
func (r *fakeTest) Logf(format string, args ...any)   { r.Log(fmt.Sprintf(format, args...)) }

// record runs test with a fakeTest and returns the output.
func record(t *testing.T, test func(t testing.TB)) string {
	t.Setenv("TMPDIR", t.TempDir()) // a report leaves a recording there
	r := &fakeTest{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.output
}

// The name matters, because only long tests take their seeds from RAFT_SOAK.
func TestSoak_ReportsSeedOutsideUsualRange(t *testing.T) {
	t.Setenv("RAFT_SOAK", "3")

	report := record(t, func(t testing.TB) { Run(t, randomAlgorithm(), 3, 0) })
	require.Regexp(t, `To replay it: RAFT_SOAK=1 go test \S+ -run TestSoak_\w+ -seed=2000001\n`, report)
}

func TestRun_ReplayKeepsReadersOverlay(t *testing.T) {
	usual := flag.CommandLine
	defer func() { flag.CommandLine = usual }()
	flag.CommandLine = flag.NewFlagSet("", flag.PanicOnError)
	flag.Bool(rule.MineFlag, false, "")

	report := record(t, func(t testing.TB) { Run(t, randomAlgorithm(), 3, 0) })

	require.Contains(t, report, "To replay it: add -run "+t.Name()+" -seed=1 to the same command.\n")
}

func TestRun_ReportsSeeds(t *testing.T) {
	broken := toy.Algorithm("doesn't persist the term")
	start := broken.Start
	// Wrap Start so that the report names this package instead of package toy.
	broken.Start = func(o core.Options, disk []any) core.Core { return start(o, disk) }

	for _, c := range []struct {
		name, want string
		test       func(t testing.TB)
	}{
		{"count", "3 seeds, ", func(t testing.TB) { Run(t, toy.Algorithm(""), 3, 0) }},
		{"single", "1 seeds, ", func(t testing.TB) { Run(t, toy.Algorithm(""), 3, 7) }},
		{"failure", "✗ Log Matching is violated: n1 persists 1@1", func(t testing.TB) { Run(t, broken, 3, 0) }},
		{"replay", "go test raftworkbook/common/check/sim -run TestRun_ReportsSeeds/replay -seed=1\n",
			func(t testing.TB) { Run(t, broken, 3, 0) }},
		{"replay of one seed", "run the same command again", func(t testing.TB) { Run(t, broken, 3, 7) }},
		{"schedule", "1  n1  is told to lead  leader t1", func(t testing.TB) { Run(t, broken, 3, 0) }},
		{"nondeterminism", "Determinism is violated", func(t testing.TB) { Run(t, randomAlgorithm(), 3, 0) }},
		{"unsafe failover", "was acknowledged, but isn't in the log",
			func(t testing.TB) { RunUnsafe(t, toy.Algorithm(""), 20, 0) }},
		{"failure with unsafe failover", "Log Matching is violated",
			func(t testing.TB) { RunUnsafe(t, broken, 3, 0) }},
		{"no loss", "no acknowledged write was lost in 10 seeds",
			func(t testing.TB) { RunUnsafe(t, toy.Algorithm("never commits"), 10, 0) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Contains(t, record(t, c.test), c.want)
		})
	}
}

func TestRun_SavesRecordingOfFailure(t *testing.T) {
	report := record(t, func(t testing.TB) { Run(t, toy.Algorithm("doesn't persist the term"), 3, 0) })

	page := regexp.MustCompile(`To watch it: \S+ (.*)`).FindStringSubmatch(report)
	require.NotNil(t, page, report)
	require.FileExists(t, page[1])
}

func TestReport_TellsWhenTheTraceDiffers(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // a report leaves a recording there
	a := toy.Algorithm("doesn't persist the term")
	failed := safe(a).simulate(7, false)
	require.NotContains(t, failed.report(safe(a).simulate(7, true)).Problem, "different run")
	require.Contains(t, failed.report(safe(toy.Algorithm("")).simulate(7, true)).Problem, "different run")
}

func TestSimulation_CoversAllEvents(t *testing.T) {
	var b strings.Builder
	for seed := range uint64(10) {
		s := safe(toy.WithSnapshots("")).simulate(seed, true)
		b.WriteString(s.text(s.events))
	}
	for _, want := range []string{
		"tick\n", "LOST\n", "DUPLICATED\n", "lead\n", ": not the leader\n", "propose ", "because   told to lead\n",
		"pause\n", "resume\n", "start\n", "crash\n", "cut       n", "partition ", "heal\n",
		"persist   snapshot ", "compact   snapshot ", "recv      n1 snapshot ",
	} {
		require.Contains(t, b.String(), want)
	}
}

// Before the project's fifth step, a correct core has no no-op, so the clients send a limited number of commands in its
// place. The operator's record of the leader outlasts that leader, and those commands must not be wasted on it.
func TestClients_KeepCommandsForLeaderWithoutNoOp(t *testing.T) {
	s := setup{algorithm: toy.Algorithm("has no no-op"), level: Repair}.newSimulation(1, false)
	s.Batching = 0
	s.startCluster()
	s.clients.done = true
	n := s.nodes[0]
	s.operator.leader = n
	runFor := func(d time.Duration) {
		for end := s.now + d; s.now < end; {
			s.runNextEvent()
		}
	}

	s.input(n, func() { n.core.(*toy.Core).Term = 5 }) // as if a candidate had deposed it
	runFor(time.Second)
	require.NotEqual(t, core.Leader, n.state.Role)
	require.Less(t, n.state.LastTerm, n.state.Term)
	for range maxExtra {
		s.sendLastRequest()
	}

	s.makeLeader(n)
	runFor(time.Second)
	require.Equal(t, core.Leader, n.state.Role)
	require.Less(t, n.state.LastTerm, n.state.Term, "the core must not append a no-op")

	s.sendLastRequest()
	runFor(time.Second)
	require.Equal(t, n.state.Term, n.state.LastTerm, "the new leader must get a command of its own term")
}

// A real event loop takes everything that has arrived before it asks for a Ready.
func TestNode_TakesSeveralInputsBeforeReady(t *testing.T) {
	s := safe(toy.Algorithm("")).newSimulation(1, true)
	s.Batching = 1000
	s.BatchDelay = span{time.Millisecond, time.Millisecond}
	n := s.nodes[0]
	s.start(n)
	for range 3 {
		s.input(n, n.replica.tick)
	}
	require.Len(t, n.inbox, 3)
	for len(n.inbox) > 0 {
		s.queue.pop().do()
	}
	require.Equal(t, 3, n.core.(*toy.Core).Ticks)
}

func TestSnapshot_IsRestoredOrInvalid(t *testing.T) {
	var m machine
	for i := range uint64(5) {
		m.apply(core.Entry{Index: i + 1, Term: 2, Command: []byte("x")})
	}
	for padding := range 50 {
		s := m.snapshot(padding)
		restored, ok := restore(s)
		require.True(t, ok)
		require.Equal(t, m, restored)
		for i := range s.Data {
			for _, bad := range []core.Snapshot{
				{Index: s.Index, Term: s.Term, Data: s.Data[:i]},
				{Index: s.Index, Term: s.Term, Data: append(s.Data[:i:i], s.Data...)},
				{Index: s.Index + 1, Term: s.Term, Data: s.Data},
				{Index: s.Index, Term: s.Term + 1, Data: s.Data},
			} {
				if string(bad.Data) == string(s.Data) && bad.Index == s.Index && bad.Term == s.Term {
					continue // this variant is identical to the valid snapshot
				}
				_, ok = restore(bad)
				require.False(t, ok, "padding %d: %q", padding, bad.Data)
			}
		}
	}
	_, ok := restore(core.Snapshot{})
	require.True(t, ok, "the empty state machine")
}

func TestConditions_CoverAllCombinations(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(500) {
		c := safe(toy.Algorithm("")).newSimulation(seed, false).conditions
		require.Equal(t, c, safe(toy.Algorithm("")).newSimulation(seed, false).conditions)
		for what, there := range map[string]bool{
			"loss":           c.Loss > 0,
			"duplicates":     c.Duplicate > 0,
			"late messages":  c.Late > 0,
			"order":          c.InOrder,
			"slow links":     c.Delay.max > fast.max,
			"slow disk":      c.Disk.max > fast.max,
			"small inbox":    c.Inbox < largeInbox,
			"uneven clocks":  c.UnevenClocks,
			"batching":       c.Batching > 0,
			"small messages": c.Options.MaxBatch < 100,
			"few messages":   c.Options.MaxInflight < 10,
			"large requests": c.Batch > 1,
			"failovers":      c.Failover > 0,
			"snapshots":      c.Snapshots > 0,
			"kept log":       c.Options.KeepBytes > 0,
			"new members":    c.NewMembers > 0,
			"transfers":      c.Transfer > 0,
		} {
			seen[what+": "+strconv.FormatBool(there)] = true
		}
		for _, kind := range faultKinds {
			seen[fmt.Sprint(kind, ": ", strings.Contains(fmt.Sprint(c.Faults), kind))] = true
		}
		seen[fmt.Sprint(len(c.Options.Nodes), " nodes")] = true
	}
	require.Len(t, seen, 2*(17+len(faultKinds))+7)
}

func TestQueue_KeepsOrderAtTheSameTime(t *testing.T) {
	var q queue
	var order []int
	for i := range 1000 {
		q.push(event{time.Duration(i * 7919 % 100), func() { order = append(order, i) }})
	}
	last := event{}
	for i := range 1000 {
		e := q.pop()
		e.do()
		require.LessOrEqual(t, last.at, e.at)
		if i > 0 && last.at == e.at {
			require.Less(t, order[i-1], order[i])
		}
		last = e
	}
	require.Empty(t, q)
}

func TestNetwork_InOrderNeverReorders(t *testing.T) {
	for _, inOrder := range []bool{true, false} {
		s := safe(toy.Algorithm("")).newSimulation(1, true)
		s.conditions = conditions{Delay: span{1, time.Second}, InOrder: inOrder, Inbox: largeInbox}
		to := s.nodes[1]
		to.core = &toy.Core{}
		to.calls = to.core
		to.paused = true
		for i := range 100 {
			s.deliver(s.nodes[0], to, &core.Message{Body: i})
		}
		for len(s.queue) > 0 {
			s.queue.pop().do()
		}

		reordered := false
		for i, call := range to.inbox {
			call()
			reordered = reordered || to.inputs[i].Message.Text != strconv.Itoa(i)
		}
		require.Equal(t, !inOrder, reordered)
	}
}

func TestSafeFailover_PicksMostUpToDateLogOfMajority(t *testing.T) {
	for _, c := range []struct {
		logs string // each node's last entry, followed by + if the node is down or - if it's paused
		want string
	}{
		{"1@1 2@1 1@1", "n2"},
		{"9@1 2@2 8@1", "n2"}, // a higher term beats a longer log
		{"1@1 2@1+ 1@1", "n1 or n3"},
		{"1@1 2@1- 2@1", "n3"},
		{"1@1 2@1- 2@1+", "none"},
		{"1@1 2@1 2@1+ 2@1+", "none"}, // half isn't a majority
		{"5@5", "n1"},
	} {
		for seed := range uint64(20) {
			s := safe(toy.Algorithm("")).newSimulation(seed, false)
			s.nodes = nil
			for i, word := range strings.Fields(c.logs) {
				n := &node{replica: replica{id: "n" + strconv.Itoa(i+1), core: &toy.Core{}}}
				n.paused = strings.HasSuffix(word, "-")
				if strings.HasSuffix(word, "+") {
					n.core = nil
				}
				_, err := fmt.Sscanf(word, "%d@%d", &n.state.LastIndex, &n.state.LastTerm)
				require.NoError(t, err)
				s.nodes = append(s.nodes, n)
			}

			picked := "none"
			if n := s.mostUpToDate(); n != nil {
				picked = n.id
			}
			require.Contains(t, c.want, picked)
		}
	}
}

// A leader may die before any other node learns its term. If the next leader used an earlier term and committed entries
// in it, the dead node's log would wrongly look more up-to-date when it came back.
func TestSafeFailover_OnlyUsesLaterTerms(t *testing.T) {
	s := safe(toy.Algorithm("")).newSimulation(1, false)
	s.Batching = 0
	for _, n := range s.nodes {
		s.start(n)
	}
	last := uint64(0)
	for i := range 20 {
		n := s.nodes[i%len(s.nodes)]
		s.makeLeader(n)
		require.Greater(t, n.state.Term, last)
		last = n.state.Term
		s.crash(n)
		s.start(n)
	}
}
