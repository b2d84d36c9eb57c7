package referee

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A puppet is a fake core whose state and output are set by the test. It plays n1 in a three-node cluster.
type puppet struct {
	state        trace.State
	log          []core.Entry
	next         core.Ready
	round, acked uint64

	sent core.Message // the last message sent to n2

	referee   *Referee
	judged    core.Core
	violation string
}

func (p *puppet) Tick()              {}
func (p *puppet) Step(core.Message)  {}
func (p *puppet) Lead(uint64)        {}
func (p *puppet) Log() []core.Entry  { return p.log }
func (p *puppet) State() trace.State { return p.state }
func (p *puppet) AckedRound() uint64 { return p.acked }

func (p *puppet) ReadIndex() (round, index uint64, err error) {
	return p.round, p.state.CommitIndex, nil
}

func (p *puppet) Propose([]byte) (index, term uint64, err error) { return 0, 0, errors.New("no") }

func (p *puppet) Ready() (core.Ready, bool) {
	rd := p.next
	p.next = core.Ready{}
	return rd, rd.Save != nil || len(rd.Messages)+len(rd.Committed) > 0
}

// follower returns a follower in term 2, with the log 1@1 2@1.
func follower() *puppet {
	p := &puppet{state: trace.State{Node: "n1", Role: core.Follower, Term: 2}}
	p.setLog(1, 1)

	all := Demands{UpToDate: true, Saves: true, Quorum: true, Rounds: true, AskAgain: true}
	p.referee = New(core.Algorithm{Elects: true}, all, func(text string) { p.violation = text })
	options := core.Options{ID: "n1", Nodes: core.Names(3), HeartbeatTicks: 2, ElectionTicks: 10}
	p.judged = p.referee.Watch(p, options, "")

	options.ID = "n2" // a follower whose log stays empty
	p.referee.Watch(&puppet{state: trace.State{Node: "n2", Role: core.Follower}}, options, "")
	return p
}

// candidate returns a puppet that has become a candidate in term 3.
func candidate() *puppet {
	p := follower()
	p.state.Role = core.Candidate
	p.state.Term = 3
	p.judged.Lead(0)

	ask := core.RPC{Kind: core.RequestVote, Index: 2, Term: 1}
	p.next.Save = &core.Save{Term: 3, VotedFor: "n1"}
	p.send(ask, "n2", "n3")
	return p
}

// leader returns a puppet that has won term 3, appended a no-op and sent round 1.
func leader() *puppet {
	p := candidate()
	p.win()
	p.get("n2", 3, granted)
	p.send(core.RPC{Kind: core.AppendEntries, Index: 2, Term: 1, Round: 1}, "n2", "n3")
	return p
}

func (p *puppet) win() {
	p.state.Role = core.Leader
	p.state.Leader = "n1"
	p.setLog(1, 1, 3)
}

func (p *puppet) setLog(terms ...uint64) {
	p.log = nil
	for i, term := range terms {
		p.log = append(p.log, core.Entry{Index: uint64(i) + 1, Term: term})
		p.state.LastIndex = uint64(i) + 1
		p.state.LastTerm = term
	}
}

func message(from, to string, term uint64, rpc core.RPC) core.Message {
	m := core.Message{From: from, To: to, Term: term, RPC: rpc, Body: fmt.Sprintf("t%d %s", term, rpc.Kind)}
	if rpc.Kind == core.AppendEntriesReply && rpc.Success {
		m.Appended = rpc.Index
	}
	if rpc.Kind == core.RequestVoteReply && rpc.Success {
		m.Vote = to
	}
	return m
}

// get delivers a message to the puppet. The test must first set the state that the puppet should have afterward.
func (p *puppet) get(from string, term uint64, rpc core.RPC) {
	p.judged.Step(message(from, "n1", term, rpc))
}

// hear delivers a message from n2, the leader of term 2.
func (p *puppet) hear(rpc core.RPC) {
	p.state.Leader = "n2"
	p.get("n2", 2, rpc)
}

// send makes the puppet send a message to each of the given nodes, and drains its Readies.
func (p *puppet) send(rpc core.RPC, to ...string) {
	for _, id := range to {
		p.next.Messages = append(p.next.Messages, message("n1", id, p.state.Term, rpc))
	}
	p.drain()
}

func (p *puppet) drain() {
	for ok := true; ok; {
		var rd core.Ready
		rd, ok = p.judged.Ready()
		for _, m := range rd.Messages {
			if m.To == "n2" {
				p.sent = m
			}
		}
	}
}

