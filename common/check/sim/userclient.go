package sim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/web/recording"
)

// A userRequest is a put, a get or a delete of the user's client.
type userRequest struct {
	cluster  *Cluster
	call     grammar.Call
	deadline time.Duration

	acceptedBy *node  // of a write that waits for its outcome
	number     int    // of that write among the requests of all clients
	response   string // empty until it has arrived
}

func (c *Cluster) runRequest(call grammar.Call) (poll, error) {
	if call.Time > 0 {
		return nil, needsProcesses("within")
	}

	r := &userRequest{cluster: c, call: call, deadline: c.now + clientTimeout}
	r.send()
	return r.poll, nil
}

// send sends the request to its @NODE. If there's none, the leader gets it, and again until one accepts it or the
// client gives up.
func (r *userRequest) send() {
	c := r.cluster
	n := c.leader()
	if r.call.Node != "" {
		n = c.checker.node(r.call.Node)
	}
	if n == nil {
		r.retry()
		return
	}

	sent := c.now
	c.after(c.Delay.min, func() {
		c.showMessage(recording.Message{From: grammar.Client, To: n.id, Type: r.call.Name}, sent, !n.isUp())
		c.input(n, func() { r.arrive(n) })
	})
}

func (r *userRequest) retry() {
	if r.cluster.now+retryPause < r.deadline {
		r.cluster.after(retryPause, r.send)
	}
}

func (r *userRequest) arrive(n *node) {
	var err error
	switch r.call.Name {
	case "get":
		err = r.read(n)
	case "put":
		err = r.write(n, putPrefix(r.call.Key)+grammar.Quote(r.call.Value))
	case "delete":
		err = r.write(n, deleteCommand(r.call.Key))
	}
	if err == nil {
		return
	}

	if r.call.Node == "" {
		r.retry()
	} else {
		r.respond(n, err.Error())
	}
}

func (r *userRequest) write(n *node, command string) error {
	index, term, err := n.propose([]byte(command))
	if err != nil {
		return err
	}

	c := r.cluster
	r.acceptedBy = n
	r.number = len(c.clients.requests)
	c.clients.requests = append(c.clients.requests, request{})
	n.waiting[index] = waiter{request: r.number, term: term}
	return nil
}

func (r *userRequest) read(n *node) error {
	before := len(n.reads)
	n.read(0)
	if len(n.reads) == before {
		return errors.New("not the leader")
	}

	n.reads[before].reply = func(applied uint64) { r.respond(n, r.cluster.value(r.call.Key, applied)) }
	return nil
}

// poll returns the response if it has arrived. It sends that of a write as soon as the outcome is known.
func (r *userRequest) poll() string {
	if r.acceptedBy != nil {
		switch r.cluster.clients.requests[r.number].outcome {
		case acknowledged:
			r.respond(r.acceptedBy, "ok")
		case rejected:
			r.respond(r.acceptedBy, "not written: a new leader has replaced the entry")
		}
	}
	return r.response
}

// respond sends a response on its way.
func (r *userRequest) respond(n *node, response string) {
	r.acceptedBy = nil

	c := r.cluster
	sent := c.now
	c.after(c.Delay.min, func() {
		c.showMessage(recording.Message{From: n.id, To: grammar.Client, Type: "response"}, sent, false)
		r.response = response
	})
}

// value returns the value of a key after the first committed entries. These hold the commands as one types them.
func (c *Cluster) value(key string, applied uint64) string {
	for _, e := range slices.Backward(c.checker.applied[:applied]) {
		if value, isPut := strings.CutPrefix(string(e.Command), putPrefix(key)); isPut {
			return value
		}
		if string(e.Command) == deleteCommand(key) {
			break
		}
	}
	return "absent"
}

func putPrefix(key string) string     { return "put " + grammar.Quote(key) + " " }
func deleteCommand(key string) string { return "delete " + grammar.Quote(key) }
