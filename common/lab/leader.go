package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
)

// electionTime bounds the wait for the end of an election. It's longer than the usual election timeouts.
const electionTime = 3 * election

// byHand reports whether the operator chooses the leader.
func (l *Lab) byHand() bool {
	return l.opt.Stage >= grammar.FirstDurable && l.opt.Stage < grammar.FirstElection
}

// fixesElection reports whether n1 is to win the very first election. That takes new nodes whose timers the lab knows.
func (l *Lab) fixesElection() bool {
	ownNodes := l.opt.Bin == l.opt.Program
	return l.opt.Stage >= grammar.FirstElection && ownNodes && !l.hadData
}

// startedAsUsual reports whether n1 has won the very first election, if it was to.
func (l *Lab) startedAsUsual(ctx context.Context) bool {
	if !l.fixesElection() {
		return true
	}

	term := uint64(1)
	if l.opt.Stage >= grammar.FirstMembers {
		term++ // the first is that of the founder's configuration
	}
	rows := l.rows(ctx, 0)
	isLater := func(r row) bool { return r.Term.Value > term }
	return rows[0].leads() && !slices.ContainsFunc(rows, isLater)
}

// chooseFirstLeader makes n1 the leader of a new cluster, and waits until all nodes know their leader. If there is
// data, the logs decide: in an election, or when the operator has compared them.
func (l *Lab) chooseFirstLeader(ctx context.Context) error {
	n1 := l.nodes()[0]
	isFounder := l.opt.Stage >= grammar.FirstMembers // it campaigns already, and "lead" would begin another term
	if l.fixesElection() && !isFounder {
		l.lead(ctx, n1) // before any timer runs out; if it fails, startedAsUsual notices
	}
	l.awaitConnections(ctx)

	switch {
	case l.opt.Stage < grammar.FirstDurable, l.byHand() && l.hadData:
		return nil
	case l.byHand():
		if err := l.lead(ctx, n1); err != nil {
			return fmt.Errorf("n1 can't become the leader: %w", err)
		}
	case !l.hadData && !l.fixesElection():
		l.awaitLeader(ctx)
		l.runLead(ctx, grammar.Call{Node: n1.ID}) // another program may refuse, and then keeps its leader
	}

	l.awaitLeader(ctx)
	if leader := l.leader(ctx); leader != nil {
		l.client.announced.Store(leader.ID)
	}
	return nil
}

func (l *Lab) awaitLeader(ctx context.Context) {
	l.await(ctx, l.opt.patient(leaderTime), "a leader", l.allRunning(func(n *node) error {
		_, err := l.readyLeader(ctx, n)
		return err
	}))
}

// readyLeader is the leader that a node knows. It fails until the node knows that its whole log is committed: before
// that a leader takes no requests, and a follower may refuse reads.
func (l *Lab) readyLeader(ctx context.Context, n *node) (string, error) {
	r := l.status(ctx, n)
	switch {
	case !r.responds:
		return "", fmt.Errorf("%s doesn't respond to status", n.ID)
	case r.Leader.Value == "":
		return "", fmt.Errorf("%s knows none in term %d", n.ID, r.Term.Value)
	case r.CommitIndex.Value != r.LastIndex.Value:
		return "", fmt.Errorf("%s has committed %d of %d entries", n.ID,
			r.CommitIndex.Value, r.LastIndex.Value)
	}
	return r.Leader.Value, nil
}

// leader is the running node that says it's the leader, in the latest term if there are several; nil if there is none.
func (l *Lab) leader(ctx context.Context) (leader *node) {
	var term uint64
	for _, r := range l.rows(ctx, 0) {
		isLatest := leader == nil || r.Term.Value > term
		if r.leads() && isLatest {
			leader = r.node
			term = r.Term.Value
		}
	}
	return leader
}

func (l *Lab) term(ctx context.Context, n *node) uint64 { return l.status(ctx, n).Term.Value }

func (l *Lab) lead(ctx context.Context, n *node) error {
	_, err := l.admin(ctx, n, wire.Request{Op: "lead"})
	return err
}

func (l *Lab) runLead(ctx context.Context, call grammar.Call) (string, error) {
	n := l.node(call.Node)
	before := l.term(ctx, n)
	if err := l.lead(ctx, n); err != nil {
		return l.errorAnswer(err), nil
	}
	if l.byHand() {
		return l.followLeader(ctx, n), nil
	}

	term := max(before+1, l.term(ctx, n)) // with a pre-vote, the new term hasn't begun yet
	var status status
	err := l.poll(ctx, electionTime, func() error {
		status = l.status(ctx, n)
		if !electionIsOver(status, term) {
			return errors.New(l.noMajority(n, term))
		}
		return nil
	})

	switch {
	case err != nil:
		return err.Error(), nil
	case status.leads():
		return l.followLeader(ctx, n), nil
	default:
		return fmt.Sprintf("%s lost the election of term %d", n.ID, term), nil
	}
}

// electionIsOver reports whether the node with this status has won, or is past its candidacy in a term.
func electionIsOver(status status, term uint64) bool {
	if status.leads() {
		return true
	}
	if current := status.Term.Value; current != term {
		return current > term
	}
	return status.Role.Value != "candidate"
}

// noMajority says that a node is still a candidate, and names its voters if its trace has them.
func (l *Lab) noMajority(n *node, term uint64) string {
	text := fmt.Sprintf("%s has no majority in term %d", n.ID, term)
	if l.recorder == nil {
		return text
	}

	if votes := l.recorder.decisions.Votes(n.ID); len(votes) > 0 {
		text += ": only " + wording.OneLine(trace.Names(strings.Join(votes, " "))) + " voted for it"
	}
	return text
}

func (l *Lab) runTransfer(ctx context.Context, call grammar.Call) (string, error) {
	r := wire.Request{Op: "transfer", To: call.Node, TimeoutMS: l.client.limit().Milliseconds()}
	if _, err := l.admin(ctx, nil, r); err != nil {
		return l.errorAnswer(err), nil
	}
	return l.followLeader(ctx, l.node(call.Node)), nil
}

// followLeader waits a moment for a node to take over, so that the next request doesn't go to the old leader. It
// returns the answer for the user.
func (l *Lab) followLeader(ctx context.Context, leader *node) string {
	l.client.leader.Store(leader.ID)
	l.client.announced.Store(leader.ID)

	// A leader without a majority commits nothing, but it leads. The answer says what has become of it.
	l.poll(ctx, l.opt.patient(statusTimeout), func() error {
		known, err := l.readyLeader(ctx, leader)
		if err == nil && known != leader.ID {
			return fmt.Errorf("%s follows %s", leader.ID, known)
		}
		return err
	})
	return l.leadership(ctx, leader)
}

// leadership says what has become of a node that was to lead.
func (l *Lab) leadership(ctx context.Context, n *node) string {
	status := l.status(ctx, n)
	switch {
	case !status.responds:
		return n.ID + " has accepted, but doesn't respond now"
	case !status.leads():
		return fmt.Sprintf("%s doesn't lead: it has seen term %d", n.ID, status.Term.Value)
	}
	return fmt.Sprintf("%s leads term %d", n.ID, status.Term.Value)
}
