// Package wire is a small client for the workbook's protocol, which is one JSON object per line over TCP.
// Tools and tests use it with every stage, so it knows the fields of all stages and shares no code with the
// client library that stage 1 builds.
//
// A [Conn] is one connection to one server. It never reconnects and never retries.
package wire

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/node/cli"
)

// MaxLine is the maximum length of a line in bytes, including its newline.
const MaxLine = 1 << 20

// writeTimeout limits how long a write may block when the server isn't reading.
const writeTimeout = 10 * time.Second

// ErrUnknown means that a request was sent but no response arrived. The server may have executed it, or may do so
// later.
var ErrUnknown = errors.New("outcome unknown")

// ErrNotSent means that a request was never sent, so the server can't execute it.
var ErrNotSent = errors.New("not sent")

// A Request is sent to a server as one line of JSON. [Conn.Do] sets the ID.
type Request struct {
	ID        uint64  `json:"id"`
	Op        string  `json:"op"`
	Key       string  `json:"key,omitzero"`
	Value     *string `json:"value,omitzero"`
	Expect    *string `json:"expect,omitzero"`
	Prefix    string  `json:"prefix,omitzero"`
	Delimiter string  `json:"delimiter,omitzero"`
	After     string  `json:"after,omitzero"`
	Limit     int     `json:"limit,omitzero"`
	TimeoutMS int64   `json:"timeout_ms,omitzero"`

	Concurrent bool `json:"concurrent,omitzero"` // stages 0 and 1 reject it

	Session        uint64  `json:"session,omitzero"`
	Seq            uint64  `json:"seq,omitzero"`
	Done           uint64  `json:"done,omitzero"`
	MinIndex       uint64  `json:"min_index,omitzero"`
	MaxStalenessMS *uint64 `json:"max_staleness_ms,omitzero"`
	Linearizable   bool    `json:"linearizable,omitzero"`

	RenewID bool     `json:"renew_id,omitzero"`
	Members []Member `json:"members,omitzero"`
	Remove  []string `json:"remove,omitzero"`
	Add     []Member `json:"add,omitzero"`
	AsOf    uint64   `json:"as_of,omitzero"`
	To      string   `json:"to,omitzero"`

	Other map[string]string `json:",embed,inline"` // arbitrary fields for an operation that a reader has added
}

// A Response is received from a server as one line of JSON.
type Response struct {
	ID       uint64         `json:"id"`
	OK       bool           `json:"ok"`
	Error    *Error         `json:"error,omitzero"`
	Found    *bool          `json:"found,omitzero"`
	Value    *string        `json:"value,omitzero"`
	Swapped  *bool          `json:"swapped,omitzero"`
	Length   *int           `json:"length,omitzero"`
	Keys     []string       `json:"keys,omitzero"`
	Prefixes []string       `json:"prefixes,omitzero"`
	More     bool           `json:"more,omitzero"`
	Status   jsontext.Value `json:"status,omitzero"`
	Log      []string       `json:"log,omitzero"`

	Session     uint64  `json:"session,omitzero"`
	Index       uint64  `json:"index,omitzero"`
	StalenessMS *uint64 `json:"staleness_ms,omitzero"`

	Members []Member `json:"members,omitzero"`
	Stale   bool     `json:"stale,omitzero"`
	Cluster string   `json:"cluster,omitzero"`

	Other cli.Fields `json:",embed,inline"` // any fields not listed above
}

// A Member is a node of the cluster. State is "voter", "joining", "leaving" or "moving", and empty in a request.
type Member struct {
	ID     string `json:"id"`
	Peer   string `json:"peer"`
	Client string `json:"client"`
	State  string `json:"state,omitzero"`
}

// An Error is an error response from the server. It means that the request wasn't executed, except for the code
// "timeout", where the outcome is unknown. After "session_expired", an earlier attempt at the same request may have
// been executed.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Leader  string `json:"leader,omitzero"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// maxQuoted is the maximum number of characters of a response that an error message quotes.
const maxQuoted = 300

// A BadResponse reports server output that is malformed or doesn't belong to any request.
type BadResponse struct {
	Reason string
	Got    string
}

func (e *BadResponse) Error() string { return e.Reason + ": " + grammar.ShortenTo(e.Got, maxQuoted) }

// Unfinished returns the error for a response whose terminating newline hasn't arrived.
func Unfinished(start []byte) *BadResponse {
	got := fmt.Sprintf("%.*s", maxQuoted+1, start) // start may be huge; one extra character lets Error mark the cut
	return &BadResponse{Reason: "the response doesn't end with a newline", Got: got}
}

// A Conn is a connection to one server. It is safe for concurrent use, but the server handles the requests one at a
// time unless they set Concurrent.
type Conn struct {
	conn    net.Conn
	writing sync.Mutex // held while a line is written

	mu      sync.Mutex
	nextID  uint64
	pending map[uint64]chan Response // by request ID
	err     error                    // why the connection ended; nil while it is usable
	suspect *BadResponse             // the latest input, if it was malformed and may explain a timeout
	done    chan struct{}            // closed when read has returned
}

