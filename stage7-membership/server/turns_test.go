package server

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// When several things happen in one turn.

// Most tests deliver one message and let the node settle. A busy node finds several in its inbox, and their effects
// share one Ready. This test tries every pair of messages in every situation, using the lists below.
func TestTurn_SavesEverythingThatItPromises(t *testing.T) {
	must := rule.New(t, "even if it handles several messages in one turn, a node saves its term, vote and log before "+
		"it replies, so they survive a power failure (Figure 2, persistent state)")

	for _, situation := range situations {
		inputs := slices.Concat(messages, situation.replies)
		for i, first := range slices.Concat(inputs, minorInputs, []input{largeInput}) {
			seconds := inputs
			if isMinorOrLarge := i >= len(inputs); isMinorOrLarge {
				seconds = situation.replies
			}
			for _, second := range append(seconds, nothing) {
				name := fmt.Sprintf("%s receives %s, then %s", situation.name, first.name, second.name)
				tryScript(t, must, name, func(s *script) {
					situation.play(s)

					first.play(s)
					second.play(s)
					s.checkTurn()

					// Some mistakes show only later, so n1 must also handle an ordinary turn correctly.
					s.sendCommitted()
					s.checkTurn()

					// A restart makes n1 forget its commit index, so it needs a heartbeat to rebuild its store.
					s.crash("n1")
					s.stopListening()
					s.n = s.start("n1")
					s.sendEntries(s.last(), s.last())
					s.requireState()
					require.Equal(s.t, s.last(), s.status("n1").AppliedIndex, "n1's applied index after its restart")
				})
			}
		}
	}
}

// Once the request has reached the leader, n1, its followers still receive its new messages but don't reply to them.
// For all n1 knows, they may commit its entries without it, or follow a new leader that has accepted other writes.
func TestRequest_ResponseIsTrueHoweverLeadershipEnds(t *testing.T) {
	must := rule.New(t, "whatever happens to a leader while a request waits, it never reports an unconfirmed "+
		"success, or a definite failure for a request that may still take effect (§8)")

	for _, leader := range leaders {
		for _, request := range requests {
			for _, ending := range endings {
				for _, when := range []string{"in the same turn", "in the next turn", "after a late reply"} {
					name := fmt.Sprintf("%s gets %s, and %s, %s", leader.name, request.name, when, ending.name)
					tryScript(t, must, name, func(s *script) {
						leader.play(s)
						lateReply := s.reply // n2's reply to a message that n1 sent before the request
						lastContact := time.Now()
						time.Sleep(tick / 2) // so that n1's store ages, but no tick starts a turn

						r := request.make(s)
						r.TimeoutMS = uint64(tick.Milliseconds())
						sent := s.send("n1", r)
						require.True(s.t, len(sent.response) == 0 || r.Kind() == api.Admin, "the request must wait")
						s.n.mu.Lock()
						added := s.n.core.Entries(s.last())
						s.log = append(s.log, added...)
						mayTakeEffect := len(added) > 0 || s.n.core.Status().Transferee != raft.None
						s.n.mu.Unlock()

						if when != "in the same turn" {
							s.turn()
						}
						if when == "after a late reply" {
							s.reply = lateReply
							s.acknowledge()
						}
						ending.play(s)
						resp := s.receive(sent)

						switch {
						case !resp.OK:
							require.False(s.t, mayTakeEffect && resp.Error.Definite(),
								"the response %s is a definite failure, but the request may take effect", show(resp))
						case r.Kind() == api.Write:
							require.Contains(s.t, s.log[:s.commit], added[0], "a successful write must be committed")
						case r.MaxStalenessMS != nil:
							require.GreaterOrEqual(s.t, uint64(s.commit), r.MinIndex, "MinIndex must be committed")
							requireFound(s.t, s.valueAt(s.commit), resp)
							bound := time.Duration(*resp.StalenessMS) * time.Millisecond
							require.GreaterOrEqual(s.t, bound, time.Since(lastContact), "n1 understates its staleness")
						default:
							s.t.Fatalf("the response is %s, but no majority has confirmed it", show(resp))
						}
					})
				}
			}
		}
	}
}

