package main

import (
	"bufio"
	"encoding/json"
	"net"
	"time"

	"raftworkbook/stage5-election/api"
)

const (
	maxClients  = 1024
	idleTimeout = 5 * time.Minute

	// maxReserved is how many requests of one client may wait.
	maxReserved = 128
	// A request may take defaultLimit unless it says otherwise, and at most maxLimit.
	defaultLimit = time.Second
	maxLimit     = 10 * time.Second
)

// serve answers clients until the listener is closed.
func serve(l net.Listener, e engine) {
	slots := make(chan struct{}, maxClients)
	api.Accept(l, func(client net.Conn) {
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

// serveClient reads a client's requests. Responses leave in any order, through a goroutine of their own.
func serveClient(client net.Conn, e engine) {
	defer client.Close()

	// replies has room for every reserved request, so the engine never waits for a client.
	reserved := make(chan struct{}, maxReserved)
	replies := make(chan api.Response, maxReserved)
	go sendReplies(client, replies, reserved)

	lines := api.NewLineReader(client)
	for {
		if !lines.Ready() {
			client.SetReadDeadline(time.Now().Add(idleTimeout))
		}
		line, err := lines.Next()
		if err != nil {
			break
		}

		reserved <- struct{}{}
		if r, err := api.DecodeRequest(line); err != nil {
			replies <- api.ErrorResponse(r.ID, err)
		} else {
			e.do(r, func(resp api.Response) { replies <- resp })
		}
	}

	for range maxReserved { // until every request has its response
		reserved <- struct{}{}
	}
	close(replies)
}

// sendReplies sends responses. Those that come together leave together.
func sendReplies(client net.Conn, replies <-chan api.Response, reserved <-chan struct{}) {
	out := bufio.NewWriter(api.DeadlineWriter{Conn: client})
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
