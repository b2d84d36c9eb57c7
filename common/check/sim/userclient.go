package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
)

const (
	// usualTimeout is how long the user's client waits for a response, unless "timeout" changes that.
	usualTimeout = 2 * time.Second

	// retryPause is how long it waits for a leader before it looks again.
	retryPause = 50 * time.Millisecond
)

const noLeader = "error unavailable: there is no leader"

// A userClient sends the user's requests. It has no session, and never repeats a write that may have been applied.
type userClient struct {
	timeout   time.Duration
	announced string // the name of the leader that the user knows

	requests, responses [maxNodes]linkState // by the node's number
}

func newUserClient() userClient { return userClient{timeout: usualTimeout, announced: "n1"} }

// A userRequest is a read or a write of the user's client.
type userRequest struct {
	cluster  *Cluster
	call     grammar.Call
	deadline time.Duration

	underway bool // so it may be applied

	// A node has accepted the request, and owes a response. A write has a position in its log, a read only a term.
	acceptedBy  *node
	incarnation int
	position    trace.Position

	answer string // empty until the request is done
}

func (c *Cluster) runRequest(call grammar.Call) (task, error) {
	if call.Time > 0 {
		return nil, c.needsProcesses("within")
	}

	r := &userRequest{cluster: c, call: call, deadline: c.alarm(c.client.timeout)}
	r.send()
	return r, nil
}

func (r *userRequest) isRead() bool { return r.call.Name == "get" || r.call.Name == "list" }

// text is the request as one types it.
func (r *userRequest) text() string {
	call := r.call
	key := grammar.Quote(call.Key)
	value := grammar.Quote(call.Value)

	switch {
	case call.Name == "list" && call.Prefix == "":
		return call.Name
	case call.Name == "list":
		return call.Name + " " + grammar.Quote(call.Prefix)
	case call.Name == "get" || call.Name == "delete":
		return call.Name + " " + key
	case call.Name != "cas":
		return strings.Join([]string{call.Name, key, value}, " ")
	case call.Expect == nil:
		return strings.Join([]string{call.Name, key, "absent", value}, " ")
	default:
		return strings.Join([]string{call.Name, key, grammar.Quote(*call.Expect), value}, " ")
	}
}

// send sends the request to its @NODE. If there's none, the leader gets it, and again until one accepts it or the
// client gives up.
func (r *userRequest) send() {
	c := r.cluster
	n := c.runningLeader()
	if r.call.Node != "" {
		n = c.node(r.call.Node)
	}
	if n == nil || !n.isUp() {
		r.notReceived()
		return
	}

	r.underway = true
	m := trace.Message{From: grammar.Client, To: n.name(), Kind: trace.ClientRequest, Text: r.text()}
	m.Fields.Op = r.call.Name
	c.carry(m, func() {
		if !n.isUp() {
			r.notReceived()
		}
		c.input(n, func() { r.arrive(n) })
	})
}

func (r *userRequest) notReceived() {
	if r.call.Node == "" {
		r.retry()
	} else {
		r.finish("error unavailable: not sent: connection refused")
	}
}

func (r *userRequest) retry() {
	c := r.cluster
	r.underway = false
	if c.now+retryPause < r.deadline {
		c.after(retryPause, r.send)
	}
}

// arrive gives the request to a node's core.
func (r *userRequest) arrive(n *node) {
	accept := r.write
	if r.isRead() {
		accept = r.read
	}

	position, err := accept(n)
	if err != nil {
		r.refuse(n)
		return
	}
	r.acceptedBy = n
	r.incarnation = n.incarnation
	r.position = position
}

func (r *userRequest) write(n *node) (trace.Position, error) {
	command, _ := json.Marshal(r.text()) // can't fail for a string
	r.cluster.stores.writes[string(command)] = r.call

	index, term, err := n.propose(command)
	return trace.Position{Index: index, Term: term}, err
}

func (r *userRequest) read(n *node) (trace.Position, error) {
	before := len(n.reads)
	n.read(0)
	if len(n.reads) == before {
		return trace.Position{}, errors.New("the core has refused")
	}

	n.reads[before].reply = func(applied uint64) {
		r.respond(n, r.cluster.stores.at(n.machine, applied).execute(r.call))
	}
	return trace.Position{Term: n.state.Term}, nil
}

// refuse names the leader to a client that has asked this very node. If that is the leader, it just isn't ready.
func (r *userRequest) refuse(n *node) {
	r.acceptedBy = nil
	leader := nameOf(n.state.Leader)

	switch {
	case r.call.Node == "" || n.isLeader():
		r.retry()
	case leader == "":
		r.respond(n, fmt.Sprintf(
			"error unavailable: %s is not the leader and doesn't know who is; retry, or ask another node", n.name()))
	default:
		r.respond(n, fmt.Sprintf(
			"error not_leader: %s is not the leader; ask %s (the leader is %[2]s)", n.name(), leader))
	}
}

func (r *userRequest) poll() string {
	if r.acceptedBy != nil {
		r.watch(r.acceptedBy)
	}

	c := r.cluster
	switch {
	case c.now < r.deadline:
	case r.underway:
		r.finish(fmt.Sprintf("error timeout: outcome unknown: no response within %v", c.client.timeout))
	default:
		r.finish(noLeader)
	}
	return r.answer
}

// watch responds for the node that has accepted the request, as soon as that one knows the outcome or never will.
func (r *userRequest) watch(n *node) {
	deposed := !n.isLeader() || n.state.Term != r.position.Term

	switch {
	case n.incarnation != r.incarnation:
		r.finish("error timeout: outcome unknown: connection lost")
	case r.isRead() && deposed:
		r.refuse(n)
	case !r.isRead() && n.machine.Index >= r.position.Index:
		r.respond(n, r.outcome(n.machine))
	}
}

// outcome is the answer to a write, once a machine has applied the entry at its index.
func (r *userRequest) outcome(m machine) string {
	stores := r.cluster.stores
	if stores.entries(m)[r.position.Index-1].Term != r.position.Term {
		return "error unavailable: not written: a new leader has replaced the entry"
	}
	return stores.at(m, r.position.Index-1).execute(r.call)
}

// respond sends a response on its way.
func (r *userRequest) respond(n *node, response string) {
	r.acceptedBy = nil

	m := trace.Message{From: n.name(), To: grammar.Client, Kind: trace.ClientResponse, Text: wording.OneLine(response)}
	m.Fields.OK = !strings.HasPrefix(response, "error ")
	r.cluster.carry(m, func() { r.finish(response + r.announce(n, response)) })
}

// announce names the node that has taken a write, unless the user knows that it's the leader.
func (r *userRequest) announce(n *node, response string) string {
	client := &r.cluster.client
	toLeader := r.call.Node == "" && r.answer == ""
	if response != "ok" || !toLeader || client.announced == n.name() {
		return ""
	}

	client.announced = n.name()
	return wording.NewLeader(n.name())
}

// finish sets the answer, unless the client has given up. After that no field matters, so checkpoints skip it.
func (r *userRequest) finish(answer string) {
	if r.answer == "" {
		r.answer = answer
	}
}
