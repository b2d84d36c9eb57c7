package client

import (
	"context"
	"errors"
	"net"
	"strings"

	"raftworkbook/stage6-compaction/api"
)

// noteProblem remembers what's wrong with this server, or that nothing is if err is nil.
func (n *node) noteProblem(err *api.Error) {
	switch {
	case err == nil, err.Code == api.NotLeader:
		n.problem.Store("")
	case err.Definite() && errors.Is(err, context.DeadlineExceeded):
		// The dial is still running. Keep the reason why the last one failed.
	default:
		n.problem.Store(reason(err))
	}
}

// addProblems appends each server's last problem to the error of a call that has given up, unless that mentions it.
// One error can't stand for all: a server may be down, while the others reject this client.
func (c *Client) addProblems(err *api.Error) {
	for _, n := range c.allNodes() {
		problem, _ := n.problem.Load().(string)
		if problem != "" && !strings.Contains(err.Message, problem) {
			err.Message += "; " + n.addr + ": " + problem
		}
	}
}

// reason says what went wrong, but not what that means for a write.
func reason(err *api.Error) string {
	if err.Cause == nil {
		whatHappened, _, _ := strings.Cut(err.Message, ";")
		return whatHappened
	}
	if netErr, ok := errors.AsType[*net.OpError](err.Cause); ok {
		return describe(netErr.Err) // without the addresses
	}
	return describe(err.Cause)
}
