package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/contend"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/stage2-naive-replication/api"
)

// Sending and abandoning requests.

func TestMarkSent_OnlyIfCallStillWaits(t *testing.T) {
	rule.Is(t, "a queued request is sent only if its caller is still waiting and the connection is open")

	for _, tc := range []struct {
		rule, event string
		happen      func(c *conn, p *pendingRequest)
		sent        bool
		unanswered  int
	}{
		{"a request counts as sent before its first byte is written", "it reaches the front of the queue",
			func(*conn, *pendingRequest) {}, true, 1},
		{"a request is never sent after its call has returned a definite error",
			"its call gives up, and abandon reports \"not sent\"",
			func(c *conn, p *pendingRequest) { c.abandon(p, context.Canceled) }, false, 0},
		{"a queued request is never sent once the connection has closed, so its error can be definite",
			"the connection closes",
			func(c *conn, _ *pendingRequest) { c.close(io.EOF) }, false, 0},
	} {
		must := rule.New(t, tc.rule).Given("request", "waits in the queue").Given("then", "%s", tc.event)
		c := manualConn()
		p := c.queuedGet(1)
		tc.happen(c, p)
		pending := len(c.pending)

		wanted := c.markSent(p)
		c.requireUnlocked(must, "markSent")
		rule.Equal(must, "the result of markSent", tc.sent, wanted)
		rule.Equal(must, "p.sent", tc.sent, p.sent)

		must = rule.New(must, "the server owes a response for each request that is sent, and for no other")
		rule.Equal(must, "the number of responses that the server owes (markUnanswered)", tc.unanswered, c.unanswered)

		must = rule.New(must, "a request stays pending until it gets its response or its call gives up")
		rule.Equal(must, "the number of requests in c.pending", pending, len(c.pending))
	}
}

func TestMarkSent_DecidesUnderOneLock(t *testing.T) {
	rule.Is(t, "a request is checked and marked as sent atomically, even if its caller gives up at that moment")

	for _, tc := range []struct {
		event  string
		happen func(c *conn)
	}{
		{"its call gives up", func(c *conn) { clear(c.pending) }},
		{"the connection closes", func(c *conn) {
			c.err = io.EOF
			close(c.done)
		}},
	} {
		must := rule.New(t, "nothing may happen between deciding to send a request and marking it as sent").
			Given("markSent", "is called for a request").
			Given("meanwhile", "%s", tc.event)

		inBothOrders(must, func(must rule.T, c *conn, compete func(function, rival func())) {
			p := c.queuedGet(1)
			var sent, sentBefore bool
			compete(func() { sent = c.markSent(p) }, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				tc.happen(c)
				sentBefore = p.sent
			})

			require.False(must, sent && !sentBefore,
				"markSent sets p.sent after that; it must hold c.mu from the check through the update")
		})
	}
}

func TestAbandon_IsDefiniteOnlyIfUnsent(t *testing.T) {
	rule.Is(t, "an abandoned request gets a definite error only if no part of it was sent")

	for _, tc := range []struct {
		sent bool
		why  error
		code string
	}{
		{true, context.DeadlineExceeded, api.Timeout},
		{false, context.DeadlineExceeded, api.Unavailable},
		{true, io.EOF, api.Timeout},
		{false, io.EOF, api.Unavailable},
	} {
		must := rule.New(t, "an abandoned request's error code depends on whether the request was sent, not on why "+
			"the call ended").
			Given("sent", "%t", tc.sent).
			Given("why", "%s", describe(tc.why))
		c := manualConn()
		p := c.queuedGet(1)
		if tc.sent {
			c.markSent(p)
		}
		owed := c.unanswered
		if tc.why == io.EOF {
			c.close(tc.why)
		}

		err := c.abandon(p, tc.why)
		c.requireUnlocked(must, "abandon")
		requireError(must, tc.code, err)
		requireCause(must, tc.why, err)

		must = rule.New(must, "an abandoned request is forgotten, so it's neither sent nor answered later")
		require.True(must, len(c.pending) == 0, "the request is still in c.pending; abandon must remove it")

		must = rule.New(must, "a request that was sent and then abandoned still counts as unanswered, "+
			"because the server will respond to it")
		rule.Equal(must, "the number of responses that it owes (c.unanswered)", owed, c.unanswered)
	}
}

