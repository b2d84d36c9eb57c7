package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage5-election/client"
)

// TestMain lets the test binary also be a node.
func TestMain(m *testing.M) {
	if lab.Child() {
		main()
		return
	}
	os.Exit(m.Run())
}

// A fault is a command of the lab about one node, with the command that undoes it, if there is one.
type fault struct{ do, undo string }

// injectFaults crashes, pauses and isolates nodes at random until ctx ends, sometimes all at once. It leaves none of
// them so.
func injectFaults(ctx context.Context, t *testing.T, l *lab.Lab, direct bool, faults []fault) {
	random := rand.New(rand.NewPCG(1, 0))
	run := func(command string) {
		_, err := l.Run(context.Background(), command)
		require.NoError(t, err, command)
	}
	for ctx.Err() == nil {
		var undo []string
		for _, n := range l.Nodes() {
			if random.IntN(2) == 0 {
				f := faults[random.IntN(len(faults))]
				run(f.do + " " + n.ID)
				if f.undo != "" {
					undo = append(undo, f.undo+" "+n.ID)
				}
			}
		}
		time.Sleep(time.Duration(random.IntN(500)) * time.Millisecond) // sometimes long enough for an election

		for _, command := range undo {
			run(command)
		}
		if !direct {
			run("heal")
		}
		run("wait put healed yes => ok")
	}
}

func TestEngines_LinearizableDuringFaults(t *testing.T) {
	crash := fault{do: "kill", undo: "restart"}
	pause := fault{do: "pause", undo: "resume"}
	isolate := fault{do: "isolate"}
	for _, c := range []struct {
		engine string
		direct bool // its messages aren't lines, so they can't go through the lab's forwarder
		faults []fault
	}{
		{"etcd-raft", false, []fault{crash, pause, isolate}},
		{"hashicorp-raft", true, []fault{crash, pause}},
	} {
		t.Run(c.engine, func(t *testing.T) {
			t.Parallel()
			l, err := lab.Start(t.Context(), lab.Options{
				Stage:  5,
				Nodes:  3,
				Direct: c.direct,
				Flags:  []string{"-engine", c.engine},
				Out:    t.Output(),
			})
			require.NoError(t, err)
			defer func() { require.NoError(t, l.Close()) }()
			var addrs []string
			for _, n := range l.Nodes() {
				addrs = append(addrs, n.Client)
			}

			ctx, cancel := context.WithCancel(t.Context())
			var injecting sync.WaitGroup
			injecting.Go(func() { injectFaults(ctx, t, l, c.direct, c.faults) })
			h := linear.NewHistory()
			w := linear.Workload{Clients: 6, Ops: 100, Keys: 40, Seed: 1, Timeout: 10 * time.Second}
			err = w.Drive(t.Context(), h, addrs...)
			cancel()
			injecting.Wait()
			require.NoError(t, err)
			linear.Require(t, h)
		})
	}
}

// startEtcdNode starts an etcd server, and a node in front of it. It returns the node's address.
func startEtcdNode(t *testing.T) (addr string) {
	c := embed.NewConfig()
	c.Dir = t.TempDir()
	c.LogLevel = "fatal"
	local, err := url.Parse("http://127.0.0.1:0")
	require.NoError(t, err)
	c.ListenClientUrls = []url.URL{*local}
	c.ListenPeerUrls = []url.URL{*local}
	etcd, err := embed.StartEtcd(c)
	require.NoError(t, err)
	t.Cleanup(etcd.Close)
	<-etcd.Server.ReadyNotify()

	e, err := startEtcd(config{etcd: etcd.Clients[0].Addr().String()})
	require.NoError(t, err)
	t.Cleanup(e.close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go serve(l, e)
	return l.Addr().String()
}

func TestEtcd_ClientsAreLinearizable(t *testing.T) {
	h := linear.NewHistory()
	w := linear.Workload{Clients: 6, Ops: 50, Keys: 5, Seed: 1, Timeout: 10 * time.Second}
	require.NoError(t, w.Drive(t.Context(), h, startEtcdNode(t)))
	linear.Require(t, h)
}

func TestEtcd_RetryIsAppliedOnce(t *testing.T) {
	addr := startEtcdNode(t)
	conn, err := wire.Dial(t.Context(), addr)
	require.NoError(t, err)
	defer conn.Close()
	session, err := conn.Do(t.Context(), wire.Request{Op: "register"})
	require.NoError(t, err)
	for range 2 {
		resp, err := conn.Do(t.Context(), wire.Request{
			Op:      "append",
			Key:     "x",
			Value:   new("a"),
			Session: session.Session,
			Seq:     1,
		})
		require.NoError(t, err)
		require.Equal(t, 1, *resp.Length)
	}
	_, err = conn.Do(t.Context(), wire.Request{Op: "put", Key: "x", Value: new("b"), Session: 1, Seq: 1})
	require.ErrorContains(t, err, "session_expired")
	resp, err := conn.Do(t.Context(), wire.Request{Op: "list"})
	require.NoError(t, err)
	require.Equal(t, []string{"x"}, resp.Keys)
}

func TestCopy_CopiesEveryKey(t *testing.T) {
	from := client.New(startEtcdNode(t))
	to := client.New(startEtcdNode(t))
	defer from.Close()
	defer to.Close()
	for i := range copyPage + 1 {
		require.NoError(t, from.Put(t.Context(), fmt.Sprint(i), fmt.Sprint("value ", i)))
	}
	copied, err := copyKeys(t.Context(), from, to)
	require.NoError(t, err)
	require.Equal(t, copyPage+1, copied)
	value, _, err := to.Get(t.Context(), "99")
	require.NoError(t, err)
	require.Equal(t, "value 99", value)
}
