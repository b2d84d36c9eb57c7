package server

import (
	"testing"
	"testing/synctest"
	"time"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage3-log-replication/api"
)

// Reads from any node's store.

func TestRead_NeedsCommitIndex(t *testing.T) {
	rule.Is(t, "a new leader refuses reads until its no-op is committed (§8), and a restarted follower until it knows "+
		"of at least one committed entry")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n1", "n2", "n3")
		c.start("n1")
		c.start("n2")
		synctest.Wait()

		requireError(t, api.Unavailable, c.do("n2", get("x")))

		c.crash("n2")
		c.lead("n1")
		requireError(t, api.Unavailable, c.do("n1", get("x"))) // no entry of its term is committed

		c.start("n2")
		time.Sleep(reconnectTime)
		requireOK(t, c.do("n1", get("x")))
		requireOK(t, c.do("n2", get("x")))
	})
}
