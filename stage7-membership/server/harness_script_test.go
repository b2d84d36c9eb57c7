package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/kv"
	"raftworkbook/stage7-membership/raft"
	"raftworkbook/stage7-membership/storage"
)

// A script runs one real node, n1, and plays the parts of n2 and n3 itself, so that a test can choose which inputs
// share a turn. Each method that gives n1 an input also records the effect that it must have on a correct node.
// For simplicity, the script keeps a single log for all three nodes, so it lets n2 and n3 know entries that n1 hasn't
// sent yet.
type script struct {
	*cluster
	n     *Node
	peers []*transport.Transport
	sent  []raft.Message // what n1 has sent since its last turn began; guarded by cluster.mu

	// These fields describe the state that n1 must reach once it has handled the inputs so far.
	role     raft.Role
	hard     raft.HardState
	log      []raft.Entry // starts at index 1, even if n1 has a snapshot
	commit   raft.Index   // an upper limit, since n1 may not know about every committed entry
	promises []string     // what n1 must promise in its next turn, in the words of promisesIn

	ledTerm raft.Term               // the last term that n1 has led
	reply   raft.AppendEntriesReply // n2's reply to n1's latest AppendEntries, which acknowledge delivers
}

// tryScript runs one combination in virtual time. n1 begins as n2's follower, with five entries, two of them committed.
func tryScript(t *testing.T, must rule.T, name string, test func(s *script)) {
	rule.Try(t, name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &script{cluster: newEmpty(quiet{must.In(t)}, 0, withElections)}
			for _, id := range []string{"n1", "n2", "n3"} {
				s.members = append(s.members, raft.Member{ID: id, Peer: id + ":7100", Client: id + ":7000"})
			}
			s.listenAs("n2")
			s.listenAs("n3")
			defer s.stopListening()
			s.disks["n1"] = memdisk.New(1)
			s.n = s.start("n1")
			require.Nil(t, s.n.join(randomID(), storage.State{}))
			synctest.Wait()
			s.n.turnWanted = nil // from now on, only the script or a tick starts a turn

			s.newTerm()
			s.log = []raft.Entry{s.move(1), s.write(2), s.write(3), s.write(4), s.move(5)}
			s.commit = 2
			s.sendEntries(0, s.last())
			s.turn()
			test(s)
		})
	})
}

// quiet discards the nodes' logs, which would fill many screens in a test with many combinations.
type quiet struct{ testing.TB }

func (quiet) Log(...any) {}

// listenAs records the messages that n1 sends to the given node.
func (s *script) listenAs(id string) {
	peer := transport.New(transport.Config{
		ID:       s.id(id),
		Protocol: Protocol,
		Logf:     s.logf(id),
		Admit:    func(transport.Handshake) *transport.Rejection { return nil },
		Deliver: func(_ string, line []byte) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sent = append(s.sent, raft.Message{})
			return json.Unmarshal(line, &s.sent[len(s.sent)-1])
		},
	})
	l, err := s.network.Listen(id + ":7100")
	require.NoError(s.t, err)
	go peer.Serve(l)
	s.peers = append(s.peers, peer)
}

func (s *script) stopListening() {
	for _, peer := range s.peers {
		peer.Close()
	}
}

// turn makes n1 take one turn, waits for its messages to arrive, and prepares n2's reply without sending it.
func (s *script) turn() {
	s.mu.Lock()
	s.sent = nil
	s.mu.Unlock()
	s.promises = nil
	s.n.locked(func() { require.NoError(s.t, s.n.turn(), "n1 must finish its turn without an error") })

	for _, m := range s.arrived() {
		if a := m.AppendEntries; a != nil && m.To == s.id("n2") {
			last := a.PrevLogIndex + raft.Index(len(a.Entries))
			s.reply = raft.AppendEntriesReply{Success: true, Index: last, Round: a.Round}
		}
	}
}

// arrived waits for the messages that n1 has sent since its last turn began, and returns them.
func (s *script) arrived() []raft.Message {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent
}

// from puts a message of the current term into n1's inbox.
func (s *script) from(id string, m raft.Message) {
	m.From = id
	m.To = "n1"
	m.Term = s.hard.Term
	s.deliver(m)
}

// newTerm moves on to the next term. n1 learns of it from the next message.
func (s *script) newTerm() {
	s.hard = raft.HardState{Term: s.hard.Term + 1}
	s.role = raft.Follower
}

// follow makes n2 the leader that n1 must follow. If n1 has led the current term, n2 needs a new one.
func (s *script) follow() {
	if s.hard.Term == s.ledTerm {
		s.newTerm()
	}
	s.role = raft.Follower
}

