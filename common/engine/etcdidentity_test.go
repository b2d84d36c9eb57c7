package main

import (
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"

	"raftworkbook/stage5-election/api"
)

// Two servers that were each started with the default flags have the same cluster ID.
func TestEtcd_RefusesToStartWithTwoClusters(t *testing.T) {
	t.Parallel()
	sameFlags := func(c *embed.Config) {
		c.AdvertisePeerUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:1"}}
		c.InitialCluster = c.InitialClusterFromName(c.Name)
	}
	ours := startMembers(t, 1, sameFlags)
	theirs := startMembers(t, 1, sameFlags)
	require.Equal(t, ours[0].Server.Cluster().ID(), theirs[0].Server.Cluster().ID())

	refuses := func() bool { // on a busy machine, a member may miss the first probe
		e, err := startEtcd(config{etcd: strings.Split(slices.Concat(ours, theirs).addrs(), ","), logf: t.Logf})
		if err == nil {
			e.close()
		}
		return errors.Is(err, errTwoClusters)
	}
	require.Eventually(t, refuses, patience, 10*time.Millisecond)
}

func TestEtcd_ServesNothingOnceAnotherClusterAnswers(t *testing.T) {
	t.Parallel()
	ours := startMembers(t, 1, nil)
	theirs := startMembers(t, 1, func(c *embed.Config) { c.InitialClusterToken = "theirs" })
	address := startRelay(t, ours.addrs())
	e := connectTo(t, address.addr())
	require.Nil(t, ask(e, api.Request{Op: api.Put, Key: "x", Value: new("1")}).Error)

	address.redirect(theirs.addrs())

	for _, r := range []api.Request{{Op: api.Get, Key: "x"}, {Op: api.Put, Key: "y", Value: new("1")}} {
		refusal := ask(e, r).Error
		require.Equal(t, api.Errorf(api.Unavailable, "etcd: %v", errTwoClusters), refusal, r.Op)
	}
	require.Empty(t, ask(connect(t, theirs), api.Request{Op: api.List}).Keys)
}