func TestAbandon_AnsweredRequestWasSent(t *testing.T) {
	must := rule.New(t, "a request that has just been answered was sent, so abandoning it must not yield a definite "+
		"error").
		Given("request", "has been sent, and its call decides to give up").
		Given("then", "the response arrives, and dispatch removes the request from c.pending").
		Given("then", "abandon is called")
	c := manualConn()
	p := c.sentGet(1)
	require.NoError(t, c.dispatch([]byte(`{"id":1,"ok":true,"found":false}`)))
	require.Empty(t, c.pending, "this test needs dispatch to remove the request")

	err := c.abandon(p, context.DeadlineExceeded)

	c.requireUnlocked(must, "abandon")
	requireError(must, api.Timeout, err)
}

func TestAbandon_DecidesUnderOneLock(t *testing.T) {
	must := rule.New(t, "after a definite error, a request is never sent, even if it's dequeued at that moment").
		Given("abandon", "is called for a queued request").
		Given("meanwhile", "markSent is called for the same request")

	inBothOrders(must, func(must rule.T, c *conn, compete func(function, rival func())) {
		p := c.queuedGet(1)
		var err *api.Error
		compete(func() { err = c.abandon(p, context.Canceled) }, func() { c.markSent(p) })

		require.False(must, p.sent && err.Definite(),
			"the error is %s, but the request is sent; abandon must delete it and read p.sent under one lock", err.Code)
	})
}

func TestConn_GuardsRequestsWithOneLock(t *testing.T) {
	must := rule.New(t, "a single lock serializes sending, abandoning and answering a request").
		Given("c.mu", "is held by another goroutine")

	for _, function := range []struct {
		name string
		call func(c *conn, p *pendingRequest)
	}{
		{"markSent", func(c *conn, p *pendingRequest) { c.markSent(p) }},
		{"abandon", func(c *conn, p *pendingRequest) { c.abandon(p, io.EOF) }},
		{"dispatch", func(c *conn, _ *pendingRequest) { c.dispatch([]byte(`{"id":1,"ok":true,"found":false}`)) }},
	} {
		c := manualConn()
		c.sentGet(1)
		p := c.queuedGet(2)
		state := func() string { return fmt.Sprint(c.pending, c.unanswered, p.sent) }

		changed := contend.ChangesWithoutLock(&c.mu, state, func() { function.call(c, p) })
		require.False(must, changed,
			"%s changes c.pending, c.unanswered or p.sent without the lock; it must hold c.mu", function.name)
	}
}

// How a response reaches its call.

func TestDispatch_AnswersOnlyRequestWithID(t *testing.T) {
	rule.Is(t, "a response goes only to the request with the same ID, and only if it was sent and is still pending")

	for _, tc := range []struct {
		rule, line        string
		answered, pending []uint64
	}{
		{"a response is delivered once, to the request with the same ID",
			`{"id":3,"ok":true,"found":false}`, []uint64{3}, []uint64{2, 4}},
		{"an error response is delivered like any other response, even though it contains no result",
			`{"id":3,"ok":false,"error":{"code":"unavailable"}}`, []uint64{3}, []uint64{2, 4}},
		{"a late response is dropped, but shows that the server is alive",
			`{"id":1,"ok":true,"found":false}`, nil, []uint64{2, 3, 4}},
		{"a response is never delivered to a request that hasn't been sent yet",
			`{"id":4,"ok":true,"found":false}`, nil, []uint64{2, 3, 4}},
		{"a response with ID 0 is dropped, unless it's an error",
			`{"id":0,"ok":true,"found":false}`, nil, []uint64{2, 3, 4}},
	} {
		must := rule.New(t, tc.rule).
			Given("requests", "1 was sent and abandoned, 2 and 3 are sent, 4 is in the queue").
			Given("line", "%s", tc.line)
		c := manualConn()
		requests := []*pendingRequest{c.sentGet(1), c.sentGet(2), c.sentGet(3), c.queuedGet(4)}
		c.abandon(requests[0], context.Canceled)

		var err error
		require.NotPanics(must, func() { err = c.dispatch([]byte(tc.line)) }, "dispatch must survive this line")

		c.requireUnlocked(must, "dispatch")
		require.True(must, err == nil, "dispatch returned %q, which closes the connection; it must return nil", err)
		rule.Equal(must, "the list of requests that got the response", tc.answered, withResponse(requests))
		rule.Equal(must, "the list of requests in c.pending", tc.pending, slices.Sorted(maps.Keys(c.pending)))
		rule.Equal(must, "the number of responses that the server owes (markAnswered)", 2, c.unanswered)
	}
}

