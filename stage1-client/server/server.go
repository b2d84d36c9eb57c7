package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage1-client/api"
)

// Serve accepts clients on l and serves each in its own goroutine. Once l is closed, it disconnects the clients, waits
// for their goroutines, and returns.
func (n *Node) Serve(l net.Listener) {
	var clients sync.WaitGroup
	defer clients.Wait()

	limited := limits.Listen(l) // caps the number of clients and times out slow ones
	defer limited.Close()

	for {
		conn, err := limited.Accept()
		if err != nil {
			return
		}
		clients.Go(func() { n.serveClient(conn) })
	}
}

// serveClient answers a client's requests until the client disconnects or an error ends the connection.
func (n *Node) serveClient(conn *limits.Conn) {
	defer conn.Close()
	n.clients.Add(1)
	defer n.clients.Add(-1)

	out := json.NewEncoder(conn)
	out.SetEscapeHTML(false) // keep <, > and & readable in responses
	err := n.serveRequests(api.NewLineReader(conn), out)

	if reason := explain(err); reason != nil {
		out.Encode(api.ErrorResponse(0, reason))
	}
}

// serveRequests answers requests one at a time until reading or writing fails, and returns that error. If a client
// stops reading its responses, the server stops reading its requests (backpressure), so the client can tie up only a
// bounded amount of memory.
func (n *Node) serveRequests(lines *api.LineReader, out *json.Encoder) error {
	for {
		line, err := lines.Next()
		if err != nil {
			return err
		}
		if isHTTP(line) {
			return errHTTP
		}

		r, invalid := api.DecodeRequest(line)
		if invalid != nil {
			err = out.Encode(api.ErrorResponse(r.ID, invalid))
		} else {
			err = out.Encode(n.Do(r))
		}
		if err != nil {
			return err
		}
	}
}

// errHTTP ends a connection on which an HTTP request arrives. Otherwise a web page could make a browser smuggle
// requests to the store in an HTTP body.
var errHTTP = errors.New("this isn't a web server; send one JSON object per line")

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(bytes.TrimSpace(line), []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
}

// explain returns the error to send to a client before closing its connection because of err, or nil if the client is
// already gone.
func explain(err error) *api.Error {
	switch {
	case errors.Is(err, limits.ErrTooSlow):
		return api.Errorf(api.Unavailable, "%v", err)
	case errors.Is(err, errHTTP):
		return api.Errorf(api.BadRequest, "%v", err)
	case errors.Is(err, api.ErrLineTooLong):
		return api.Errorf(api.TooLarge, "the line is longer than %d bytes", api.MaxLine)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored")
	default:
		return nil
	}
}
