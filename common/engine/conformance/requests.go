package conformance

import (
	"regexp"
	"strings"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// This file defines shorthand constructors for requests and responses.

func get(key string) wire.Request    { return wire.Request{Op: api.Get, Key: key} }
func remove(key string) wire.Request { return wire.Request{Op: api.Delete, Key: key} }

func put(key, value string) wire.Request { return wire.Request{Op: api.Put, Key: key, Value: &value} }

func appendTo(key, more string) wire.Request {
	return wire.Request{Op: api.Append, Key: key, Value: &more}
}

func cas(key string, expect *string, value string) wire.Request {
	return wire.Request{Op: api.CAS, Key: key, Expect: expect, Value: &value}
}

// in returns r with its session fields set.
func in(session, seq, done uint64, r wire.Request) wire.Request {
	r.Session = session
	r.Seq = seq
	r.Done = done
	return r
}

// within returns r with a staleness bound of millis milliseconds.
func within(millis uint64, r wire.Request) wire.Request {
	r.MaxStalenessMS = &millis
	return r
}

// concurrent marks r as concurrent, so that the node may start the next request before answering this one.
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

// notSwapped returns the expected response to a failed cas, given the response that a get would receive.
func notSwapped(current wire.Response) wire.Response {
	current.Swapped = new(false)
	return current
}

// describe returns r as abbreviated JSON, for failure messages.
func describe(r wire.Request) string {
	r.ID = 1
	return shorten(encode(r))
}

// encode returns a request or response as JSON.
func encode(value any) string {
	line, _ := json.Marshal(value) // can't fail: the value holds only plain data and valid JSON
	return string(line)
}

var longString = regexp.MustCompile(`((?:[^"\\]|\\.){100})(?:[^"\\]|\\.)+`)

// shorten truncates each long string in a line of JSON, so that the fields after it remain visible.
func shorten(line string) string {
	const most = 1000
	return grammar.ShortenTo(longString.ReplaceAllString(strings.TrimSpace(line), "$1…"), most)
}