func TestDispatch_FailsIfConnectionMustClose(t *testing.T) {
	rule.Is(t, "an invalid response, or an error without a request ID, is reported as a failure of the connection")

	for _, tc := range []struct{ rule, line, err string }{
		{"after a line that isn't a valid response, the client can't trust the rest of the stream",
			"HTTP/1.1 400 Bad Request", errInvalidResponse.Error()},
		{"a response must include its operation's result, such as the found field for a get",
			`{"id":1,"ok":true}`, errInvalidResponse.Error()},
		{"a response must either be ok or have an error",
			`{"id":1,"ok":false}`, errInvalidResponse.Error()},
		{"an error with ID 0 applies to the whole connection",
			`{"id":0,"ok":false,"error":{"code":"unavailable","message":"full"}}`, "unavailable: full"},
	} {
		must := rule.New(t, tc.rule).Given("request 1", "a get that is sent").Given("line", "%s", tc.line)
		c := manualConn()
		p := c.sentGet(1)

		err := c.dispatch([]byte(tc.line))
		require.True(must, strings.Contains(fmt.Sprint(err), tc.err),
			"dispatch returned %v; it must return %q", err, tc.err)
		require.True(must, len(p.response) == 0, "dispatch handed the response to request 1; it must not")
		c.requireUnlocked(must, "dispatch")
	}
}

func TestWait_ReturnsResponseAndItsError(t *testing.T) {
	rule.Is(t, "a request returns as soon as its response arrives, and fails if the response contains an error")

	synctest.Test(t, func(t *testing.T) {
		for _, want := range []api.Response{{ID: 1, OK: true}, {ID: 1, Error: api.Errorf(api.Unavailable, "busy")}} {
			must := rule.New(t, "a call returns its response, along with an error if the server rejected the request").
				Given("response", "arrives with the Error %v", want.Error)
			c := manualConn()
			p := c.sentGet(1)
			results := c.startWait(must, t.Context(), p)

			p.response <- want
			resp, err := results()
			rule.Equal(must, "the error that wait returns", want.Error, err)
			rule.Equal(must, "the response that wait returns", want, resp)
		}
	})
}

func TestWait_EndsWithContextOrConnection(t *testing.T) {
	rule.Is(t, "an unanswered request is abandoned when its context or connection ends, and its error gives the cause")

	for _, tc := range []struct {
		event string
		end   func(c *conn, cancel context.CancelCauseFunc)
		why   error
	}{
		{"ctx ends, with the context.Cause",
			func(_ *conn, cancel context.CancelCauseFunc) { cancel(errClosed) }, errClosed},
		{"the connection closes, with c.err",
			func(c *conn, _ context.CancelCauseFunc) { c.close(io.EOF) }, io.EOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			must := rule.New(t, "a call gives up as soon as its context or its connection ends").
				Given("request", "is sent, and has no response").
				Given("then", "%s %q", tc.event, tc.why)
			c := manualConn()
			ctx, cancel := context.WithCancelCause(t.Context())
			results := c.startWait(must, ctx, c.sentGet(1))

			tc.end(c, cancel)
			_, err := results()
			require.True(must, len(c.pending) == 0, "the request is still pending; wait must abandon it")
			requireError(must, api.Timeout, err)
			requireCause(must, tc.why, err)
		})
	}
}

