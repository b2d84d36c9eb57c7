package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/host"
)

// A fakeServer responds to one status request.
type fakeServer struct {
	cluster string
	starts  time.Duration // it refuses connections until then
	delay   time.Duration // before it responds
}

const never = time.Hour

func (s fakeServer) serve(ctx context.Context, network *memnet.Network, addr string) {
	wait := func(d time.Duration) bool {
		select {
		case <-time.After(d):
			return true
		case <-ctx.Done():
			return false
		}
	}
	if !wait(s.starts) {
		return
	}

	l, _ := network.Listen(addr)
	context.AfterFunc(ctx, func() { l.Close() })
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()

	bufio.NewReader(conn).ReadString('\n')
	if wait(s.delay) {
		fmt.Fprintf(conn, `{"id":1,"ok":true,"cluster":%q}`+"\n", s.cluster)
	}
}

// runAgainst runs a command in virtual time. The first server executes its request. sentTo is the cluster that the
// request was restricted to, "any" if there was none, or "" if nothing was sent.
func runAgainst(t *testing.T, servers []fakeServer, line string) (got result, sentTo string, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var network memnet.Network
		var addrs []string
		for i, s := range servers {
			addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", 7001+i))
			go s.serve(t.Context(), &network, addrs[i])
		}
		synctest.Wait()

		request := func(call *Call) error {
			c := NewClient(call, strings.Join(addrs, ","), 5*time.Second)
			c.IdentityFlags()
			return c.Request(func(ctx context.Context, _ []string, request []byte) ([]byte, error) {
				if strings.Contains(string(request), "invalid") {
					return nil, Usagef("invalid")
				}
				if ctx.Err() == nil {
					sentTo = cmp.Or(c.Cluster, "any")
				}
				return fmt.Appendf(nil, `{"ok":true,"cluster":%q}`, servers[0].cluster), ctx.Err()
			})
		}

		var stdout, stderr strings.Builder
		h := &host.Host{Dial: network.DialContext, Stdout: &stdout, Stderr: &stderr}
		h.Getenv = func(string) string { return "" }
		h.UntilSignal = func() (context.Context, context.CancelFunc) { return context.WithCancel(t.Context()) }

		began := time.Now()
		code := Program{Operations: operations, Request: request}.Run(h, words(line))
		took = time.Since(began)
		got = result{stdout.String(), stderr.String(), Exit(code)}
	})
	return got, sentTo, took
}

func TestOneCluster_RefusesServersOfTwoClusters(t *testing.T) {
	for name, servers := range map[string][]fakeServer{
		"both quick":       {{cluster: "a"}, {cluster: "b"}},
		"within the grace": {{cluster: "a"}, {cluster: "b", delay: surveyGrace - time.Millisecond}},
		"both slow":        {{cluster: "a", delay: 3 * time.Second}, {cluster: "b", delay: 3 * time.Second}},
		"one more hangs":   {{cluster: "a"}, {cluster: "b"}, {delay: never}},
		"both late":        {{cluster: "a", starts: time.Second}, {cluster: "b", starts: time.Second + surveyGrace/4}},
	} {
		for _, line := range []string{"put k v", "rename a b", "get k", "list", "members"} {
			got, sentTo, _ := runAgainst(t, servers, line)

			assert.Contains(t, got.stderr, "different clusters: a (127.0.0.1:7001) and b (127.0.0.1:7002)", name)
			assert.Equal(t, result{stderr: got.stderr, code: Failed}, got, "%s: %s", name, line)
			if line == "put k v" {
				assert.Empty(t, sentTo, name)
			}
		}
	}
}

func TestOneCluster_WaitsOnlyBrieflyAndKeepsToClusterItSaw(t *testing.T) {
	for name, tc := range map[string]struct {
		other fakeServer
		took  time.Duration
	}{
		"same cluster": {fakeServer{cluster: "a"}, 0},
		"empty":        {fakeServer{}, 0},
		"down":         {fakeServer{starts: never}, 0},
		"hung":         {fakeServer{cluster: "b", delay: never}, surveyGrace},
	} {
		got, sentTo, took := runAgainst(t, []fakeServer{{cluster: "a"}, tc.other}, "put k v")

		assert.Equal(t, result{stdout: "ok\n"}, got, name)
		assert.Equal(t, "a", sentTo, name)
		assert.LessOrEqual(t, took, tc.took, name)
	}
}

func TestOneCluster_DiscardsReadFromClusterItDidNotSee(t *testing.T) {
	got, _, _ := runAgainst(t, []fakeServer{{cluster: "a", delay: never}, {cluster: "b"}}, "get k")

	assert.Contains(t, got.stderr, "different clusters")
	assert.Empty(t, got.stdout)
}

func TestOneCluster_IsSkippedIfThereIsNoDoubt(t *testing.T) {
	for _, line := range []string{"put k v -cluster-id a", "put k v -servers 127.0.0.1:7001", "log"} {
		got, _, _ := runAgainst(t, []fakeServer{{cluster: "a"}, {cluster: "b"}}, line)
		assert.Equal(t, result{stdout: "ok\n"}, got, line)
	}
}

func TestOneCluster_ExplainsSilence(t *testing.T) {
	servers := []fakeServer{{starts: never}, {delay: never}}

	got, sentTo, _ := runAgainst(t, servers, "put k v")
	require.Contains(t, got.stderr, "after 5s); 127.0.0.1:7001: connection refused; 127.0.0.1:7002: no response\n")
	require.Equal(t, Failed, got.code)
	require.Empty(t, sentTo)

	got, _, took := runAgainst(t, servers, "put k invalid")
	require.Equal(t, Usage, got.code)
	require.Zero(t, took)
}