// An input is something that a script does to n1.
type input struct {
	name string
	play func(s *script)
}

// situations lists what n1 may be doing when a turn begins, and the replies that it's waiting for.
var situations = []struct {
	name    string
	replies []input
	play    func(s *script)
}{
	{"a follower", nil, func(s *script) {}},
	{"a node that is starting an election", nil, (*script).campaign},
	{"a candidate", []input{{"a vote", (*script).grantVote}}, func(s *script) { s.campaign(); s.turn() }},
	{"a pre-candidate", []input{{"a pre-vote", (*script).grantPreVote}}, func(s *script) {
		s.tickUntil(raft.PreCandidate)
		s.turn()
	}},
	{"a leader with one write in flight and one unsaved", []input{acknowledgment}, func(s *script) {
		s.establish()
		s.propose()
	}},
	{"a new leader that has an unsaved write and is starting a snapshot", []input{acknowledgment}, func(s *script) {
		s.takeOver()
		s.propose()
		s.wantSnapshot()
	}},
	{"a follower that is starting a snapshot", nil, (*script).wantSnapshot},
	{"a follower that is finishing a snapshot", nil, func(s *script) {
		s.wantSnapshot()
		s.turn()
		require.Len(s.t, s.n.snapshots.written, 1, "n1 must have written a snapshot")
	}},
}

var (
	nothing        = input{"nothing", func(s *script) {}}
	acknowledgment = input{"an acknowledgment", (*script).acknowledge}
)

// messages lists what n1 may find in its inbox.
var messages = []input{
	{"a new entry", func(s *script) {
		s.follow()
		s.log = append(s.log, s.write(s.last()+1))
		s.sendEntries(s.last()-1, s.last())
	}},
	{"a new entry that is already committed", (*script).sendCommitted},
	{"a heartbeat that commits its log", func(s *script) {
		s.follow()
		s.commit = s.last()
		s.sendEntries(s.last(), s.last())
	}},
	{"an entry that it already has", func(s *script) {
		s.follow()
		index := min(s.commit+1, s.last())
		s.sendEntries(index-1, index)
	}},
	{"an entry that replaces its uncommitted ones", func(s *script) {
		s.replaceAfter(s.commit)
		s.sendEntries(s.commit, s.last())
	}},
	{"a heartbeat from a new leader with a different log", func(s *script) {
		s.newTerm()
		s.from("n2", raft.Message{AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.last() + 1, PrevLogTerm: s.hard.Term, LeaderCommit: s.last() + 1,
		}})
	}},
	{"a vote request in the same term", func(s *script) { s.askForVote("n3", s.last()) }},
	{"a vote request in a new term", func(s *script) { s.newTerm(); s.askForVote("n2", s.last()) }},
	{"a vote request from a node that is behind", func(s *script) { s.newTerm(); s.askForVote("n2", s.last()-1) }},
	{"a snapshot that is ahead of its log", (*script).sendNewSnapshot},
	{"a snapshot that replaces its uncommitted entries", func(s *script) {
		s.replaceAfter(s.commit)
		s.sendSnapshot(s.last())
	}},
	{"a snapshot of entries that it already has", func(s *script) { s.follow(); s.sendSnapshot(s.last() - 1) }},
	{"a new configuration", func(s *script) {
		s.follow()
		s.commit = s.last() // a leader commits one configuration before it appends the next
		s.log = append(s.log, s.move(s.last()+1))
		s.sendEntries(s.commit, s.last())
	}},
	{"a request to take over", func(s *script) {
		s.follow()
		s.sendEntries(s.last(), s.last())
		s.from("n2", raft.Message{TimeoutNow: &raft.TimeoutNow{}})
		s.expectCandidate()
	}},
}

