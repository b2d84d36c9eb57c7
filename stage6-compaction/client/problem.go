package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"raftworkbook/stage6-compaction/api"
)

// noteProblem records err as this server's latest problem, or clears the problem if err is nil.
func (n *node) noteProblem(err *api.Error) {
	switch {
	case err == nil:
		n.problem.Store(nil)
	case err.Leader != "":
		n.problem.Store(new("redirects to " + err.Leader))
	case err.Definite() && errors.Is(err, context.DeadlineExceeded):
		n.problem.CompareAndSwap(nil, new("connection timed out")) // an earlier problem is more informative
	default:
		n.problem.Store(new(reason(err)))
	}
}

// explain completes the error of a call that has given up, by adding how long the call took and each server's latest
// problem. A single reason could be misleading, because one server may be down while the others are rejecting this
// client.
func (c *Client) explain(err *api.Error, started time.Time) {
	after := time.Since(started).Round(time.Millisecond).String()
	if !errors.Is(err, context.DeadlineExceeded) {
		after += ": " + describe(err.Cause)
	}
	err.Message += fmt.Sprintf(" (gave up after %s)", after)

	// A server often begins a message with its own name. Messages that differ only in their first word therefore count
	// as one problem, which is reported without that word.
	problems := map[string]string{} // both maps are keyed by the rest of the message
	addrs := map[string][]string{}
	for _, n := range c.allNodes() {
		problem := n.problem.Load()
		if problem == nil {
			continue
		}

		rest := (*problem)[strings.Index(*problem, " ")+1:]
		if other, ok := problems[rest]; ok && other != *problem {
			problem = &rest
		}
		problems[rest] = *problem
		addrs[rest] = append(addrs[rest], n.addr)
	}

	for _, rest := range slices.Sorted(maps.Keys(addrs)) {
		err.Message += "; " + strings.Join(addrs[rest], ", ") + ": " + problems[rest]
	}
}

// reason returns what went wrong, without the part of the message that gives advice or describes the outcome.
func reason(err *api.Error) string {
	if err.Cause == nil {
		whatHappened, _, _ := strings.Cut(err.Message, ";")
		return whatHappened
	}
	if netErr, ok := errors.AsType[*net.OpError](err.Cause); ok {
		return describe(netErr.Err) // leave out the addresses that an OpError would print
	}
	return describe(err.Cause)
}