// heartbeats advances the leader by count heartbeat intervals and sends a heartbeat after each.
func (p *puppet) heartbeats(count int) {
	for range count {
		p.wait(2)
		p.send(after(2, 1), "n2", "n3")
	}
}

// rejects delivers n2's rejection of a request to the puppet.
func (p *puppet) rejects(request core.Message) {
	reply := message("n2", "n1", request.Term, rejected)
	reply.Request = request.Request
	p.judged.Step(reply)
}

// stepDown makes the puppet step down on the next tick, without changing its term.
func (p *puppet) stepDown() {
	p.state.Role = core.Follower
	p.state.Leader = ""
	p.wait(1)
}

// retries plays count round trips in which n2 rejects a request with the given previous entry.
func (p *puppet) retries(count int, index, term uint64) {
	for range count {
		p.send(after(index, term), "n2")
		p.rejects(p.sent)
	}
}

// healed returns a leader whose referee has been told that the faults have ended.
func healed() *puppet {
	p := leader()
	p.referee.EndFaults(func(text string) { p.violation = text })
	return p
}

func (p *puppet) wait(ticks int) {
	for range ticks {
		p.judged.Tick()
	}
}

var (
	granted  = core.RPC{Kind: core.RequestVoteReply, Success: true}
	denied   = core.RPC{Kind: core.RequestVoteReply}
	rejected = core.RPC{Kind: core.AppendEntriesReply}
)

func asks(index, term uint64) core.RPC {
	return core.RPC{Kind: core.RequestVote, Index: index, Term: term}
}

func acks(index uint64) core.RPC {
	return core.RPC{Kind: core.AppendEntriesReply, Success: true, Index: index}
}

// after returns an AppendEntries with the previous entry index@term and new entries of the given terms.
func after(index, term uint64, terms ...uint64) core.RPC {
	rpc := core.RPC{Kind: core.AppendEntries, Index: index, Term: term}
	for i, t := range terms {
		rpc.Entries = append(rpc.Entries, core.Entry{Index: index + 1 + uint64(i), Term: t})
	}
	return rpc
}

// A play is a test case: the puppet's actions and a substring of the expected verdict.
type play struct {
	start func() *puppet
	act   func(p *puppet)
	want  string
}

func requireViolations(t *testing.T, plays []play) {
	for _, c := range plays {
		t.Run(c.want, func(t *testing.T) {
			p := c.start()
			require.Empty(t, p.violation, "before the wrong step")
			c.act(p)
			require.Contains(t, p.violation, c.want)
		})
	}
}

func TestReferee_NamesWrongStepOfElection(t *testing.T) {
	requireViolations(t, []play{
		{follower, func(p *puppet) { p.get("n2", 5, denied) }, "so it must be in term 5, but it's in term 2"},
		{follower, func(p *puppet) { p.judged.Lead(0) }, "starts an election, but stays in term 2"},
		{follower, func(p *puppet) { p.wait(22); p.drain() }, "hasn't started a new election for 22 ticks"},
		{follower, func(p *puppet) {
			p.state.Role = core.Candidate
			p.state.Term = 3
			p.wait(1)
		}, "times out too early, on tick 1 after it started"},
		{follower, func(p *puppet) { p.get("n2", 2, asks(2, 1)); p.drain() }, "send n2 the required RequestVoteReply"},
		{follower, func(p *puppet) { p.get("n2", 2, asks(2, 1)); p.send(denied, "n2") }, "must accept the request"},
		{follower, func(p *puppet) { p.get("n2", 2, asks(1, 1)); p.send(granted, "n2") }, "is less up-to-date"},
		{follower, func(p *puppet) { p.get("n2", 2, asks(2, 1)); p.send(granted, "n2") }, "a restart would forget"},
		{follower, func(p *puppet) {
			p.get("n2", 2, asks(2, 1))
			p.next.Appends = []core.Message{message("n1", "n2", 2, granted)} // sent before the save
			p.next.Save = &core.Save{Term: 2, VotedFor: "n2"}
			p.drain()
		}, "votes for n2 in term 2, but has saved"},
		{candidate, func(p *puppet) { p.get("n2", 3, asks(2, 1)); p.send(granted, "n2") }, "has already voted for n1"},
		{candidate, func(p *puppet) { p.next.Save = &core.Save{Term: 3}; p.drain() }, "a vote must not change"},
		{candidate, func(p *puppet) { p.win(); p.get("n2", 2, granted) }, "only 1 of 3 nodes [n1] have voted for it"},
		{candidate, func(p *puppet) { p.get("n2", 3, granted); p.drain() }, "is still a candidate"},
		{candidate, func(p *puppet) { p.get("n2", 3, after(2, 1)) }, "it must become a follower"},
		{candidate, func(p *puppet) { p.get("n2", 3, denied); p.wait(5); p.drain() }, "has had no reply from n3"},
		{leader, func(p *puppet) { p.wait(7); p.stepDown() }, "at tick 8 after its election"},
		{leader, func(p *puppet) { p.heartbeats(6); p.rejects(p.sent); p.stepDown() }, "[n1 n2] have replied"},
		{leader, func(p *puppet) { p.wait(5); p.drain() }, "has sent n2 nothing for 5 ticks"},
		{leader, func(p *puppet) { p.wait(22); p.send(after(2, 1), "n2", "n3") }, "after 22 ticks without a reply"},
	})
}

