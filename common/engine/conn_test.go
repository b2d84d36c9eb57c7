package main

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

// A recorder is a fake engine that sends each request to a channel.
type recorder chan api.Request

func (recorder) close() {}

func (c recorder) do(r api.Request) api.Response {
	c <- r
	return api.Response{}
}

// An engine logs a write exactly as it receives it, so serve must clear the flag first.
func TestServe_KeepsConcurrentOutOfTheLog(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	requests := make(recorder)
	go serve(limits.Listen(l), requests)

	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	fmt.Fprintln(client, `{"id":1,"op":"delete","key":"x","concurrent":true}`)

	require.Equal(t, api.Request{ID: 1, Op: api.Delete, Key: "x"}, <-requests)
}

func TestIsHTTP_IgnoresValidRequests(t *testing.T) {
	require.True(t, isHTTP([]byte("POST /{ HTTP/1.1\r")))
	require.False(t, isHTTP([]byte(` {"id":1,"op":"get","key":"GET / HTTP/1.1"}`)))
}
