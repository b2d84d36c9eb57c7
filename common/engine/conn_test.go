package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage5-election/api"
)

// An engineFunc is an engine that has nothing to close.
type engineFunc func(r api.Request, reply func(api.Response))

func (f engineFunc) do(r api.Request, reply func(api.Response)) { f(r, reply) }
func (engineFunc) close()                                       {}

// An engine saves a write in its log as it gets it.
func TestExecute_KeepsConcurrentOutOfTheLog(t *testing.T) {
	var got api.Request
	neverAnswers := engineFunc(func(r api.Request, _ func(api.Response)) { got = r })

	execute(neverAnswers, api.Request{ID: 1, Op: api.Delete, Key: "x", Concurrent: true}, nil)
	require.Equal(t, api.Request{ID: 1, Op: api.Delete, Key: "x"}, got)
}