func TestConn_PrefersResponseOverErrors(t *testing.T) {
	must := rule.New(t, "a response that has arrived takes priority over a canceled context and a closed connection").
		Given("response", "has arrived").
		Given("ctx", "has ended").
		Given("connection", "is closed")
	c := manualConn()
	c.close(io.EOF)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for range 100 { // repeat, because select picks at random among its ready cases
		p := c.queuedGet(1)
		p.response <- api.Response{OK: true}
		_, err := c.wait(ctx, p)
		require.True(must, err == nil,
			"wait gave up; it must return the response every time, although select picks a ready case at random")
	}
}

func TestDescribe_ClosedConnectionsLookAlike(t *testing.T) {
	rule.Is(t, "EOF, an unfinished line, a broken pipe and a reset are all reported as the server closing the "+
		"connection")

	for _, err := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.EPIPE, syscall.ECONNRESET} {
		require.Equal(t, "the server closed the connection", describe(&net.OpError{Err: err}))
	}
}

// manualConn returns a connection whose goroutines aren't running, so that the test controls the order of events.
func manualConn() *conn {
	here, _ := memnet.Pipe(0)
	return &conn{
		Conn:    here,
		done:    make(chan struct{}),
		pending: map[uint64]*pendingRequest{},
	}
}

// queuedGet adds a pending get request that hasn't been sent yet.
func (c *conn) queuedGet(id uint64) *pendingRequest {
	p := &pendingRequest{id: id, op: api.Get, response: make(chan api.Response, 1)}
	c.add(p)
	return p
}

// sentGet adds a pending get request and marks it as sent.
func (c *conn) sentGet(id uint64) *pendingRequest {
	p := c.queuedGet(id)
	c.markSent(p)
	return p
}

func (c *conn) requireUnlocked(t testing.TB, function string) {
	t.Helper()
	must := rule.New(t, "a function that locks the connection's mutex unlocks it on every return path")
	require.True(must, c.mu.TryLock(), "%s returned with c.mu locked; it must unlock it", function)
	c.mu.Unlock()
}

// inBothOrders runs test twice. In the first run, the function under test acquires c.mu just before its rival, and in
// the second run just after.
func inBothOrders(must rule.T, test func(must rule.T, c *conn, compete func(function, rival func()))) {
	c := manualConn()
	test(must.Given("when", "as soon as c.mu is released for the first time"), c, func(function, rival func()) {
		contend.InOrder(&c.mu, function, rival)
	})

	c = manualConn()
	test(must.Given("when", "during the wait for c.mu"), c, func(function, rival func()) {
		contend.InOrder(&c.mu, rival, function)
	})
}

// start calls function in a new goroutine. The returned channel receives a value when function returns.
func start(function func()) <-chan struct{} {
	returned := make(chan struct{}, 1)
	go func() {
		function()
		returned <- struct{}{}
	}()
	return returned
}

func requireCause(t testing.TB, want error, err *api.Error) {
	t.Helper()
	must := rule.New(t, "a failed call's error wraps the underlying cause")
	require.True(must, errors.Is(err, want), "the error's Cause is %v; it must be %v", err.Cause, want)
}

func withResponse(requests []*pendingRequest) (ids []uint64) {
	for _, p := range requests {
		if len(p.response) > 0 {
			ids = append(ids, p.id)
		}
	}
	return ids
}

// startWait calls wait in a new goroutine and lets it block. The returned function checks that wait has finished and
// returns its results.
func (c *conn) startWait(t testing.TB, ctx context.Context, p *pendingRequest) func() (api.Response, *api.Error) {
	var resp api.Response
	var err *api.Error
	ended := start(func() { resp, err = c.wait(ctx, p) })
	t.Cleanup(func() { close(p.response) }) // unblocks a faulty wait that only watches for the response
	synctest.Wait()

	return func() (api.Response, *api.Error) {
		t.Helper()
		synctest.Wait()
		require.True(t, len(ended) > 0, "wait is still blocked; it must return immediately")
		return resp, err
	}
}
