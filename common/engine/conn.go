package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

const (
	maxClients  = 1024
	idleTimeout = 5 * time.Minute
	// lingerTimeout is how long a node waits for a client to close a connection that the node ends.
	lingerTimeout = 500 * time.Millisecond

	// maxReserved is how many concurrent requests of one client may wait.
	maxReserved = 128
	// A request may take defaultLimit unless it says otherwise, and at most maxLimit.
	defaultLimit = time.Second
	maxLimit     = 10 * time.Second
)

// serve answers clients until the listener is closed.
func serve(l net.Listener, e engine) {
	slots := make(chan struct{}, maxClients)
	limits.Accept(l, func(client net.Conn) {
		select {
		case slots <- struct{}{}:
			go func() {
				serveClient(client, e)
				<-slots
			}()
		default:
			client.Close()
		}
	})
}

// serveClient reads a client's requests. Responses leave through a goroutine of their own.
func serveClient(client net.Conn, e engine) {
	defer client.Close()

	// replies has room for every reserved request, so the engine never waits for a client.
	reserved := make(chan struct{}, maxReserved)
	replies := make(chan api.Response, maxReserved)
	go sendReplies(client, replies, reserved)

	reason := readRequests(client, e, replies, reserved)
	for range maxReserved { // until every request has its response
		reserved <- struct{}{}
	}
	close(replies)

	if reason != nil {
		sendLastError(client, reason)
	}
}

// readRequests passes requests to the engine. It returns why the connection must end, or nil if the client has left.
func readRequests(client net.Conn, e engine, replies chan<- api.Response, reserved chan<- struct{}) *api.Error {
	lines := api.NewLineReader(client)
	for {
		client.SetReadDeadline(time.Now().Add(idleTimeout))
		line, err := lines.Next()
		switch {
		case errors.Is(err, api.ErrLineTooLong):
			return api.Errorf(api.TooLarge, "the line has more than %d bytes", api.MaxLine)
		case errors.Is(err, io.ErrUnexpectedEOF):
			return api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored")
		case err != nil:
			return nil
		case isHTTP(line): // or a web page could send a body that contains requests
			return api.Errorf(api.BadRequest, "this isn't a web server; send one JSON object per line")
		}

		reserved <- struct{}{}
		if r, err := api.DecodeRequest(line); err != nil {
			replies <- api.ErrorResponse(r.ID, err)
		} else {
			execute(e, r, replies)
		}
	}
}

// execute passes a request to the engine. Unless the request is concurrent, it returns when the response is in replies.
func execute(e engine, r api.Request, replies chan<- api.Response) {
	if r.Concurrent {
		r.Concurrent = false // it's about the connection, so it doesn't belong in the log
		e.do(r, func(resp api.Response) { replies <- resp })
		return
	}

	answered := make(chan struct{})
	e.do(r, func(resp api.Response) {
		replies <- resp
		close(answered)
	})
	<-answered
}

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(line, []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
}

// sendLastError tells the client why the connection ends, and waits a little for the client to close it. If the node
// closed it while it has unread bytes, TCP would send a reset, which can overtake the responses.
func sendLastError(client net.Conn, reason *api.Error) {
	json.NewEncoder(&limits.DeadlineWriter{Conn: client}).Encode(api.ErrorResponse(0, reason))
	client.SetReadDeadline(time.Now().Add(lingerTimeout))
	io.Copy(io.Discard, client)
}

// sendReplies sends responses. Those that come together leave together.
func sendReplies(client net.Conn, replies <-chan api.Response, reserved <-chan struct{}) {
	out := bufio.NewWriter(&limits.DeadlineWriter{Conn: client})
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)

	for resp := range replies {
		encoder.Encode(resp)
		if len(replies) == 0 {
			if err := out.Flush(); err != nil {
				client.Close() // ends the reader
			}
		}
		<-reserved
	}
}

// deadline returns when a request must have its response.
func deadline(r api.Request) time.Time {
	limit := defaultLimit
	if r.TimeoutMS > 0 {
		millis := min(r.TimeoutMS, uint64(maxLimit.Milliseconds()))
		limit = time.Duration(millis) * time.Millisecond
	}
	return time.Now().Add(limit)
}

// withStaleness completes the response of an engine whose reads are all linearizable, if the request allows staleness.
func withStaleness(r api.Request, resp api.Response) api.Response {
	allowsStale := r.Kind() == api.Read && r.MaxStalenessMS != nil
	if !allowsStale || !resp.OK {
		return resp
	}
	if resp.Index < r.MinIndex {
		return api.ErrorResponse(r.ID, api.Errorf(api.Stale,
			"this store has no index %d; restart a client that has moved from another cluster", r.MinIndex))
	}

	resp.StalenessMS = new(uint64(0))
	return resp
}
