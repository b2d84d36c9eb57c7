package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/client"
)

// chaosKeys lists the keys that the clients use. There are few enough to cause contention, but more than one to keep
// the linearizability check fast.
var chaosKeys = []string{"a", "b", "c", "d"}

// progressTimeout is the time limit for a call after the faults have ended.
const progressTimeout = 15 * time.Second

// A recorder makes calls through the stage's client and records the results in the history.
type recorder struct {
	*chaos
	client  *client.Client
	number  int
	writes  int
	index   uint64 // the highest log index seen in a response
	unknown bool   // whether a write has had an unknown outcome
}

func (c *chaos) newClient(name string) *client.Client {
	var servers []string
	for _, m := range c.members {
		servers = append(servers, m.Client)
	}
	lossy := client.New(servers...)
	lossy.Random = c.random.IntNFor(name)
	lossy.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.network.DialContext(ctx, network, addr)
		return lossyConn{Conn: conn, c: c, link: name + ">" + addr}, err
	}
	c.t.Cleanup(lossy.Close)
	return lossy
}

// startClients runs clients until fault injection ends. It returns a function that waits for them.
func (c *chaos) startClients() (wait func() []*recorder) {
	var recorders []*recorder
	var working sync.WaitGroup
	for number := range 8 {
		r := &recorder{chaos: c, client: c.newClient(fmt.Sprint("c", number)), number: number}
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
	random := r.random.For("calls", r.number)
	for r.faulty.Err() == nil {
		if r.randomCall(random) == nil && r.faulty.Err() == nil {
			r.completed.Add(1)
		}
		time.Sleep(upTo(random, 100*time.Millisecond))
	}
}

// randomCall makes one random call. Some clients only read, so that reads continue while writes are stuck.
func (r *recorder) randomCall(random *rand.Rand) error {
	key := chaosKeys[random.IntN(len(chaosKeys))]
	timeout := upTo(random, 2*time.Second)
	switch {
	case r.number%4 == 0 || chance(random, 20):
		return r.staleRead(key, uint64(random.IntN(500)), timeout)
	case chance(random, 30):
		return r.write(linear.Put, key, timeout)
	default:
		return r.write(linear.Append, key, timeout)
	}
}

// call sends a request and checks that the client doesn't give up before the timeout.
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

// write puts or appends a unique value.
func (r *recorder) write(kind linear.Kind, key string, timeout time.Duration) error {
	if r.unknown { // avoid further unknown outcomes, because each one multiplies the checker's running time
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

// staleRead performs a stale read and checks that the reported staleness is within boundMS. The linearizability check
// later verifies that the report was true.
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

// requireProgress checks that every client can complete a new write, then reads every key on every node.
func (c *chaos) requireProgress(recorders []*recorder) {
	var index uint64
	for i, r := range recorders {
		key := chaosKeys[i%len(chaosKeys)]
		require.NoError(c.t, r.write(linear.Append, key, progressTimeout), "no progress after the faults")
		index = r.index
	}

	for _, m := range c.members {
		for _, key := range chaosKeys {
			call := c.history.Begin(linear.Op{Client: len(recorders), Kind: linear.Get, Key: key})
			request := staleGet(key)
			request.MinIndex = index // no client has seen anything newer, so this read can't be stale
			resp := c.do(m.ID, request)
			require.True(c.t, resp.OK, "%s: %+v", m.ID, resp.Error)
			call.Return(recorded(resp))
			index = resp.Index
		}
	}
}

// recorded converts a response to the form that the history stores.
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
	c    *chaos
	link string
}

func (l lossyConn) fails(random *rand.Rand) bool {
	return l.c.faulty.Err() == nil && chance(random, 10)
}

func (l lossyConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if l.fails(l.c.random.For("responses", l.link)) {
		return 0, syscall.ECONNRESET
	}
	return n, err
}

// Write sometimes reports a broken connection but delivers the request later anyway, possibly long after the client has
// retried.
func (l lossyConn) Write(b []byte) (int, error) {
	random := l.c.random.For("requests", l.link)
	if !l.fails(random) {
		return l.Conn.Write(b)
	}
	late := bytes.Clone(b)
	time.AfterFunc(upTo(random, 2*time.Second), func() {
		if conn, err := l.c.network.DialContext(l.c.t.Context(), "mem", l.RemoteAddr().String()); err == nil {
			conn.Write(late)
			conn.Close()
		}
	})
	return 0, syscall.ECONNRESET
}
