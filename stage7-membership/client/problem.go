package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"raftworkbook/stage7-membership/api"
)

// problems records why the latest attempt at each server failed. A single reason could be misleading, because one
// server may be down while the others are rejecting this client. The zero value is ready to use.
type problems struct {
	mu     sync.Mutex
	byAddr map[string]string
}

// note records the error of an attempt that ran under ctx.
func (p *problems) note(ctx context.Context, addr string, err *api.Error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	// An attempt that the end of the call has cut short says little. It counts only if we know nothing else about
	// that server.
	cutShort := errors.Is(err, context.Cause(ctx)) || errors.Is(err, context.Canceled) || errors.Is(err, errClosed)
	timedOut := errors.Is(err, context.DeadlineExceeded)
	if cutShort && p.byAddr[addr] != "" {
		return
	}

	if p.byAddr == nil {
		p.byAddr = map[string]string{}
	}
	switch {
	case err.Leader != "":
		p.byAddr[addr] = "redirects to " + err.Leader
	case timedOut && err.Definite():
		p.byAddr[addr] = "connection timed out"
	case cutShort && !timedOut:
		p.byAddr[addr] = "no response"
	default:
		p.byAddr[addr] = reason(err)
	}
}

// list returns each problem along with the servers that have it, as in "n1, n2: connection refused; n3: timed out".
func (p *problems) list() string {
	p.mu.Lock()
	defer p.mu.Unlock()

	addrs := map[string][]string{}
	for _, addr := range slices.Sorted(maps.Keys(p.byAddr)) {
		problem := p.byAddr[addr]
		addrs[problem] = append(addrs[problem], addr)
	}

	var groups []string
	for problem, same := range addrs {
		groups = append(groups, strings.Join(same, ", ")+": "+problem)
	}
	slices.Sort(groups)
	return strings.Join(groups, "; ")
}

// gaveUp returns the error for a call that was ended by ctx, which must come from Client.begin. The message gives the
// outcome, how long the call took, and the reasons, if there are any.
func gaveUp(ctx context.Context, code, outcome, reasons string) *api.Error {
	cause := context.Cause(ctx)
	after := time.Since(ctx.Value(startedKey{}).(time.Time)).Round(time.Millisecond).String()
	if !errors.Is(cause, context.DeadlineExceeded) {
		after += ": " + describe(cause)
	}

	message := fmt.Sprintf("%s (gave up after %s)", outcome, after)
	if reasons != "" {
		message += "; " + reasons
	}
	return &api.Error{Code: code, Message: message, Cause: cause}
}

// reason returns what went wrong, without the part of the message that describes the outcome or says to retry. Our
// servers put that part after a semicolon. Any other advice there is meant for an operator, so it stays.
func reason(err *api.Error) string {
	if err.Cause == nil {
		whatHappened, rest, _ := strings.Cut(err.Message, "; ")
		if strings.HasPrefix(rest, "retry") || strings.Contains(rest, "may or may not") {
			return whatHappened
		}
		return err.Message
	}
	if refusal, ok := errors.AsType[*api.Error](err.Cause); ok {
		return reason(refusal) // an error with ID 0 has closed the connection
	}
	if netErr, ok := errors.AsType[*net.OpError](err.Cause); ok {
		return describe(netErr.Err) // leave out the addresses that an OpError would print
	}
	return describe(err.Cause)
}