func TestReferee_NamesWrongStepOfReplication(t *testing.T) {
	requireViolations(t, []play{
		{follower, func(p *puppet) { p.hear(after(2, 2)); p.send(acks(2), "n2") }, "its log has no entry 2@2"},
		{follower, func(p *puppet) { p.hear(after(1, 1)); p.send(acks(2), "n2") }, "covered the log up to 1"},
		{follower, func(p *puppet) { p.hear(after(1, 1)); p.send(rejected, "n2") }, "must accept the request"},
		{follower, func(p *puppet) { p.setLog(1); p.hear(after(1, 1)) }, "deletes the entries after 1"},
		{follower, func(p *puppet) { p.setLog(1); p.hear(after(2, 2)) }, "must reject the message and change nothing"},
		{follower, func(p *puppet) { p.hear(after(1, 1, 2)) }, "must delete 2@1, which conflicts with 2@2"},
		{follower, func(p *puppet) {
			heartbeat := after(1, 1)
			heartbeat.LeaderCommit = 2
			p.state.CommitIndex = 2
			p.hear(heartbeat)
		}, "commits 2@1, but knows only that its log matches the leader's up to 1"},
		{follower, func(p *puppet) { p.send(after(2, 1), "n2") }, "only the leader of a term sends AppendEntries"},
		{leader, func(p *puppet) { p.send(after(3, 1), "n2") }, "its log has no entry 3@1"},
		{healed, func(p *puppet) { p.retries(maxRepeats+1, 2, 1) },
			"n1 keeps sending prev=2@1 although n2 has rejected"},
		{leader, func(p *puppet) { p.setLog(1, 1); p.wait(1) }, "a leader only appends"},
		{leader, func(p *puppet) { p.state.CommitIndex = 3; p.get("n2", 2, acks(3)) }, "[n1] have acknowledged it"},
		{leader, func(p *puppet) { p.state.CommitIndex = 2; p.get("n2", 3, acks(2)) },
			"n1 commits 2@1, an entry from an earlier term, by counting"},
		{leader, func(p *puppet) { p.state.CommitIndex = 3; p.get("n2", 3, acks(3)); p.drain() }, "Ready.Committed"},
	})
}

func TestReferee_NamesWrongStepOfSnapshot(t *testing.T) {
	snapshot := func(index, term uint64) core.RPC {
		return core.RPC{Kind: core.InstallSnapshot, Index: index, Term: term}
	}
	requireViolations(t, []play{
		{follower, func(p *puppet) { p.setLog(1); p.hear(snapshot(1, 1)) }, "it must keep the later entries"},
		{follower, func(p *puppet) { p.state.CommitIndex = 1; p.hear(snapshot(1, 2)) }, "must discard its whole log"},
		{follower, func(p *puppet) { p.setLog(1, 1, 1); p.get("n2", 1, snapshot(3, 1)) }, "is from the old term 1"},
	})
}

func TestReferee_NamesWrongStepOfRead(t *testing.T) {
	read := func(p *puppet) { p.judged.(core.Reader).ReadIndex() }
	requireViolations(t, []play{
		{follower, read, "starts a read as a follower"},
		{leader, read, "before it has committed an entry in its own term"},
		{leader, func(p *puppet) {
			p.state.CommitIndex = 3
			p.get("n2", 3, acks(3))
			p.round = 1
			read(p)
		}, "had sent round 1 before the read"},
		{leader, func(p *puppet) {
			p.acked = 1
			p.get("n2", 3, core.RPC{Kind: core.AppendEntriesReply, Round: 1}) // n2 never got round 1 of this term
			p.drain()
		}, "returns 1 from AckedRound"},
	})
}