// Dial connects to the server at addr. The error wraps [ErrNotSent].
func Dial(ctx context.Context, addr string) (*Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return New(conn), nil
}

// New returns a Conn that takes ownership of conn.
func New(conn net.Conn) *Conn {
	c := &Conn{conn: conn, pending: map[uint64]chan Response{}, done: make(chan struct{})}
	go c.read()
	return c
}

// Close closes the connection, which fails all pending requests, and waits for its goroutine.
func (c *Conn) Close() {
	c.conn.Close()
	<-c.done
}

// Do sends a request and waits for its response. The error is an [*Error] if the server sent one in response to this
// request. Otherwise it wraps [ErrUnknown] or [ErrNotSent], and a [*BadResponse] if that is the cause.
func (c *Conn) Do(ctx context.Context, r Request) (Response, error) {
	if err := ctx.Err(); err != nil {
		return Response{}, fmt.Errorf("%w: %w", ErrNotSent, err)
	}

	id, response, err := c.register()
	if err != nil {
		return Response{}, err
	}
	defer c.unregister(id)

	r.ID = id
	if err := c.send(r); err != nil {
		return Response{}, err
	}
	return c.await(ctx, response)
}

// await waits for the response to a request that was sent.
func (c *Conn) await(ctx context.Context, response <-chan Response) (Response, error) {
	select {
	case resp := <-response:
		return resp, resp.err()
	case <-ctx.Done():
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.suspect != nil {
			return Response{}, fmt.Errorf("%w: %w: %w", ErrUnknown, ctx.Err(), c.suspect)
		}
		return Response{}, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	case <-c.done:
	}

	select {
	case resp := <-response: // it arrived just before the connection ended
		return resp, resp.err()
	default:
		return Response{}, fmt.Errorf("%w: connection lost: %w", ErrUnknown, c.err)
	}
}

func (r Response) err() error {
	switch {
	case r.OK:
		return nil
	case r.Error == nil:
		return fmt.Errorf("%w: the response is neither ok nor an error", ErrUnknown)
	default:
		return r.Error
	}
}

// register allocates a request ID and returns it with the channel that will receive the response.
func (c *Conn) register() (uint64, chan Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.err != nil {
		return 0, nil, fmt.Errorf("%w: connection lost: %w", ErrNotSent, c.err)
	}

	c.nextID++
	response := make(chan Response, 1)
	c.pending[c.nextID] = response
	return c.nextID, response, nil
}

func (c *Conn) unregister(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, id)
}

func (c *Conn) send(r Request) error {
	line, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}

	c.writing.Lock()
	defer c.writing.Unlock()
	c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, err := c.conn.Write(append(line, '\n')); err != nil {
		c.conn.Close() // the server may have received part of the line
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return nil
}

// read delivers the responses until the connection ends.
func (c *Conn) read() {
	defer close(c.done)

	lines := bufio.NewScanner(c.conn)
	lines.Buffer(nil, MaxLine)
	lines.Split(c.splitLines)
	for lines.Scan() {
		if err := c.deliver(lines.Bytes()); err != nil {
			c.end(err)
			return
		}
	}

	err := lines.Err()
	if err == nil {
		err = errors.New("closed by the server")
	}
	c.end(err)
}

// splitLines wraps [bufio.ScanLines] and saves any incomplete line in c.suspect.
func (c *Conn) splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.suspect = nil
	advance, line, err = bufio.ScanLines(data, atEOF)
	if advance == 0 && len(data) > 0 {
		c.suspect = Unfinished(data)
	}
	return advance, line, err
}

// deliver hands a response to its pending request, or drops it if the request has given up. It fails if the line is
// malformed or its ID was never issued.
func (c *Conn) deliver(line []byte) error {
	var resp Response
	if err := json.Unmarshal(line, &resp); err != nil {
		return &BadResponse{Reason: fmt.Sprintf("the response can't be parsed (%v)", err), Got: string(line)}
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if response, ok := c.pending[resp.ID]; ok {
		response <- resp
		delete(c.pending, resp.ID)
		return nil
	}
	if isLate := 0 < resp.ID && resp.ID <= c.nextID; isLate {
		return nil
	}

	stray := &BadResponse{Reason: `the response lacks the "id" of its request`, Got: string(line)}
	if resp.ID != 0 || resp.Error == nil {
		return stray
	}

	// A server sends an error with ID 0 just before it closes the connection. If the connection stays open, the server
	// must have forgotten to set the ID.
	c.suspect = stray
	if c.err == nil {
		c.err = errors.New(resp.Error.Error()) // not an *Error, because pending requests may have been executed
	}
	return nil
}

// end closes the connection and keeps the first error.
func (c *Conn) end(err error) {
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
}
