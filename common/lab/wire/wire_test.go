package wire

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"raftworkbook/common/fake/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// withServer runs a test with a Conn and the server's end of its connection.
func withServer(t *testing.T, test func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		here, there := memnet.Pipe(0)
		c := New(here)
		t.Cleanup(c.Close)
		t.Cleanup(func() { there.Close() })
		test(t, c, there, bufio.NewReader(there))
	})
}

// receive returns the next request.
func receive(t *testing.T, in *bufio.Reader) (r Request) {
	t.Helper()
	line, err := in.ReadBytes('\n')
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(line, &r))
	return r
}

func TestConn_MatchesResponsesByID(t *testing.T) {
	withServer(t, func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader) {
		var all sync.WaitGroup
		for _, key := range []string{"a", "b", "c"} {
			all.Go(func() {
				resp, err := c.Do(t.Context(), Request{Op: "get", Key: key})
				require.NoError(t, err)
				require.Equal(t, key, *resp.Value)
			})
		}
		requests := []Request{receive(t, in), receive(t, in), receive(t, in)}
		for _, i := range []int{2, 0, 1} {
			fmt.Fprintf(server, `{"id":%d,"ok":true,"value":%q}`+"\n", requests[i].ID, requests[i].Key)
		}
		all.Wait()
	})
}

func TestConn_ReturnsServerError(t *testing.T) {
	withServer(t, func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader) {
		go func() {
			receive(t, in)
			fmt.Fprintln(server, `{"id":1,"ok":false,"error":{"code":"not_leader","message":"ask n1","leader":"here"}}`)
		}()
		_, err := c.Do(t.Context(), Request{Op: "put"})
		require.Equal(t, &Error{Code: "not_leader", Message: "ask n1", Leader: "here"}, err)
	})
}

func TestConn_ReportsUnknownOutcome(t *testing.T) {
	for name, end := range map[string]func(server net.Conn){
		"timeout":         func(net.Conn) {},
		"connection lost": func(server net.Conn) { server.Close() },
		"invalid line":    func(server net.Conn) { fmt.Fprintln(server, "nonsense") },
		"server closes with a reason": func(server net.Conn) {
			fmt.Fprintln(server, `{"id":0,"ok":false,"error":{"code":"x"}}`)
			server.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader) {
				go func() { receive(t, in); end(server) }()
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := c.Do(ctx, Request{Op: "put"})
				require.ErrorIs(t, err, ErrUnknown)
				require.False(t, errors.As(err, new(*Error)), "the error claims a definite outcome: %v", err)
			})
		})
	}
}

func TestConn_ReportsUnsentRequest(t *testing.T) {
	withServer(t, func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := c.Do(ctx, Request{Op: "put"})
		require.ErrorIs(t, err, ErrNotSent)
		server.Close()
		synctest.Wait()
		_, err = c.Do(t.Context(), Request{Op: "put"})
		require.ErrorIs(t, err, ErrNotSent)
	})
	_, err := Dial(t.Context(), "127.0.0.1:1")
	require.ErrorIs(t, err, ErrNotSent)
}

func TestConn_SendsSessionAndStalenessFields(t *testing.T) {
	withServer(t, func(t *testing.T, c *Conn, server net.Conn, in *bufio.Reader) {
		go func() {
			line, err := in.ReadString('\n')
			require.NoError(t, err)
			require.JSONEq(t, `{"id":1,"op":"get","session":2,"seq":3,"done":4,"min_index":5,"max_staleness_ms":0}`,
				line)
			fmt.Fprintln(server, `{"id":1,"ok":true,"session":2,"index":5,"staleness_ms":0}`)
		}()
		resp, err := c.Do(t.Context(),
			Request{Op: "get", Session: 2, Seq: 3, Done: 4, MinIndex: 5, MaxStalenessMS: new(uint64(0))})
		require.NoError(t, err)
		require.Equal(t, Response{ID: 1, OK: true, Session: 2, Index: 5, StalenessMS: new(uint64(0))}, resp)
	})
}

func TestBadResponse_MarksWhereItCutsLongResponse(t *testing.T) {
	fits := strings.Repeat("é", maxQuoted)
	const reason = "the response doesn't end with a newline: "
	require.EqualError(t, Unfinished([]byte(fits)), reason+fits)
	require.EqualError(t, Unfinished([]byte(fits+"more")), reason+fits+"...")
}
