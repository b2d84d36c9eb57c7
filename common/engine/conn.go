package main

import (
	"bytes"
	"errors"
	"io"
	"time"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

// These are the default and maximum request timeouts.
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

// serveClient serves a client until it disconnects or violates a limit.
func serveClient(conn *limits.Conn, e engine) {
	defer conn.Close()

	out := limits.NewPipeline[api.Response](conn)
	reason := serveRequests(api.NewLineReader(conn), out, e)
	out.Wait()

	if reason != nil {
		out.Send(api.ErrorResponse(0, reason))
	}
}

// serveRequests passes requests to the engine. It returns the error to send before closing the connection, or nil if
// the client has disconnected.
func serveRequests(lines *api.LineReader, out *limits.Pipeline[api.Response], e engine) *api.Error {
	for {
		line, err := lines.Next()
		switch {
		case errors.Is(err, limits.ErrTooSlow):
			return api.Errorf(api.Unavailable, "%v", err)
		case errors.Is(err, api.ErrLineTooLong):
			return api.Errorf(api.TooLarge, "the line is longer than %d bytes", api.MaxLine)
		case errors.Is(err, io.ErrUnexpectedEOF):
			return api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored")
		case err != nil:
			return nil
		case isHTTP(line): // otherwise a web page could smuggle requests in an HTTP body
			return api.Errorf(api.BadRequest, "this isn't a web server; send one JSON object per line")
		}

		r, invalid := api.DecodeRequest(line)
		concurrent := r.Concurrent
		r.Concurrent = false // this flag only affects the connection, so keep it out of the log

		switch {
		case invalid != nil:
			err = out.Send(api.ErrorResponse(r.ID, invalid))
		case !concurrent:
			err = out.Send(e.do(r))
		default:
			started := out.Go(len(line)+responseSize(r), func() api.Response { return e.do(r) })
			if !started {
				err = out.Send(api.ErrorResponse(r.ID, errBusy))
			}
		}
		if err != nil {
			return nil
		}
	}
}

// responseSize estimates how many bytes of memory the response to r occupies, with the same figures as stage 5.
func responseSize(r api.Request) int {
	if r.Op == api.List || r.Op == api.Log {
		return 64 << 10
	}
	return 0
}

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(bytes.TrimSpace(line), []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
}

// deadline returns the time by which r must be answered.
func deadline(r api.Request) time.Time {
	limit := defaultLimit
	if r.TimeoutMS > 0 {
		millis := min(r.TimeoutMS, uint64(maxLimit.Milliseconds()))
		limit = time.Duration(millis) * time.Millisecond
	}
	return time.Now().Add(limit)
}

// withStaleness adapts the result of a linearizable read to a request that allows stale data: it checks MinIndex and
// reports a staleness of zero. Other responses are returned unchanged.
func withStaleness(r api.Request, resp api.Response) api.Response {
	allowsStale := r.Kind() == api.Read && r.MaxStalenessMS != nil
	if !allowsStale || !resp.OK {
		return resp
	}
	if resp.Index < r.MinIndex {
		return api.ErrorResponse(r.ID, api.Errorf(api.Stale,
			"this store hasn't reached index %d; if the client used another cluster before, restart it", r.MinIndex))
	}

	resp.StalenessMS = new(uint64(0))
	return resp
}
