package conformance

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// These are short names for requests and responses.

func get(key string) wire.Request    { return wire.Request{Op: api.Get, Key: key} }
func remove(key string) wire.Request { return wire.Request{Op: api.Delete, Key: key} }

func put(key, value string) wire.Request { return wire.Request{Op: api.Put, Key: key, Value: &value} }

func appendTo(key, more string) wire.Request {
	return wire.Request{Op: api.Append, Key: key, Value: &more}
}

func cas(key string, expect *string, value string) wire.Request {
	return wire.Request{Op: api.CAS, Key: key, Expect: expect, Value: &value}
}

// in makes a write one of a session.
func in(session, seq, done uint64, r wire.Request) wire.Request {
	r.Session = session
	r.Seq = seq
	r.Done = done
	return r
}

// within allows a read to be stale.
func within(millis uint64, r wire.Request) wire.Request {
	r.MaxStalenessMS = &millis
	return r
}

// concurrent lets the next request on the connection begin before this one has its response.
func concurrent(r wire.Request) wire.Request {
	r.Concurrent = true
	return r
}

var (
	ok      = wire.Response{}
	absent  = wire.Response{Found: new(false)}
	deleted = wire.Response{Found: new(true)}
	swapped = wire.Response{Swapped: new(true)}
)

func found(value string) wire.Response  { return wire.Response{Found: new(true), Value: &value} }
func length(bytes int) wire.Response    { return wire.Response{Length: &bytes} }
func refusal(code string) wire.Response { return wire.Response{Error: &wire.Error{Code: code}} }

// notSwapped is the response to a cas that finds what a get would.
func notSwapped(current wire.Response) wire.Response {
	current.Swapped = new(false)
	return current
}

// describe returns the beginning of a request's line.
func describe(r wire.Request) string {
	r.ID = 1
	return shorten(encode(r))
}

// encode returns the line of a request or response.
func encode(value any) string {
	line, _ := json.Marshal(value) // it has only strings and numbers, or was JSON before
	return string(line)
}

var longString = regexp.MustCompile(`((?:[^"\\]|\\.){100})(?:[^"\\]|\\.)+`)

// shorten keeps only the beginning of each long string, so that the fields after it are shown too.
func shorten(line string) string {
	const most = 1000
	line = longString.ReplaceAllString(strings.TrimSpace(line), "$1…")
	if len(line) > most {
		return fmt.Sprintf("%.*s…", most, line)
	}
	return line
}
