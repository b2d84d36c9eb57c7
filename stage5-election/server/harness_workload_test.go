package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/client"
)

// chaosKeys are few, so that clients meet, but more than one to keep the check short.
var chaosKeys = []string{"a", "b", "c", "d"}

// progressTimeout is how long a call may take once nothing fails any more.
const progressTimeout = 15 * time.Second

// A recorder calls the stage's client, and records what that returns.
type recorder struct {
	*chaos
	client  *client.Client
	number  int
	writes  int
	index   uint64 // the highest in a response
	unknown bool   // whether a write has had an unknown outcome
}

func (c *chaos) newClient() *client.Client {
	var servers []string
	for _, m := range c.members {
		servers = append(servers, m.Client)
	}
	lossy := client.New(servers...)
	lossy.Dial = c.dialLossy
	c.t.Cleanup(lossy.Close)
	return lossy
}

// startClients lets clients work until the faults end. It returns a function that waits for them.
func (c *chaos) startClients() (wait func() []*recorder) {
	var recorders []*recorder
	var working sync.WaitGroup
	for number := range 8 {
		r := &recorder{chaos: c, client: c.newClient(), number: number}
		recorders = append(recorders, r)
		working.Go(r.work)
	}
	c.t.Cleanup(working.Wait)
	return func() []*recorder {
		working.Wait()
		return recorders
	}
}

func (r *recorder) work() {
	for r.faulty.Err() == nil {
		if r.randomCall() == nil && r.faulty.Err() == nil {
			r.completed.Add(1)
		}
		time.Sleep(r.upTo(100 * time.Millisecond))
	}
}

// randomCall makes one call. Some clients only read, so that they go on while writes are stuck.
func (r *recorder) randomCall() error {
	key := chaosKeys[r.intN(len(chaosKeys))]
	timeout := r.upTo(2 * time.Second)
	switch {
	case r.number%4 == 0 || r.chance(20):
		return r.staleRead(key, uint64(r.intN(500)), timeout)
	case r.number%4 == 1:
		return r.read(key, timeout)
	case r.chance(30):
		return r.write(linear.Put, key, timeout)
	default:
		return r.write(linear.Append, key, timeout)
	}
}

// call sends a request, and checks that the client keeps trying until the timeout.
func (r *recorder) call(request api.Request, timeout time.Duration) (api.Response, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	resp, err := r.client.Do(ctx, request)
	if err != nil {
		require.Error(r.t, ctx.Err(), "the client gave up early: %v", err)
	}
	r.index = max(r.index, resp.Index)
	return resp, err
}

// write puts or appends a value that no other write has.
func (r *recorder) write(kind linear.Kind, key string, timeout time.Duration) error {
	if r.unknown { // each unknown outcome multiplies the time of the check, so one is enough
		timeout = time.Minute
	}

	r.writes++
	value := fmt.Sprintf("%d.%d,", r.number, r.writes)
	call := r.history.Begin(linear.Op{Client: r.number, Kind: kind, Key: key, Value: value})
	resp, err := r.call(api.Request{Op: string(kind), Key: key, Value: &value}, timeout)

	switch e, failed := errors.AsType[*api.Error](err); {
	case !failed:
		call.Return(recorded(resp))
	case e.Definite():
		call.Failed()
	default:
		call.Unknown()
		r.unknown = true
	}
	return err
}

// staleRead checks that the response claims no more staleness than boundMS. The history shows if the claim is true.
func (r *recorder) staleRead(key string, boundMS uint64, timeout time.Duration) error {
	call := r.history.Begin(linear.Op{Client: r.number, Kind: linear.Get, Key: key})
	resp, err := r.call(api.Request{Op: api.Get, Key: key, MaxStalenessMS: &boundMS}, timeout)
	if err != nil {
		call.Failed()
		return err
	}

	require.Equal(r.t, r.index, resp.Index, "the client has seen a newer state before")
	require.NotNil(r.t, resp.StalenessMS, "the response doesn't say how stale it is")
	require.LessOrEqual(r.t, *resp.StalenessMS, boundMS, "the response is staler than the client allowed")
	call.ReturnStale(recorded(resp), time.Duration(*resp.StalenessMS)*time.Millisecond)
	return nil
}

// read is linearizable.
func (r *recorder) read(key string, timeout time.Duration) error {
	call := r.history.Begin(linear.Op{Client: r.number, Kind: linear.Get, Key: key})
	resp, err := r.call(get(key), timeout)
	if err != nil {
		call.Failed()
		return err
	}
	call.Return(recorded(resp))
	return nil
}

// requireProgress requires a new write from each client, and then reads every key on every node.
func (c *chaos) requireProgress(recorders []*recorder) {
	var index uint64
	for i, r := range recorders {
		key := chaosKeys[i%len(chaosKeys)]
		require.NoError(c.t, r.write(linear.Append, key, progressTimeout), "no progress after the faults")
		require.NoError(c.t, r.read(key, progressTimeout))
		index = r.index
	}

	for _, m := range c.members {
		for _, key := range chaosKeys {
			call := c.history.Begin(linear.Op{Client: len(recorders), Kind: linear.Get, Key: key})
			request := staleGet(key)
			request.MinIndex = index // so it isn't stale: no client has seen anything newer
			resp := c.do(m.ID, request)
			require.True(c.t, resp.OK, "%s: %+v", m.ID, resp.Error)
			call.Return(recorded(resp))
			index = resp.Index
		}
	}
}

// recorded returns a response as the history takes it.
func recorded(resp api.Response) (r linear.Response) {
	if resp.Value != nil {
		r.Found = *resp.Found
		r.Value = *resp.Value
	}
	if resp.Length != nil {
		r.Length = *resp.Length
	}
	return r
}

// A lossyConn is a client's end of a connection. Until the faults end, it loses responses and delays requests.
type lossyConn struct {
	net.Conn
	c *chaos
}

func (c *chaos) dialLossy(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.network.DialContext(ctx, network, addr)
	return lossyConn{conn, c}, err
}

func (l lossyConn) fails() bool { return l.c.faulty.Err() == nil && l.c.chance(10) }

func (l lossyConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if l.fails() {
		return 0, syscall.ECONNRESET
	}
	return n, err
}

// Write sometimes breaks the connection, and delivers the request anyway, long after the client has retried.
func (l lossyConn) Write(b []byte) (int, error) {
	if !l.fails() {
		return l.Conn.Write(b)
	}
	late := bytes.Clone(b)
	time.AfterFunc(l.c.upTo(2*time.Second), func() {
		if conn, err := l.c.network.DialContext(l.c.t.Context(), "mem", l.RemoteAddr().String()); err == nil {
			conn.Write(late)
			conn.Close()
		}
	})
	return 0, syscall.ECONNRESET
}