func TestReferee_CitesRule(t *testing.T) {
	requireViolations(t, []play{
		{follower, func(p *puppet) { p.state.CommitIndex = 2; p.hear(after(1, 1)) }, "AppendEntries, rule 5;"},
		{follower, func(p *puppet) { p.get("n2", 2, asks(1, 1)); p.send(granted, "n2") }, "rule 2; §5.4.1)"},
		{candidate, func(p *puppet) { p.wait(22); p.drain() }, "(Figure 2, candidates, rule 4; §5.2)"},
		{follower, func(p *puppet) { p.judged.(core.Reader).ReadIndex() }, "(reads, rule 1; §8)"},
	})
}

func TestReferee_AcceptsLegalChoices(t *testing.T) {
	for name, c := range map[string]play{
		"one reply to several requests": {start: follower, act: func(p *puppet) {
			p.hear(after(1, 1))
			p.hear(after(2, 1))
			p.send(acks(2), "n2")
		}},
		"repeating a vote after the log has grown": {start: follower, act: func(p *puppet) {
			p.get("n2", 2, asks(2, 1))
			p.next.Save = &core.Save{Term: 2, VotedFor: "n2"}
			p.send(granted, "n2")
			p.setLog(1, 1, 2)
			p.hear(after(2, 1, 2))
			p.get("n2", 2, asks(2, 1))
			p.next.Messages = append(p.next.Messages, message("n1", "n2", 2, acks(3)))
			p.send(granted, "n2")
		}},
		"repeating a vote for the known leader after the log has grown": {start: follower, act: func(p *puppet) {
			p.hear(after(2, 1))
			p.send(acks(2), "n2")
			p.get("n2", 2, asks(2, 1))
			p.next.Save = &core.Save{Term: 2, VotedFor: "n2"}
			p.send(granted, "n2")
			p.setLog(1, 1, 2)
			p.hear(after(2, 1, 2))
			p.get("n2", 2, asks(2, 1))
			p.next.Messages = append(p.next.Messages, message("n1", "n2", 2, acks(3)))
			p.send(granted, "n2")
		}},
		"refusing a vote once the leader is known": {start: follower, act: func(p *puppet) {
			p.hear(after(2, 1))
			p.send(acks(2), "n2")
			p.get("n3", 2, asks(2, 1))
			p.send(denied, "n3")
		}},
		"asking only the silent nodes again": {start: candidate, act: func(p *puppet) {
			p.get("n2", 3, denied)
			p.wait(5)
			p.send(asks(2, 1), "n3")
		}},
		"stepping down in spite of a late reply": {start: leader, act: func(p *puppet) {
			first := p.sent
			p.heartbeats(6)
			p.rejects(first)
			p.stepDown()
		}},
		"the same rejection while retries can get lost": {start: leader, act: func(p *puppet) {
			p.retries(maxRepeats+1, 2, 1)
		}},
		"the same rejection of requests that were in flight together": {start: healed, act: func(p *puppet) {
			var inFlight []core.Message
			for range maxRepeats + 1 {
				p.send(after(2, 1), "n2")
				inFlight = append(inFlight, p.sent)
			}
			for _, request := range inFlight {
				p.rejects(request)
			}
		}},
		"the same rejection of heartbeats while the search goes on": {start: healed, act: func(p *puppet) {
			p.retries(maxRepeats, 3, 3)
			p.retries(1, 2, 1)
			p.retries(maxRepeats, 3, 3)
		}},
		"one entry in each Ready": {start: leader, act: func(p *puppet) {
			for range 2 * maxReadies {
				p.state.LastIndex++
				p.judged.Tick()
			}
			for index := uint64(3); index < p.state.LastIndex; index++ {
				p.next.Messages = []core.Message{message("n1", "n2", 3, after(index, 3, 3))}
				p.judged.Ready()
			}
		}},
		"counting votes in Ready": {start: candidate, act: func(p *puppet) {
			p.get("n2", 3, granted)
			p.win()
			p.send(after(2, 1), "n2", "n3")
		}},
		"any nextIndex": {start: leader, act: func(p *puppet) {
			p.send(after(3, 3), "n2")
			p.send(after(0, 0, 1, 1, 3), "n2")
		}},
		"committing less than it may, and later": {start: leader, act: func(p *puppet) {
			p.get("n2", 3, acks(3))
			p.drain()
			p.state.CommitIndex = 2
			p.wait(1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			p := c.start()
			c.act(p)
			require.Empty(t, p.violation)
		})
	}
}