// minorInputs lists inputs that leave n1's log alone. Pairing them with every message would take too long, so they are
// followed only by the replies that n1 is waiting for.
var minorInputs = []input{
	inNewTerm("a rejection", raft.Message{AppendEntriesReply: &raft.AppendEntriesReply{}}),
	inNewTerm("a refused vote", raft.Message{RequestVoteReply: &raft.RequestVoteReply{}}),
	inNewTerm("a snapshot reply", raft.Message{InstallSnapshotReply: &raft.InstallSnapshotReply{}}),
	inNewTerm("a pre-vote request", raft.Message{RequestVote: &raft.RequestVote{PreVote: true, Force: true}}),
	inNewTerm("a refused pre-vote", raft.Message{RequestVoteReply: &raft.RequestVoteReply{PreVote: true}}),
	inNewTerm("a request to take over", raft.Message{TimeoutNow: &raft.TimeoutNow{}}),
	{"a repeated init", func(s *script) { require.Nil(s.t, s.n.Init(s.changeOf("+n1 +n2 +n3").Add)) }},
}

// largeInput gives n1 more to save in one turn than a batch can hold. It's too slow to be paired with every message.
var largeInput = input{"two batches of entries", func(s *script) {
	s.follow()
	command := commandFor(put("y", strings.Repeat("v", maxBatch/2)))
	for range 2 {
		s.log = append(s.log, raft.Entry{Index: s.last() + 1, Term: s.hard.Term, Command: command})
		s.sendEntries(s.last()-1, s.last())
	}
}}

// inNewTerm returns an input that delivers m from a newer term, which n1 must adopt.
func inNewTerm(name string, m raft.Message) input {
	return input{name + " in a new term", func(s *script) { s.newTerm(); s.from("n2", m) }}
}

// leaders lists the states in which a request may find a leader.
var leaders = []input{
	{"a new leader", (*script).takeOver},
	{"a leader with a write in flight", (*script).establish},
	{"a leader that is leaving n2 as the only voter", func(s *script) {
		s.establish()
		require.NoError(s.t, s.n.core.ChangeMembers(slices.Clone(s.n.config.Voters[1:2])))
		s.turn()
		for range 2 { // n1 commits the first two of the change's three configurations
			s.acknowledge()
			s.turn()
		}
		require.Len(s.t, s.n.config.Voters, 1, "n1 must have appended the last configuration")
		s.log = s.n.core.Entries(0)
	}},
}

// requests lists the kinds of request that wait for other nodes.
var requests = []struct {
	name string
	make func(s *script) api.Request
}{
	{"a write", func(*script) api.Request { return put("x", "1") }},
	{"a stale read that needs its last entry", func(s *script) api.Request { return getAfter(uint64(s.last()), tick) }},
	{"a linearizable read", func(*script) api.Request { return get("x") }},
	{"a linearizable read from a client that has seen every committed entry", func(s *script) api.Request {
		return s.asClient(api.Request{ID: 7, Op: api.Get, Key: "x", MinIndex: uint64(s.commit)})
	}},
	{"a request to remove n3", func(s *script) api.Request { return s.changeOf("-n3") }},
	{"a request to remove a node that is already gone", func(s *script) api.Request { return s.changeOf("-n4") }},
	{"a request to hand over to n3", func(*script) api.Request { return transfer("n3") }},
	{"a request to hand over to itself", func(*script) api.Request { return transfer("n1") }},
}

