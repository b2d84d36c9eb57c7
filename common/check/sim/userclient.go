package sim

import (
	"encoding/json"
	"errors"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/node/trace"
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
		m := trace.Message{From: grammar.Client, To: n.id, Kind: trace.ClientRequest, Text: r.text()}
		m.Fields.Op = r.call.Name
		c.showMessage(m, sent, !n.isUp())
		c.input(n, func() { r.arrive(n) })
	})
}

// text is the request as one types it.
func (r *userRequest) text() string {
	text := r.call.Name + " " + grammar.Quote(r.call.Key)
	if r.call.Name == "put" {
		text += " " + grammar.Quote(r.call.Value)
	}
	return text
}

func (r *userRequest) retry() {
	if r.cluster.now+retryPause < r.deadline {
		r.cluster.after(retryPause, r.send)
	}
}

func (r *userRequest) arrive(n *node) {
	var err error
	if r.call.Name == "get" {
		err = r.read(n)
	} else {
		err = r.write(n)
	}
	if err == nil {
		return
	}

	if r.call.Node == "" {
		r.retry()
	} else {
		r.respond(n, false, err.Error())
	}
}

func (r *userRequest) write(n *node) error {
	command, _ := json.Marshal(r.text()) // can't fail for a string
	index, term, err := n.propose(command)
	if err != nil {
		return err
	}

	c := r.cluster
	c.writes[string(command)] = r.call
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

	n.reads[before].reply = func(applied uint64) { r.respond(n, true, r.cluster.value(r.call.Key, applied)) }
	return nil
}

// poll returns the response if it has arrived. It sends that of a write as soon as the outcome is known.
func (r *userRequest) poll() string {
	if r.acceptedBy != nil {
		switch r.cluster.clients.requests[r.number].outcome {
		case acknowledged:
			r.respond(r.acceptedBy, true, "ok")
		case rejected:
			r.respond(r.acceptedBy, false, "not written: a new leader has replaced the entry")
		}
	}
	return r.response
}

// respond sends a response on its way.
func (r *userRequest) respond(n *node, ok bool, response string) {
	r.acceptedBy = nil

	c := r.cluster
	sent := c.now
	c.after(c.Delay.min, func() {
		m := trace.Message{From: n.id, To: grammar.Client, Kind: trace.ClientResponse, Text: response}
		m.Fields.OK = ok
		c.showMessage(m, sent, false)
		r.response = response
	})
}

// value returns the response to a get after the first committed entries.
func (c *Cluster) value(key string, applied uint64) string {
	value, found := c.values(applied)[key]
	if !found {
		return "absent"
	}
	return grammar.Quote(value)
}

// values returns the store after the first committed entries.
func (c *Cluster) values(applied uint64) map[string]string {
	values := map[string]string{}
	for _, e := range c.checker.applied {
		if e.Index > applied {
			break
		}

		switch write := c.writes[string(e.Command)]; write.Name {
		case "put":
			values[write.Key] = write.Value
		case "delete":
			delete(values, write.Key)
		}
	}
	return values
}
