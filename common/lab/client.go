package lab

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
)

const (
	// defaultTimeout is how long a command waits for a response, unless "timeout" changes it.
	defaultTimeout = 2 * time.Second

	// dialTimeout bounds one attempt to connect, so that an unreachable node leaves time to ask the next.
	dialTimeout = time.Second

	// retryPause lies between two rounds through all nodes while none of them takes a request.
	retryPause = 20 * time.Millisecond
)

// A client is the prompt's own client of the cluster.
type client struct {
	timeout atomic.Int64  // for one response, in nanoseconds
	seen    atomic.Uint64 // the highest index of any response, so that later reads don't go back in time
	leader  atomic.Value  // the name of the node that was the leader as far as we know

	writing sync.Mutex // held during a write; guards the fields that follow
	session uint64     // 0 if there is none
	seq     uint64     // of the last write in the session
	last    write
}

// A write is a request that changes the store.
type write struct {
	at      *node // nil for the cluster
	request wire.Request
}

func newClient() *client {
	c := &client{}
	c.timeout.Store(int64(defaultTimeout))
	c.leader.Store("")
	return c
}

func (c *client) limit() time.Duration { return time.Duration(c.timeout.Load()) }

// runRequest runs the commands that are requests of the same name.
func runRequest(ctx context.Context, l *Lab, a arguments) (string, error) {
	r := wire.Request{Op: a.command}
	if len(a.words) > 0 && r.Op != "list" {
		r.Key = a.words[0].text
	}
	switch r.Op {
	case "put", "append":
		r.Value = &a.words[1].text
	case "cas":
		if r.Value = &a.words[2].text; !a.words[1].is("absent") {
			r.Expect = &a.words[1].text
		}
	case "get":
		if len(a.words) > 1 {
			if l.opt.Stage < firstSession {
				return "", notYet("within", firstSession, l.opt.Stage)
			}
			d, err := duration(a.words[len(a.words)-1])
			if err != nil || !a.words[1].is("within") {
				return "", errors.New("a key may be followed by the staleness that you accept, such as: get x within 1s")
			}
			r.MaxStalenessMS = new(uint64(d.Milliseconds()))
		}
	case "list":
		words := append(a.words, word{}, word{})
		r.Prefix, r.Delimiter = words[0].text, words[1].text
	}
	if r.Op == "get" || r.Op == "list" {
		return l.read(ctx, a.at, r), nil
	}
	return l.write(ctx, write{a.at, r}), nil
}

// write sends a write and returns the answer for the user. If its session has expired, it hasn't been applied and is
// sent again in a new one.
func (l *Lab) write(ctx context.Context, w write) string {
	l.client.writing.Lock()
	defer l.client.writing.Unlock()
	resp, err := l.writeOnce(ctx, w)
	if hasCode(err, "session_expired") {
		resp, err = l.writeOnce(ctx, w)
	}
	return l.answer(w.request, resp, err)
}

// writeOnce numbers a write, from stage 4 on, and sends it. The caller holds writing.
func (l *Lab) writeOnce(ctx context.Context, w write) (wire.Response, error) {
	c := l.client
	c.last = w
	if l.opt.Stage >= firstSession {
		if c.session == 0 {
			resp, err := l.send(ctx, w.at, wire.Request{Op: "register"})
			if err != nil && !otherNodeMay(err) {
				err = fmt.Errorf("%w: no session could be opened: %v", wire.ErrNotSent, err)
			}
			if err != nil {
				return resp, err
			}
			c.session, c.seq = resp.Session, 0
		}
		c.seq++
		w.request.Session, w.request.Seq, w.request.Done = c.session, c.seq, c.seq
		c.last = w
	}
	resp, err := l.send(ctx, w.at, w.request)
	if hasCode(err, "session_expired") {
		c.session = 0
	}
	return resp, err
}

// runRetry sends the last write again, as a client does that got no response. From stage 4 on it has the same number in
// the same session, so the cluster recognizes it.
func runRetry(ctx context.Context, l *Lab, _ arguments) (string, error) {
	l.client.writing.Lock()
	w := l.client.last
	l.client.writing.Unlock()
	if w.request.Op == "" {
		return "", errors.New("there's no write to send again yet; start with put x 1")
	}
	if w.request.Session == 0 {
		return l.write(ctx, w), nil
	}
	resp, err := l.send(ctx, w.at, w.request)
	return l.answer(w.request, resp, err), nil
}