// endings lists the ways in which a leader may lose its followers or stop leading.
var endings = []input{
	{"its followers fall silent", func(s *script) {}},
	{"it is shut down", func(s *script) { s.n.Close() }},
	{"its disk fails", func(s *script) {
		s.disks["n1"].SetFault(memdisk.Nth(1, syscall.EIO, memdisk.Sync))
		s.propose() // in case n1 has nothing else to save
	}},
	inNewTerm("it receives a rejection", raft.Message{AppendEntriesReply: &raft.AppendEntriesReply{}}),
	{"a new leader commits its log", (*script).sendCommitted},
	{"a new leader replaces its uncommitted entries", func(s *script) {
		s.replaceAfter(s.commit)
		s.sendEntries(s.commit, s.last())
	}},
	{"a new leader commits another entry in the place of its last one", func(s *script) {
		s.replaceAfter(s.last() - 1)
		s.commit = s.last()
		s.sendEntries(s.last()-1, s.last())
	}},
	{"its quorum check fails", func(s *script) { s.tickUntil(raft.Follower) }},
	{"a new leader sends a snapshot that covers its log", (*script).sendNewSnapshot},
	{"a new leader sends a snapshot without its last entry", func(s *script) {
		s.replaceAfter(s.last() - 1)
		s.sendSnapshot(s.last())
	}},
}

// checkTurn makes n1 take a turn, and then checks its replies, its log file and its state. The disk's fault hook
// injects no error here. It lets us pause n1 just before an fsync, and check that it hasn't promised anything yet.
func (s *script) checkTurn() {
	before := s.n.state()
	did := map[memdisk.Op]bool{}
	s.disks["n1"].SetFault(func(op memdisk.Op, name string) error {
		if name == takenPath {
			return nil // no reply depends on n1's own snapshot
		}
		if op == memdisk.SyncDir { // a new log file has replaced the old one, so it must already be complete
			s.requireSaved()
		}
		did[op] = true
		if op == memdisk.Sync {
			for _, m := range s.arrived() {
				if m.AppendEntries != nil && m.Term == before.Term {
					continue // a leader may send entries while it saves them, once its term is on disk (D§10.2.1)
				}
				s.t.Fatalf("n1 sent %q before its fsync", m)
			}
			require.Equal(s.t, before, s.n.state(), "requests must not see n1's new state before its fsync")
		}
		return nil
	})

	promises := distinct(s.promises)
	s.turn()
	s.disks["n1"].SetFault(nil)

	require.True(s.t, did[memdisk.Sync] || !did[memdisk.Write], "n1 must sync what it has written")
	require.Equal(s.t, promises, promisesIn(s.arrived()), "the promises that n1 made in its replies")
	s.requireSaved()
	s.requireState()
}

// requireSaved checks that n1's log file contains what the script expects.
func (s *script) requireSaved() {
	saved := s.readLog()
	require.Equal(s.t, s.hard, saved.HardState, "the saved term and vote")

	index := saved.Snapshot.LastIncludedIndex
	require.LessOrEqual(s.t, index, s.commit, "the saved snapshot must cover only committed entries")
	require.Equal(s.t, s.log[index:], append([]raft.Entry{}, saved.Entries...), "the saved log")
	if index > 0 {
		require.Equal(s.t, s.termAt(index), saved.Snapshot.LastIncludedTerm, "the saved snapshot's term")
		require.Equal(s.t, string(encode(s.storeAt(index).Freeze())), string(saved.Snapshot.Data), "the saved store")
		require.Equal(s.t, s.configAt(index), saved.Snapshot.Config, "the saved snapshot's configuration")
	}
}

// requireState checks that n1's state in memory, including its store, is what the script expects.
func (s *script) requireState() {
	const format = "%v in term %d, with a log up to %d@%d"
	got := s.n.state()
	require.Equal(s.t,
		fmt.Sprintf(format, s.role, s.hard.Term, s.last(), s.termAt(s.last())),
		fmt.Sprintf(format, got.Role, got.Term, got.LastIndex, got.LastTerm), "n1's state")
	require.Equal(s.t, s.hard.VotedFor, s.n.core.Inspect().VotedFor, "n1's vote")
	require.Equal(s.t, s.configAt(s.last()), *got.config, "n1's configuration")

	require.LessOrEqual(s.t, got.CommitIndex, s.commit, "n1 must commit only what a majority has stored")
	require.Equal(s.t, got.CommitIndex, got.AppliedIndex, "n1 must have applied every entry up to its commit index")
	require.Equal(s.t, s.valueAt(got.AppliedIndex), s.value("n1", "x"), "the writes in n1's store")
}
