package server

import (
	"encoding/json"
	"slices"
	"time"

	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

const (
	// defaultTimeout is how long a request may take unless it says otherwise.
	defaultTimeout = time.Second
	// maxTimeout is the most that it can ask for.
	maxTimeout = 10 * time.Second
	// maxWaiting is how many requests may wait for other nodes.
	maxWaiting = 1024
)

// errBusy rejects a request when too many are waiting.
var errBusy = api.Errorf(api.Unavailable, "too many requests are waiting; retry later")

// A pendingRequest is a client's request that waits for other nodes. It belongs to the node from submit until it's
// finished, and then to the connection again.
type pendingRequest struct {
	// From the connection.
	request  api.Request
	slots    int                    // how many it has reserved
	finished chan<- *pendingRequest // has room, so finishing never blocks

	// While it waits.
	deadline time.Time
	command  json.RawMessage // of a write: what the nodes replicate
	term     raft.Term       // in which the leader started it
	voters   []raft.Member   // of a membership change: the voters after it

	// The outcome.
	response api.Response
	mayRead  bool // instead of a response: the connection may execute this read now
}

// respond finishes a request with its response.
func (p *pendingRequest) respond(resp api.Response) {
	// The client may be slow to take the response, and shouldn't hold on to long values until then.
	p.request = api.Request{}
	p.command = nil

	p.response = resp
	p.finished <- p
}

// fail finishes a request with an error.
func (p *pendingRequest) fail(err *api.Error) {
	p.respond(api.ErrorResponse(p.request.ID, err))
}

// allowRead finishes a read that has waited long enough.
func (p *pendingRequest) allowRead() {
	p.mayRead = true
	p.finished <- p
}

// timeLimit returns how long a request may wait.
func timeLimit(r api.Request) time.Duration {
	if r.TimeoutMS == 0 {
		return defaultTimeout
	}
	if r.TimeoutMS > uint64(maxTimeout.Milliseconds()) {
		return maxTimeout
	}
	return time.Duration(r.TimeoutMS) * time.Millisecond
}

// A waitList holds requests in the order in which they came. Take a request out to finish it.
type waitList []*pendingRequest

// take removes the requests that match, and returns them.
func (l *waitList) take(matches func(*pendingRequest) bool) waitList {
	var taken waitList
	for _, p := range *l {
		if matches(p) {
			taken = append(taken, p)
		}
	}

	*l = slices.DeleteFunc(*l, matches)
	return taken
}

// takeExpired removes the requests whose deadline has passed, and returns them.
func (l *waitList) takeExpired(now time.Time) waitList {
	return l.take(func(p *pendingRequest) bool { return now.After(p.deadline) })
}

// takeAll empties the list, and returns what it had.
func (l *waitList) takeAll() waitList {
	all := *l
	*l = nil
	return all
}

// failAll empties the list, and finishes its requests with an error.
func (l *waitList) failAll(err *api.Error) {
	for _, p := range l.takeAll() {
		p.fail(err)
	}
}
