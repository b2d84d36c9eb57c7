package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
)

// currentLeader returns the leader and its term, or "" unless all running nodes know the same.
func currentLeader(t *testing.T, l *lab.Lab) (leader, term string) {
	t.Helper()
	table, err := l.Run(t.Context(), "status")
	require.NoError(t, err)
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		switch {
		case fields[0] == "node" || fields[1] != "running":
		case fields[4] == "-":
			return "", ""
		case leader == "":
			leader = fields[4]
			term = fields[3]
		case leader != fields[4] || term != fields[3]:
			return "", ""
		}
	}
	return leader, term
}

// medianOutage kills the leader five times, and returns the median time until the next write succeeds.
func medianOutage(t *testing.T, flags ...string) time.Duration {
	l, _ := startLab(t, flags...)
	c := newClient(l)
	defer c.Close()
	var outages []time.Duration
	for range 5 {
		var leader string
		require.Eventually(t, func() bool {
			leader, _ = currentLeader(t, l)
			return leader != ""
		}, 10*time.Second, 5*time.Millisecond)
		require.NoError(t, c.Put(t.Context(), "x", "v"))
		_, err := l.Run(t.Context(), "kill "+leader)
		require.NoError(t, err)
		started := time.Now()
		require.NoError(t, c.Put(t.Context(), "x", "v"))
		outages = append(outages, time.Since(started))
		_, err = l.Run(t.Context(), "restart "+leader)
		require.NoError(t, err)
	}
	slices.Sort(outages)
	t.Logf("%v: %v", flags, outages)
	return outages[2]
}

func TestCluster_WritesResumeAfterLeaderCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Less(t, medianOutage(t), time.Second)
		require.Less(t, medianOutage(t, "-heartbeat=20ms", "-election=100ms"), 400*time.Millisecond)
	})
}

func TestSoak_LeaderIsStableWithoutFaults(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes some seconds; make soak sets RAFT_SOAK=1")
	}
	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		leader, term := currentLeader(t, l)
		require.NotEmpty(t, leader)
		time.Sleep(10 * time.Minute)
		leaderAfter, termAfter := currentLeader(t, l)
		require.Equal(t, []string{leader, term}, []string{leaderAfter, termAfter})
	})
}
