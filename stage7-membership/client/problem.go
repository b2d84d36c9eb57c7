package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"raftworkbook/stage7-membership/api"
)

// A problem records why a request to a server failed, and when.
type problem struct {
	text string
	at   time.Time
}

// noteProblem records err as this server's latest problem. A connection that times out says little, so it doesn't
// replace a problem that has occurred since the given time.
func (n *node) noteProblem(err *api.Error, since time.Time) {
	text := reason(err)
	switch {
	case err.Leader != "":
		text = "redirects to " + err.Leader
	case err.Definite() && errors.Is(err, context.DeadlineExceeded):
		text = cmp.Or(n.problemSince(since), "connection timed out")
	}
	n.problem.Store(&problem{text: text, at: time.Now()})
}

// problemSince returns this server's latest problem, or "" if it has had none since t.
func (n *node) problemSince(t time.Time) string {
	if p := n.problem.Load(); p != nil && !p.at.Before(t) {
		return p.text
	}
	return ""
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

	// List the servers whose problems have the same gist together. If their exact words differ, show only the gist.
	addrs := map[string][]string{}
	texts := map[string]string{}
	for _, n := range c.allNodes() {
		text := n.problemSince(started)
		if text == "" {
			continue
		}

		key := gist(text)
		if other, ok := texts[key]; ok && other != text {
			text = key
		}
		texts[key] = text
		addrs[key] = append(addrs[key], n.addr)
	}

	for _, key := range slices.Sorted(maps.Keys(addrs)) {
		err.Message += "; " + strings.Join(addrs[key], ", ") + ": " + texts[key]
	}
}

// gist removes the parts of a problem that tend to differ between servers: the first word, which is often the server's
// name, and any details in parentheses. For "n2 is too stale (by 40 ms)", it returns "is too stale".
func gist(text string) string {
	text, _, _ = strings.Cut(text, " (")
	return text[strings.Index(text, " ")+1:]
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
	if netErr, ok := errors.AsType[*net.OpError](err.Cause); ok {
		return describe(netErr.Err) // leave out the addresses that an OpError would print
	}
	return describe(err.Cause)
}
