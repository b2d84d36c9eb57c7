package main

import (
	"io"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/files"
	"raftworkbook/common/node/host"
)

// The snapshot command removes a deleted value from the logs.

func TestSnapshotCommand_RemovesDeletedValue(t *testing.T) {
	rule.Is(t, "after a delete and a snapshot, no listed server's log file has the value, even if a cas had returned "+
		"it and a follower was behind")

	synctest.Test(t, func(t *testing.T) {
		var disk atomic.Value // the nodes share one
		m := labtest.Machine(t, func(h *host.Host, args []string) int {
			if args[0] == "node" {
				disk.Store(h.Files)
			}
			return run(h, args)
		})
		l := labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 3})
		kv := func(want cli.Exit, args ...string) {
			_, stderr, code := output(labtest.Host(l), append(args, "-servers", allServers(l))...)
			require.Equal(t, want, code, stderr)
		}
		kv(cli.Done, "put", "password", "hunter2")
		kv(cli.No, "cas", "-absent", "password", "other")
		do(t, l, "slow n1>n3 100ms")
		kv(cli.Done, "delete", "password")
		require.Contains(t, readLog(t, disk.Load().(files.System), l.Nodes()[2].Dir), "hunter2")

		kv(cli.Done, "snapshot")

		for _, n := range l.Nodes() {
			require.NotContains(t, readLog(t, disk.Load().(files.System), n.Dir), "hunter2", n.ID)
		}
	})
}

func TestSnapshotCommand_NamesMissedServers(t *testing.T) {
	rule.Is(t, "the snapshot command fails and names a listed server that is down or stays behind")

	for fault, want := range map[string]string{"kill n3": "connection refused", "isolate n3": "has only applied"} {
		synctest.Test(t, func(t *testing.T) {
			l, _ := startLab(t)
			do(t, l, fault, "put k v")

			stdout, stderr, code := output(labtest.Host(l), "snapshot", "-servers", allServers(l))

			require.Equal(t, cli.Failed, code)
			require.Empty(t, stdout)
			require.Contains(t, stderr, "1 of 3 servers may lack the snapshot")
			require.Regexp(t, l.Nodes()[2].Client+": .*"+want, stderr)
		})
	}
}

func allServers(l *lab.Lab) string {
	var addrs []string
	for _, n := range l.Nodes() {
		addrs = append(addrs, n.Client)
	}
	return strings.Join(addrs, ",")
}

func readLog(t *testing.T, disk files.System, dir string) string {
	t.Helper()
	file, err := disk.Open(files.LogPath(dir))
	require.NoError(t, err)
	defer file.Close()

	text, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	require.NoError(t, err)
	return string(text)
}
