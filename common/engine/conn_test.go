package main

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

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

// These requests are short, but their responses can be long.
func TestServe_LimitsConcurrentListsAndLogs(t *testing.T) {
	const most = 15 // each takes 17 of a client's 256 slots
	for _, op := range []string{api.List, api.Log} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			defer client.Close()
			conn, err := limits.Listen(oneClient{conn: server}).Accept()
			require.NoError(t, err)
			requests := make(recorder, 2*most)
			go serveClient(conn, requests)

			line := fmt.Sprintf(`{"id":1,"op":%q,"concurrent":true}`+"\n", op)
			go fmt.Fprint(client, strings.Repeat(line, 2*most)) // the client never reads the responses
			synctest.Wait()

			require.Len(t, requests, most, op)
		})
	}
}

// A oneClient is a listener whose Accept returns conn.
type oneClient struct {
	net.Listener
	conn net.Conn
}

func (l oneClient) Accept() (net.Conn, error) { return l.conn, nil }

func TestIsHTTP_IgnoresValidRequests(t *testing.T) {
	require.True(t, isHTTP([]byte("POST /{ HTTP/1.1\r")))
	require.False(t, isHTTP([]byte(` {"id":1,"op":"get","key":"GET / HTTP/1.1"}`)))
}
