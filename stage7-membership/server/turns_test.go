package server

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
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
	must := rule.New(t, "whichever inputs share a turn, a node saves their effects before it replies, and still has "+
		"them after a power failure (Figure 2, persistent state)")

	for _, situation := range situations {
		for _, first := range messages {
			for _, second := range append(messages, nothing) {
				name := fmt.Sprintf("%s receives %s, then %s", situation.name, first.name, second.name)
				tryScript(t, must, name, func(s *script) {
					situation.play(s)

					first.play(s)
					second.play(s)
					s.checkTurn()

					// Some mistakes only show later, so n1 must also handle an ordinary turn correctly.
					s.unblockSnapshot()
					s.sendCommitted()
					s.checkTurn()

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

// n2 and n3 receive everything that n1 sends, but never reply to anything that it sends after the request has arrived.
// For all n1 knows, they may commit its entry without it, or they may have a new leader that has accepted other writes.
func TestRequest_ResponseIsTrueHoweverLeadershipEnds(t *testing.T) {
	must := rule.New(t, "whatever happens to a leader while a request waits, it reports neither a success that it "+
		"hasn't confirmed nor a definite failure that may still take effect (§8)")

	for _, leader := range leaders {
		for _, request := range requests {
			for _, event := range append(mishaps, messages...) {
				for _, when := range []string{"in the same turn", "in the next turn", "after a late reply"} {
					name := fmt.Sprintf("%s gets %s, and %s, %s", leader.name, request.name, when, event.name)
					tryScript(t, must, name, func(s *script) {
						leader.play(s)
						lateReply := s.reply
						lastContact := time.Now()
						time.Sleep(tick / 2)

						r := request.make(s)
						r.TimeoutMS = uint64(tick.Milliseconds())
						sent := s.send("n1", r)
						appended := s.n.core.Entries(s.last())
						mayTakeEffect := len(appended) > 0
						mayTakeEffect = mayTakeEffect || s.n.core.Status().Transferee != raft.None
						s.log = append(s.log, appended...)

						if when != "in the same turn" {
							s.turn()
							s.reply = lateReply
						}
						if when == "after a late reply" {
							s.acknowledge()
						}
						event.play(s)
						resp := s.receive(sent)

						switch {
						case !resp.OK:
							require.False(s.t, mayTakeEffect && resp.Error.Definite(),
								"the response is %s, but the request may still take effect", show(resp))
						case r.MaxStalenessMS != nil:
							require.GreaterOrEqual(s.t, uint64(s.commit), r.MinIndex, "the commit index")
							require.Equal(s.t, *s.storeAt(s.commit).Do(r).Value, *resp.Value, "the value of x")
							bound := time.Duration(*resp.StalenessMS) * time.Millisecond
							require.GreaterOrEqual(s.t, bound, time.Since(lastContact), "the staleness bound")
						default:
							committed := len(appended) > 0 && s.isCommitted(appended[0])
							require.True(s.t, committed, "the response is %s, but no majority confirmed it", show(resp))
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

// situations lists what n1 may be doing when a turn begins.
var situations = []input{
	{"a follower", func(s *script) {}},
	{"a node that is starting an election", (*script).campaign},
	{"a candidate", func(s *script) { s.campaign(); s.turn() }},
	{"a pre-candidate", func(s *script) { s.tickUntil(raft.PreCandidate); s.turn() }},
	{"a new leader", (*script).takeOver},
	{"a leader with one write in flight and one unsaved", func(s *script) {
		s.establish()
		s.propose()
		s.turn()
		s.propose()
	}},
	{"a follower that is starting a snapshot", (*script).wantSnapshot},
	{"a follower that is writing a snapshot", func(s *script) {
		s.snapshotBlocked = make(chan struct{})
		s.t.Cleanup(s.unblockSnapshot)
		s.wantSnapshot()
		s.checkTurn()
		require.True(s.t, s.n.snapshots.writing && len(s.n.snapshots.written) == 0, "n1 must be writing a snapshot")
	}},
	{"a leader that has an unsaved write and is finishing a snapshot", func(s *script) {
		s.takeOver()
		s.wantSnapshot()
		s.turn()
		require.Len(s.t, s.n.snapshots.written, 1, "n1 must have written a snapshot")
		s.propose()
	}},
}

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
		s.newTerm()
		s.log = append(s.log[:s.commit], s.write(s.commit+1))
		s.sendEntries(s.commit, s.last())
	}},
	{"a heartbeat from a new leader with a different log", func(s *script) {
		s.newTerm()
		s.from("n2", raft.Message{AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.last() + 1, PrevLogTerm: s.hard.Term, LeaderCommit: s.last() + 1,
		}})
	}},
	{"an acknowledgment", (*script).acknowledge},
	{"a vote", (*script).grantVote},
	{"a vote request in the same term", func(s *script) { s.askForVote("n3", s.last()) }},
	{"a vote request in a new term", func(s *script) { s.newTerm(); s.askForVote("n2", s.last()) }},
	{"a vote request from a node that is behind", func(s *script) { s.newTerm(); s.askForVote("n2", s.last()-1) }},
	{"a snapshot that is ahead of its log", func(s *script) {
		s.follow()
		s.log = append(s.log, s.write(s.last()+1), s.move(s.last()+2))
		s.sendSnapshot(s.last())
	}},
	{"a snapshot that replaces its uncommitted entries", func(s *script) {
		s.newTerm()
		s.log = append(s.log[:s.commit], s.write(s.commit+1))
		s.sendSnapshot(s.last())
	}},
	{"a snapshot of entries that it already has", func(s *script) { s.follow(); s.sendSnapshot(s.last() - 1) }},
	{"a new configuration", func(s *script) {
		s.follow()
		s.commit = s.last() // a leader commits one configuration before it appends the next
		s.log = append(s.log, s.move(s.last()+1))
		s.sendEntries(s.commit, s.last())
	}},
	{"a pre-vote", func(s *script) {
		s.from("n2", raft.Message{RequestVoteReply: &raft.RequestVoteReply{Granted: true, PreVote: true}})
		if s.role == raft.PreCandidate {
			s.expectCandidate()
		}
	}},
	{"a request to take over", func(s *script) {
		s.follow()
		s.sendEntries(s.last(), s.last())
		s.from("n2", raft.Message{TimeoutNow: &raft.TimeoutNow{}})
		s.expectCandidate()
	}},
}

var nothing = input{"nothing", func(s *script) {}}

// leaders lists the states in which a request may find a leader.
var leaders = []input{
	{"a new leader", (*script).takeOver},
	{"a leader with a write in flight", func(s *script) { s.establish(); s.propose(); s.turn() }},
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
	{"a request to remove n3", func(s *script) api.Request { return s.changeOf("-n3") }},
	{"a request to remove a node that is already gone", func(s *script) api.Request { return s.changeOf("-n4") }},
	{"a request to hand over to n3", func(*script) api.Request { return transfer("n3") }},
	{"a request to hand over to itself", func(*script) api.Request { return transfer("n1") }},
}

// mishaps lists what can end a leader's term, other than the messages above.
var mishaps = []input{
	nothing,
	{"a shutdown", func(s *script) { s.n.Close() }},
	{"a disk error", func(s *script) {
		s.disks["n1"].SetFault(memdisk.Nth(1, syscall.EIO, memdisk.Sync))
		s.n.core.Propose(commandFor(put("y", "1"))) // in case n1 has nothing else to save
	}},
	{"a failed quorum check", func(s *script) { s.tickUntil(raft.Follower) }},
	{"a committed entry in the place of its last one", func(s *script) {
		s.newTerm()
		kept := max(s.commit, s.last()-1)
		s.log = append(s.log[:kept], s.write(kept+1))
		s.commit = s.last()
		s.sendEntries(kept, s.last())
	}},
}

// checkTurn makes n1 take a turn, and checks what it does during that turn and what it ends up with.
func (s *script) checkTurn() {
	before := s.n.state()
	blocked := s.snapshotBlocked
	s.disks["n1"].SetFault(func(op memdisk.Op, name string) error {
		if name == takenPath { // no reply depends on n1's own snapshot
			if blocked != nil {
				<-blocked
			}
			return nil
		}
		if op == memdisk.SyncDir { // a new log file has replaced the old one, so it must already be complete
			s.requireSaved()
		}
		if op == memdisk.Sync {
			synctest.Wait() // let any messages arrive
			for _, m := range s.sent {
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

	require.Equal(s.t, promises, promisesIn(s.sent), "what n1 has promised")
	s.requireSaved()
	s.requireState()
}

// requireSaved checks what n1 has in its log file.
func (s *script) requireSaved() {
	saved := s.readLog()
	require.Equal(s.t, s.hard, saved.HardState, "the saved term and vote")

	index := saved.Snapshot.LastIncludedIndex
	require.LessOrEqual(s.t, index, s.commit, "the saved snapshot must cover only committed entries")
	require.Equal(s.t, s.log[index:], append([]raft.Entry{}, saved.Entries...), "the saved log")
	if index > 0 {
		require.Equal(s.t, s.termAt(index), saved.Snapshot.LastIncludedTerm, "the saved snapshot's term")
		require.Equal(s.t, string(s.storeAt(index).Freeze().Encode()), string(saved.Snapshot.Data), "the saved store")
		require.Equal(s.t, s.configAt(index), saved.Snapshot.Config, "the saved snapshot's configuration")
	}
}

// requireState checks what n1 has in memory.
func (s *script) requireState() {
	const format = "%v in term %d, with a log up to %d@%d"
	got := s.n.state()
	require.Equal(s.t,
		fmt.Sprintf(format, s.role, s.hard.Term, s.last(), s.termAt(s.last())),
		fmt.Sprintf(format, got.Role, got.Term, got.LastIndex, got.LastTerm), "n1's state")
	require.Equal(s.t, s.hard.VotedFor, s.n.core.Inspect().VotedFor, "n1's vote")
	require.Equal(s.t, s.configAt(s.last()), *got.config, "n1's configuration")

	require.LessOrEqual(s.t, got.CommitIndex, s.commit, "n1 must commit only what a majority has stored")
	require.Equal(s.t, got.CommitIndex, got.AppliedIndex, "n1's applied index")
	require.Equal(s.t, *s.storeAt(got.AppliedIndex).Do(get("x")).Value, s.value("n1", "x"), "the writes in n1's store")
}

func (s *script) isCommitted(e raft.Entry) bool {
	return e.Index <= s.commit && s.termAt(e.Index) == e.Term
}

// unblockSnapshot lets n1 finish writing its own snapshot, if that was blocked.
func (s *script) unblockSnapshot() {
	if s.snapshotBlocked != nil {
		close(s.snapshotBlocked)
		s.snapshotBlocked = nil
		synctest.Wait()
	}
}
