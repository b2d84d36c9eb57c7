package server

import (
	"encoding/json"
	"time"

	"raftworkbook/stage2-naive-replication/api"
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

	// The outcome.
	response api.Response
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