// replaceAfter makes n2 the leader of a new term, with a new entry in the place of n1's uncommitted ones after index.
func (s *script) replaceAfter(index raft.Index) {
	s.newTerm()
	kept := max(index, s.commit)
	s.log = append(s.log[:kept], s.write(kept+1))
}

// sendEntries sends the entries from prev+1 to last, along with the commit index.
func (s *script) sendEntries(prev, last raft.Index) {
	s.from("n2", raft.Message{AppendEntries: &raft.AppendEntries{
		PrevLogIndex: prev, PrevLogTerm: s.termAt(prev), Entries: s.log[prev:last], LeaderCommit: s.commit,
	}})
	s.promises = append(s.promises, hasLog(s.hard.Term, last))
}

// sendCommitted sends a new entry that n2 and n3 have already committed.
func (s *script) sendCommitted() {
	s.follow()
	s.log = append(s.log, s.write(s.last()+1))
	s.commit = s.last()
	s.sendEntries(s.last()-1, s.last())
}

// sendSnapshot sends a snapshot that ends at index, in two chunks.
func (s *script) sendSnapshot(index raft.Index) {
	data := encode(s.storeAt(index).Freeze())
	for offset, chunk := range [][]byte{data[:1], data[1:]} {
		s.from("n2", raft.Message{InstallSnapshot: &raft.InstallSnapshot{
			LastIncludedIndex: index, LastIncludedTerm: s.termAt(index), Config: s.configAt(index),
			Offset: offset, Data: chunk, Done: offset > 0,
		}})
	}
	s.commit = max(s.commit, index)
	s.promises = append(s.promises, hasLog(s.hard.Term, index))
}

// sendNewSnapshot sends a snapshot that covers more than n1's whole log.
func (s *script) sendNewSnapshot() {
	s.follow()
	s.log = append(s.log, s.write(s.last()+1), s.move(s.last()+2))
	s.sendSnapshot(s.last())
}

// wantSnapshot makes n1 start its own snapshot in the next turn.
func (s *script) wantSnapshot() { s.n.snapshots.wanted = s.commit }

// askForVote sends a RequestVote from a candidate whose log is a copy of n1's up to index last.
// It sets Force, because n1 would otherwise ignore the request while it has a live leader.
func (s *script) askForVote(id string, last raft.Index) {
	request := raft.RequestVote{LastLogIndex: last, LastLogTerm: s.termAt(last), Force: true}
	s.from(id, raft.Message{RequestVote: &request})

	isFree := s.hard.VotedFor == raft.None || s.hard.VotedFor == s.id(id)
	if isFree && last == s.last() {
		s.hard.VotedFor = s.id(id)
		s.promises = append(s.promises, votesFor(s.hard.Term, s.id(id)))
	}
}

// campaign makes n1 start an election.
func (s *script) campaign() {
	s.n.locked(s.n.core.Campaign)
	s.expectCandidate()
}

func (s *script) expectCandidate() {
	s.hard = raft.HardState{Term: s.hard.Term + 1, VotedFor: s.id("n1")}
	s.role = raft.Candidate
}

// grantVote sends n2's vote, which is enough to make a candidate the leader.
func (s *script) grantVote() {
	term := s.n.state().Term // the term in which n1 asked, which may be over by now
	s.deliver(raft.Message{From: "n2", To: "n1", Term: term, RequestVoteReply: &raft.RequestVoteReply{Granted: true}})
	if s.role == raft.Candidate && s.hard.Term == term {
		s.expectLeader()
	}
}

// grantPreVote sends n2's pre-vote, which is enough to make a pre-candidate start its election.
func (s *script) grantPreVote() {
	reply := raft.RequestVoteReply{Granted: true, PreVote: true}
	s.deliver(raft.Message{From: "n2", To: "n1", Term: s.n.state().Term, RequestVoteReply: &reply})
	if s.role == raft.PreCandidate {
		s.expectCandidate()
	}
}

// tickUntil advances n1's timers, without a turn, until a timeout moves it into the given role.
func (s *script) tickUntil(role raft.Role) {
	s.n.locked(func() {
		for ticks := 0; s.n.core.Status().Role != role; ticks++ {
			require.Less(s.t, ticks, int(2*electionTimeout/tick), "n1 must become a %v", role)
			s.n.core.Tick()
		}
	})
	s.role = role
}

// expectLeader records that n1 must become the leader of the current term and append its no-op.
func (s *script) expectLeader() {
	s.role = raft.Leader
	s.ledTerm = s.hard.Term
	s.log = append(s.log, raft.Entry{Index: s.last() + 1, Term: s.hard.Term})
	s.reply = raft.AppendEntriesReply{Success: true} // n2 hasn't received anything in this term
}