// runSend sends each word as a line to a node, and returns as many lines of its response.
func runSend(ctx context.Context, l *Lab, a arguments) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, l.client.limit())
	defer cancel()
	conn, err := l.dial(ctx, cmp.Or(a.at, l.members()[0]), nil)
	if err != nil {
		return "error " + l.explain(fmt.Errorf("%w: %w", wire.ErrNotSent, err)), nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var text string
	for _, w := range a.words {
		text += w.text + "\n"
	}
	io.WriteString(conn, text) // after an error, there is no response
	responses := bufio.NewScanner(conn)
	responses.Buffer(nil, wire.MaxLine)
	var lines []string
	for len(lines) < len(a.words) {
		if !responses.Scan() {
			lines = append(lines, "error "+l.explain(cmp.Or(ctx.Err(), io.EOF)))
			break
		}
		lines = append(lines, responses.Text())
	}
	return printable(strings.Join(lines, "\n")), nil
}

// read sends a request that changes nothing and returns the answer for the user. From stage 4 on it's no older than
// what this client has seen. A node may wait until it has caught up, but must refuse in time for another to be asked.
func (l *Lab) read(ctx context.Context, at *node, r wire.Request) string {
	if l.opt.Stage >= firstSession {
		wait := l.client.limit()
		wait -= min(responseMargin, wait/2)
		if at == nil {
			wait /= time.Duration(max(1, len(l.members())))
		}
		r.MinIndex, r.TimeoutMS = l.client.seen.Load(), wait.Milliseconds()
	}
	resp, err := l.send(ctx, at, r)
	return l.answer(r, resp, err)
}

// send sends a request to one node, or to the cluster if at is nil.
func (l *Lab) send(ctx context.Context, at *node, r wire.Request) (resp wire.Response, err error) {
	if at == nil && l.opt.Stage < firstCluster {
		at = l.members()[0]
	}
	if at != nil {
		resp, err = l.request(ctx, at, r, l.client.limit())
	} else {
		resp, err = l.requestAny(ctx, r)
	}
	for seen := l.client.seen.Load(); resp.Index > seen && !l.client.seen.CompareAndSwap(seen, resp.Index); {
		seen = l.client.seen.Load()
	}
	return resp, err
}

// requestAny asks the last known leader, then the node that it names, then each other node. From stage 3 on it goes
// round until the timeout, because a new leader may take over. It never repeats a request that may have been applied.
func (l *Lab) requestAny(ctx context.Context, r wire.Request) (wire.Response, error) {
	limit := l.client.limit()
	for deadline := time.Now().Add(limit); ; time.Sleep(retryPause) {
		var first error // from the most likely leader
		for todo := l.members(); len(todo) > 0; {
			next := max(0, slices.IndexFunc(todo, func(n *node) bool { return n.ID == l.client.leader.Load() }))
			n := todo[next]
			todo = slices.Delete(todo, next, next+1)
			resp, err := l.request(ctx, n, r, limit)
			if !otherNodeMay(err) {
				return resp, err
			}
			if first == nil {
				first = err
				if !hasCode(err, "stale") {
					first = &wire.Error{Code: "unavailable", Message: "no node accepts the request; " + n.ID + " says: " + l.explain(err)}
				}
			}
			if leader := l.leaderIn(err); leader != "" {
				l.client.leader.Store(leader)
			} else {
				limit = max(limit, defaultTimeout) // the others probably refuse, too, which takes time if the machine is busy
			}
		}
		if l.opt.Stage >= firstDurable && ctx.Err() == nil && time.Now().Before(deadline) {
			continue
		}
		if first == nil || l.opt.Stage >= firstDurable && !hasCode(first, "stale") && l.leader(ctx) == nil {
			first = l.noLeader()
		}
		return wire.Response{}, first
	}
}

// otherNodeMay reports whether a request wasn't applied and another node may accept it.
func otherNodeMay(err error) bool {
	return hasCode(err, "not_leader") || hasCode(err, "unavailable") || hasCode(err, "stale") ||
		errors.Is(err, wire.ErrNotSent)
}

// hasCode reports whether a node refused a request with this code.
func hasCode(err error, code string) bool {
	var refusal *wire.Error
	return errors.As(err, &refusal) && refusal.Code == code
}

// leaderIn is the name of the leader that an error names, or empty.
func (l *Lab) leaderIn(err error) string {
	var refusal *wire.Error
	if errors.As(err, &refusal) {
		for _, n := range l.nodes() {
			if n.Client == refusal.Leader {
				return n.ID
			}
		}
	}
	return ""
}

