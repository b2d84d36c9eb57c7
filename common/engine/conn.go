package main

import (
	"bytes"
	"errors"
	"io"
	"time"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

// A request may take defaultLimit unless it says otherwise, and at most maxLimit.
const (
	defaultLimit = time.Second
	maxLimit     = 10 * time.Second
)

// serve answers clients until the listener is closed.
func serve(l *limits.Listener, e engine) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go serveClient(conn, e)
	}
}

// serveClient answers a client until it leaves, or breaks a limit.
func serveClient(conn *limits.Conn, e engine) {
	defer conn.Close()

	out := limits.NewPipeline[api.Response](conn)
	reason := serveRequests(api.NewLineReader(conn), out, e)
	out.Wait()

	if reason != nil {
		out.Send(api.ErrorResponse(0, reason))
	}
}

// serveRequests passes requests to the engine. It returns why the connection must end, or nil if the client has left.
func serveRequests(lines *api.LineReader, out *limits.Pipeline[api.Response], e engine) *api.Error {
	for {
		line, err := lines.Next()
		switch {
		case errors.Is(err, limits.ErrTooSlow):
			return api.Errorf(api.Unavailable, "%v", err)
		case errors.Is(err, api.ErrLineTooLong):
			return api.Errorf(api.TooLarge, "the line has more than %d bytes", api.MaxLine)
		case errors.Is(err, io.ErrUnexpectedEOF):
			return api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored")
		case err != nil:
			return nil
		case isHTTP(line): // or a web page could send a body that contains requests
			return api.Errorf(api.BadRequest, "this isn't a web server; send one JSON object per line")
		}

		r, invalid := api.DecodeRequest(line)
		concurrent := r.Concurrent
		r.Concurrent = false // it's about the connection, so it doesn't belong in the log

		switch {
		case invalid != nil:
			err = out.Send(api.ErrorResponse(r.ID, invalid))
		case !concurrent:
			err = out.Send(e.do(r))
		default:
			started := out.Go(len(line), func() api.Response { return e.do(r) })
			if !started {
				err = out.Send(api.ErrorResponse(r.ID, errBusy))
			}
		}
		if err != nil {
			return nil
		}
	}
}

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(line, []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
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
