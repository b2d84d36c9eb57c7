package main

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"raftworkbook/common/lab"
)

// patience is the timeout for waits in these tests.
const patience = 30 * time.Second

// A member is an etcd server embedded in this process.
type member struct {
	*embed.Etcd
	stop func() // simulates a crash by stopping without transferring leadership
}

type etcdMembers []member

// startMembers starts an etcd cluster that runs until the test ends. If change is not nil, it is called to adjust each
// member's configuration.
func startMembers(t *testing.T, size int, change func(*embed.Config)) (all etcdMembers) {
	peers := freeURLs(t, size)
	var cluster []string
	for i, peer := range peers {
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, &peer))
	}

	for i := range size {
		c := embed.NewConfig()
		c.Name = fmt.Sprint("m", i)
		c.Dir = t.TempDir()
		c.InitialCluster = strings.Join(cluster, ",")
		c.ListenPeerUrls = peers[i : i+1]
		c.AdvertisePeerUrls = peers[i : i+1]
		c.ListenClientUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
		c.EnableGRPCGateway = false
		c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
		if change != nil {
			change(c)
		}
		all = append(all, startMember(t, c))
	}

	for _, m := range all {
		select {
		case <-m.Server.ReadyNotify():
		case <-time.After(patience):
			t.Fatal("etcd has no leader")
		}
	}
	return all
}

func startMember(t *testing.T, c *embed.Config) member {
	etcd, err := embed.StartEtcd(c)
	require.NoError(t, err)

	stop := sync.OnceFunc(func() {
		etcd.Server.HardStop()
		etcd.Close()
	})
	t.Cleanup(stop)
	return member{Etcd: etcd, stop: stop}
}

// freeURLs picks n unused addresses in advance, because members must know each other's addresses before they start
// listening.
func freeURLs(t *testing.T, n int) (urls []url.URL) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		urls = append(urls, url.URL{Scheme: "http", Host: l.Addr().String()})
	}
	return urls
}

// addrs returns the value for -etcd.
func (all etcdMembers) addrs() string {
	var addrs []string
	for _, m := range all {
		addrs = append(addrs, m.Clients[0].Addr().String())
	}
	return strings.Join(addrs, ",")
}

// stopLeader stops etcd's leader permanently.
func (all etcdMembers) stopLeader(t *testing.T) {
	leads := func(m member) bool { return m.Server.Leader() == m.Server.MemberID() }
	leader := -1
	require.Eventually(t, func() bool {
		leader = slices.IndexFunc(all, leads)
		return leader >= 0
	}, patience, 10*time.Millisecond)

	all[leader].stop()
}

// A front is a node started with -engine etcd, running in its own lab.
type front struct {
	*lab.Lab
	addr string
}

func startFront(t *testing.T, etcd etcdMembers, flags ...string) front {
	flags = append(flags, "-engine", "etcd", "-etcd", etcd.addrs())
	l, err := lab.Start(t.Context(), labOptions(t, 0, flags...))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return front{Lab: l, addr: l.Nodes()[0].Client}
}