// noLeader is the error of a request that needs a leader. It says what to do about it.
func (l *Lab) noLeader() *wire.Error {
	message := "there is no leader"
	if l.byHand() {
		message += "; compare the logs (log), and make the node with the most up-to-date one the leader (lead n2)"
	}
	return &wire.Error{Code: "unavailable", Message: message}
}

// display is an answer as the user sees it: without ok after "quiet", and with the reason if too few nodes run for a
// write.
func (l *Lab) display(answer string) string {
	running, all := len(l.running()), len(l.members())
	switch {
	case answer == "ok" && l.quiet.Load():
		return ""
	case isError(answer) && l.opt.Stage >= firstCluster && running <= all/2:
		return fmt.Sprintf("%s (only %d of %d nodes run, and writes need %d; restart some)", answer, running, all, all/2+1)
	}
	return answer
}

// request sends a request to one node over the connection that there is, or over a new one if it's lost.
func (l *Lab) request(ctx context.Context, n *node, r wire.Request, limit time.Duration) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var lost *wire.Conn
	for {
		conn, err := l.connect(ctx, n, lost)
		if err != nil {
			return wire.Response{}, fmt.Errorf("%w: %w", wire.ErrNotSent, err)
		}
		resp, err := conn.Do(ctx, r)
		if !errors.Is(err, wire.ErrNotSent) || ctx.Err() != nil || lost != nil {
			return resp, err
		}
		lost = conn
	}
}

// connect returns the client's connection to a node. It makes a new one if there is none, or only the lost one.
func (l *Lab) connect(ctx context.Context, n *node, lost *wire.Conn) (*wire.Conn, error) {
	n.connecting.Lock()
	defer n.connecting.Unlock()
	if n.conn != nil && n.conn != lost {
		return n.conn, nil
	}
	if lost != nil {
		lost.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := l.dial(ctx, n, l.forwarder)
	if err != nil {
		return nil, err
	}
	n.conn = wire.New(conn)
	return n.conn, nil
}

// disconnect closes the client's connection to a node. Requests that wait for a response on it fail.
func (n *node) disconnect() {
	n.connecting.Lock()
	defer n.connecting.Unlock()
	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}

// answer writes a response for the user, or the error in its place.
func (l *Lab) answer(r wire.Request, resp wire.Response, err error) string {
	var lines []string
	switch {
	case err != nil:
		return "error " + l.explain(err)
	case r.Op == "list":
		for _, name := range append(resp.Keys, resp.Prefixes...) {
			lines = append(lines, show(name))
		}
		if resp.More {
			lines = append(lines, "... more")
		}
	case r.Op == "members":
		for _, m := range resp.Members {
			lines = append(lines, oneLine(trace.Names(m.ID)+" "+m.State))
		}
		if resp.Stale {
			lines = append(lines, "(may be stale)")
		}
	case r.Op == "log":
		lines = resp.Log
	case resp.Length != nil:
		return strconv.Itoa(*resp.Length)
	case resp.Swapped != nil && *resp.Swapped:
		return "swapped"
	case resp.Swapped != nil:
		return "not swapped: " + l.answer(r, wire.Response{Found: resp.Found, Value: resp.Value}, nil)
	case resp.Found != nil && !*resp.Found:
		return "absent"
	case resp.Value != nil:
		return show(*resp.Value)
	default:
		return "ok"
	}
	if len(lines) == 0 {
		return "nothing"
	}
	return printable(strings.Join(lines, "\n"))
}

// explain writes an error as CODE: MESSAGE. The code "timeout" means that the request may have been applied.
func (l *Lab) explain(err error) string {
	var refusal *wire.Error
	if errors.As(err, &refusal) {
		message := refusal.Error()
		if leader := l.leaderIn(err); leader != "" {
			message += " (the leader is " + leader + ")"
		}
		return oneLine(message)
	}
	prefix, late := "timeout: outcome unknown: ", fmt.Sprintf("no response within %v", l.client.limit())
	if errors.Is(err, wire.ErrNotSent) {
		prefix, late = "unavailable: not sent: ", "no connection in time"
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return prefix + "connection refused"
	case errors.Is(err, context.Canceled):
		return prefix + "interrupted"
	case errors.Is(err, context.DeadlineExceeded):
		return prefix + late
	case errors.As(err, new(*net.OpError)), errors.Is(err, io.EOF):
		return prefix + "connection lost"
	}
	return oneLine(prefix + strings.TrimPrefix(err.Error(), "not sent: "))
}

func isError(answer string) bool { return strings.HasPrefix(answer, "error ") }