// takeOver makes n1 a leader that has sent its no-op, but hasn't committed it yet.
func (s *script) takeOver() {
	s.campaign()
	s.turn()
	s.grantVote()
	s.turn()
}

// establish makes n1 a leader that has committed its no-op, and has sent a write that isn't committed yet.
func (s *script) establish() {
	s.takeOver()
	s.acknowledge()
	s.propose()
	s.turn()
}

// propose gives n1, which must be the leader, a new write.
func (s *script) propose() {
	e := s.write(s.last() + 1)
	s.log = append(s.log, e)
	s.n.locked(func() { s.n.core.Propose(e.Command) })
}

// acknowledge sends n2's reply in the last term that n1 has led. If n1 still leads, the two nodes form a majority.
func (s *script) acknowledge() {
	s.deliver(raft.Message{From: "n2", To: "n1", Term: s.ledTerm, AppendEntriesReply: &s.reply})
	if s.role == raft.Leader {
		s.commit = max(s.commit, s.reply.Index)
	}
}

// write returns an entry that appends its own index and term to x, so that x lists the writes that a store has applied.
func (s *script) write(index raft.Index) raft.Entry {
	e := raft.Entry{Index: index, Term: s.hard.Term}
	e.Command = commandFor(api.Request{ID: 1, Op: api.Append, Key: "x", Value: new(e.String() + " ")})
	return e
}

// move returns an entry that gives n3 a new client address, so that no two configurations are equal.
func (s *script) move(index raft.Index) raft.Entry {
	voters := slices.Clone(s.members)
	for i, m := range voters {
		voters[i].ID = s.id(m.ID)
	}
	voters[2].Client = fmt.Sprintf("n3:%d%02d", s.hard.Term, index)
	return raft.Entry{Index: index, Term: s.hard.Term, Config: &raft.Configuration{Voters: voters}}
}

func (s *script) configAt(index raft.Index) raft.Configuration {
	for s.log[index-1].Config == nil {
		index--
	}
	return *s.log[index-1].Config
}

func (s *script) last() raft.Index { return raft.Index(len(s.log)) }

func (s *script) termAt(index raft.Index) raft.Term {
	if index == 0 {
		return 0
	}
	return s.log[index-1].Term
}

func (s *script) storeAt(index raft.Index) *kv.Store {
	store := kv.New()
	for _, e := range s.log[:index] {
		if r, isWrite := api.DecodeCommand(e.Command); isWrite {
			store.Do(r)
		}
	}
	return store
}

func (s *script) valueAt(index raft.Index) string { return *s.storeAt(index).Do(get("x")).Value }

// promisesIn describes the promises among the messages, sorted and without duplicates. A promise is a reply that
// another node relies on, so it must stay true even if n1 crashes.
func promisesIn(messages []raft.Message) (promises []string) {
	for _, m := range messages {
		if reply := m.AppendEntriesReply; reply != nil && reply.Success {
			promises = append(promises, hasLog(m.Term, reply.Index))
		}
		if reply := m.RequestVoteReply; reply != nil && reply.Granted && !reply.PreVote {
			promises = append(promises, votesFor(m.Term, m.To))
		}
		if reply := m.InstallSnapshotReply; reply != nil && reply.Done {
			promises = append(promises, hasLog(m.Term, reply.LastIncludedIndex))
		}
	}
	return distinct(promises)
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func hasLog(term raft.Term, index raft.Index) string {
	return fmt.Sprintf("in term %d, n1 has the log up to %d", term, index)
}

func votesFor(term raft.Term, id string) string {
	return fmt.Sprintf("in term %d, n1 votes for %s", term, id)
}

// readLog returns what n1's log file contains. It opens a copy, because n1 has locked the original.
func (s *script) readLog() storage.State {
	file, err := s.disks["n1"].Open("data/raft.log")
	require.NoError(s.t, err)
	defer file.Close()

	limit := 8 << 10 // more than any script saves apart from its commands; the rest of the file is padding
	for _, e := range s.log {
		limit += len(e.Command)
	}
	text := make([]byte, limit)
	size, _ := file.ReadAt(text, 0)

	disk := memdisk.New(1)
	require.NoError(s.t, disk.Mkdir("data"))
	copied, err := disk.Create("data/raft.log")
	require.NoError(s.t, err)
	_, err = copied.WriteAt(append(bytes.TrimRight(text[:size], "\n"), '\n'), 0)
	require.NoError(s.t, err)

	_, saved, err := storage.OpenExisting(disk, "data")
	require.NoError(s.t, err, "n1 must be able to start from its log")
	return saved
}

// encode returns a snapshot's data.
func encode(s *kv.Snapshot) []byte {
	var data bytes.Buffer
	if err := s.Encode(&data); err != nil {
		panic(err)
	}
	return data.Bytes()
}
