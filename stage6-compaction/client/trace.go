package client

import (
	"context"
	"errors"

	"raftworkbook/stage6-compaction/api"
)

// traceSent reports that r is being written to n's connection. It leaves out keys and values, which may be secret.
func (n *node) traceSent(r api.Request) {
	switch tracef := n.client.Tracef; {
	case tracef == nil:
	case r.Seq == 0:
		tracef("to   %s: %s", n.addr, r.Op)
	default:
		tracef("to   %s: %s, sequence number %d", n.addr, r.Op, r.Seq)
	}
}

// traceSilence reports that a hedge delay has run out without a response from n.
func (n *node) traceSilence() {
	if tracef := n.client.Tracef; tracef != nil {
		tracef("still waiting for %s", n.addr)
	}
}

// traceResult reports how an attempt that ran under ctx has ended. For a server's error it gives only the code, because
// the message may quote a key. The exception is an error with ID 0, whose message is about the whole connection.
func (n *node) traceResult(ctx context.Context, resp api.Response, err *api.Error) {
	responded := resp.ID != 0
	var refusal *api.Error
	switch tracef := n.client.Tracef; {
	case tracef == nil:
	case err == nil:
		tracef("from %s: ok", n.addr)
	case responded && err.Leader != "":
		tracef("from %s: %s, ask %s", n.addr, err.Code, err.Leader)
	case responded:
		tracef("from %s: %s", n.addr, err.Code)
	case errors.Is(err, context.Cause(ctx)): // the end of the call has canceled the attempt
		tracef("stopped waiting for %s", n.addr)
	case errors.As(err.Cause, &refusal): // an error with ID 0 has closed the connection
		tracef("from %s: %s: %s", n.addr, refusal.Code, reason(refusal))
	case err.Definite():
		tracef("not sent to %s: %s", n.addr, reason(err))
	default:
		tracef("no response from %s: %s", n.addr, reason(err))
	}
}
