package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
)

func TestStatus_FitsScreenWithSevenNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 7})
		run(t, l, "kill n2", "pause n3", "cut client n4", "cut n1>n5", "slow n1 n6 200ms", "isolate n7")
		began := time.Now()
		require.Equal(t, strings.TrimPrefix(`
node  process  role      term  leader  last     commit
n1    running  leader    1235  n1      1234567  1234567
n2    dead     -         -     -       -        -
n3    paused   -         -     -       -        -
n4    running  follower  1235  n1      1234567  1234567
n5    running  follower  1235  n1      1234567  1234567
n6    running  follower  1235  n1      1234567  1234567
n7    running  follower  1235  n1      1234567  1234567
faults: isolate n7, cut client n4, cut n1>n5, slow n1 n6 200ms`, "\n"), answer(t, l, "status"))
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestStatus_DoesNotWaitForHungNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 1})
		hangNode(t, l.nodes()[0])
		began := time.Now()
		require.Equal(t, "node  process\nn1    running", answer(t, l, "status"))
		require.Less(t, time.Since(began), statusTimeout+time.Second)
		run(t, l, "timeout 500ms", "lead n1 => error timeout: outcome unknown: no response from n1 within 500ms")
	})
}

// hangNode freezes a node's process without telling the lab, which still considers it running.
func hangNode(t *testing.T, n *node) {
	require.NoError(t, n.proc.Pause())
}

func TestLog_ShowsLastEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 1})
		for n := range 25 {
			run(t, l, fmt.Sprintf("put x %d => ok", n))
		}
		lines := strings.Split(answer(t, l, "log n1"), "\n")
		require.Len(t, lines, 20)
		require.Equal(t, []string{"7@1235 put x=5", "26@1235 put x=24"}, []string{lines[0], lines[19]})
		run(t, l, "log n1 2 => 25@1235 put x=23 26@1235 put x=24", `put x "\x1b[2J" => ok`,
			`log n1 1 => 27@1235 put x=\x1b[2J`)
		require.Contains(t, answer(t, l, "log"), "n1")
		requireErrors(t, l, []wrongLine{{"log n1 n2", "n2 is not a valid entry count"}})
	})
}

func TestLead_BypassesFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 3})
		run(t, l, "cut client n2", "isolate n2", "lead n2 => ok", "heal")
		require.Equal(t, "n2", l.client.leader.Load())
		run(t, l, "put x 1 => ok", "get x @n2 => 1", "kill n2", "pause n3", "timeout 1h",
			"lead n2 => error unavailable: not sent: n2 is dead",
			"lead n3 => error unavailable: not sent: n3 is paused",
			"trace on => ok")
	})
}

func TestAll_RepeatsCommandOnEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 6, Nodes: 2})
		run(t, l, "put x 1 => ok", "wait get x @all => n1: 1 n2: 1", "snapshot all => ok", "kill n2")

		require.Regexp(t, `^n1 has a snapshot up to index \d+\nn2: error .* n2 is dead$`, answer(t, l, "snapshot all"))
		_, err := l.Run(t.Context(), "snapshot all => ok")
		require.ErrorContains(t, err, "expected ok")
	})
}

func TestLog_PointsToSnapshotIfNoEntryIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 6, Nodes: 1})

		run(t, l, "put x 1 => ok", "snapshot all => ok")

		require.Contains(t, answer(t, l, "log"), "in their snapshots")
		for _, line := range []string{"log n1", "log n1 5"} {
			require.Regexp(t, `^snapshot up to index \d+$`, answer(t, l, line), line)
		}
	})
}

func TestSnapshot_BypassesFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 6, Nodes: 2})
		run(t, l, "put x 1 => ok", "wait get x @n2 => 1", "put x 2 => ok", "wait get x @n2 => 2", "cut client n2",
			"isolate n2", "snapshot n2 => n2 has a snapshot up to index 4")
		require.Equal(t, strings.TrimPrefix(`
node  process  role      term  leader  last     commit   snap  log
n1    running  leader    1     n1      1234567  1234567  -     -
n2    running  follower  1     n1      1234567  1234567  4     4096.0K
faults: partition n1 n2, cut client n2`, "\n"), answer(t, l, "status"))
	})
}

func TestTrace_KeepsEventsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		l, err := Start(t.Context(), inMemory(t, Options{Stage: 3, Nodes: 3, Out: &out}))
		require.NoError(t, err)
		run(t, l, "trace on n1,n2 => ok")

		const gets = 100
		var wg sync.WaitGroup
		for _, n := range l.nodes() {
			wg.Go(func() {
				for range gets {
					l.admin(t.Context(), n, wire.Request{Op: "get", Key: "x"})
				}
			})
		}
		wg.Wait()

		run(t, l, "trace off => ok", "get y @n1")
		require.NoError(t, l.Close())

		for id, want := range map[string]int{"n1": gets, "n2": gets, "n3": 0} {
			event := fmt.Sprintf("%[1]s | get arrives\n%[1]s |   a detail of %[1]s\n%[1]s |   another\n", id)
			require.Equal(t, want, strings.Count(out.String(), event))
		}
	})
}

func TestMembers_AreAddedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 7, Nodes: 3})
		run(t, l, "put x 1 => ok", "members => n1 voter n2 voter n3 voter",
			"add n6 n7 => ok", "wait members @n6 => n1 voter n2 voter n3 voter n6 voter n7 voter",
			"wait members @n7 => n1 voter n2 voter n3 voter n6 voter n7 voter",
			"isolate n6", "heal", "put y 2 => ok", "wait get y @n6 => 2",
			"remove n2 n3 => ok", "members => n1 voter n6 voter n7 voter", "get x @n2 => 1")
		require.Equal(t, []string{"n1", "n2", "n3", "n6", "n7"}, l.ids(), "removed nodes that still run")
		require.Equal(t, strings.Join([]string{l.ports.addr(1), l.ports.addr(6), l.ports.addr(7)}, ","),
			answer(t, l, "run servers"))

		run(t, l, "kill n2 => ok")
		requireErrors(t, l, []wrongLine{{"pause n2", "n2 is dead and isn't a member"}})
		require.NotContains(t, l.banner(), "n2")
		requireErrors(t, l, []wrongLine{{"replace n3 n2", "n3 isn't a member"},
			{"restart n1 among n1", `use "init", "add" or "remove"`}})
		run(t, l, "add n2 => ok", "members => n1 voter n2 voter n6 voter n7 voter", "kill n3 => ok", "kill n6 => ok")
		require.Equal(t, []string{"n1", "n2", "n6", "n7"}, l.ids())
	})
}

func TestChange_IsRepeatedAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		t.Setenv("FAKE_CHANGE", "slow")
		run(t, startLab(t, Options{Stage: 7}), "add n6 => ok", "members => n1 voter n6 voter")
	})
}

func TestChange_IsRepeatedForNewerMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		t.Setenv("FAKE_CHANGE", "overtaken")
		run(t, startLab(t, Options{Stage: 7}), "add n6 => ok", "members => n1 voter n6 voter")
	})
}

func TestChange_OutdatedAfterTimeoutIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		t.Setenv("FAKE_CHANGE", "undone")

		answer, err := startLab(t, Options{Stage: 7}).Run(t.Context(), "add n6")

		require.NoError(t, err)
		require.Equal(t,
			"error timeout: the membership has changed; the outcome of an earlier attempt is unknown", answer)
	})
}

func TestChange_RefusedLeavesMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		t.Setenv("FAKE_CHANGE", "never")
		l := startLab(t, Options{Stage: 7})
		run(t, l, "add n6 => error not_caught_up")
		require.Equal(t, []string{"n1", "n6"}, l.ids(), "it still runs")
		run(t, l, "run servers => "+l.ports.addr(1), "kill n6 => ok")
		require.Equal(t, []string{"n1"}, l.ids())
	})
}

func TestChange_TimedOutMayStillSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		t.Setenv("FAKE_CHANGE", "late")
		l := startLab(t, Options{Stage: 7})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		answer, err := l.Run(ctx, "add n3")
		require.NoError(t, err)
		require.Equal(t,
			`error timeout: the change hasn't finished but may still succeed; type "members" to check`, answer)
		run(t, l, "kill n3 => ok")
		require.Equal(t, []string{"n1", "n3"}, l.ids())
	})
}

func TestChange_InterruptedBeforeSendingFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 7, Nodes: 2})
		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()

		_, err := l.requestChange(interrupted, wire.Request{Op: "change", Remove: []string{"n2"}})

		require.Error(t, err)
	})
}

func TestChange_NeedsNodesThatStart(t *testing.T) {
	t.Setenv("FAKE_ELECTED", "n1")
	l := startProcesses(t, Options{Stage: 7})
	require.NoError(t, os.Mkdir(filepath.Join(l.dataDir, "n7"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(l.dataDir, "n7", "data"), []byte("{"), 0o644))
	requireErrors(t, l, []wrongLine{
		{"add six", "six is not a valid node name; use n1 to n98"},
		{"add n06", "n06 is not a valid node name"},
		{"add n99", "n99 is not a valid node name"},
		{"add n7", "n7 can't start"},
		{"remove n3", `there is no node "n3"; the nodes are n1`},
	})
	require.Equal(t, []string{"n1"}, l.ids())
}

func TestTransfer_RedirectsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 7, Nodes: 3})
		run(t, l, "cut client n1", "transfer n3 => ok")
		require.Equal(t, "n3", l.client.leader.Load())
		run(t, l, "put x 1 @n3 => ok", "kill n3", "timeout 100ms",
			"transfer n2 => error unavailable: there is no leader",
			"remove n2 => error unavailable: there is no leader")
	})
}

func TestTLS_AuthenticatesNodesAndClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 7, Nodes: 2, TLS: true})
		run(t, l, "put x 1 => ok", "wait get x @n2 => 1", "add n6 => ok",
			"wait members @n6 => n1 voter n2 voter n6 voter",
			"put y 2 => ok", "wait get y @n6 => 2",
			"run say a => "+strings.Join(l.identity.Args(), " ")+" a", "cut n1 n2", "heal")
		require.Contains(t, l.banner(), " get -tls-cert ")
		require.NoError(t, l.Close())
		require.NoDirExists(t, l.tlsDir)
	})
}

// The lab doesn't say that a node has no snapshot just because its status lacks snapshot_index.
func TestSnapshot_ConcludesNothingWithoutIndex(t *testing.T) {
	t.Setenv("FAKE_ELECTED", "n1")
	t.Setenv("FAKE_OMITS", "snapshot_index")
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 6})
		run(t, l, "put x 1 => ok")

		require.Equal(t, "ok", answer(t, l, "snapshot n1"))
	})
}

func TestAnswers_ConcludeNothingWithoutStatus(t *testing.T) {
	t.Setenv("FAKE_ELECTED", "n1")
	t.Setenv("FAKE_KEYS", "many") // the lab treats an invalid status like a missing one
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 6, Nodes: 2})

		require.Equal(t, "ok", answer(t, l, "snapshot n1"))
		require.Equal(t, `n1 may or may not be the leader; type "status" to check`, answer(t, l, "lead n1"))

		stale := &wire.Error{Code: "stale", Message: "n2 is behind"}
		require.Equal(t, stale, l.explainStale(t.Context(), wire.Request{}, stale))

		run(t, l, "kill n2")
		require.Equal(t, "error unavailable: not sent: n2 is dead", answer(t, l, "snapshot n2"))
	})
}

func TestLead_GivesNoReasonWithoutTrace(t *testing.T) {
	t.Setenv("FAKE_ELECTED", "n1")
	t.Setenv("FAKE_GARBLES", `lead {"id":1,"ok":true}`+"\n") // accept the request, but do nothing
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 7, Nodes: 2})

		require.Equal(t, "n2 didn't start an election", answer(t, l, "lead n2"))
	})
}

// If a status field has the wrong type, the lab prints the parse error, but only once.
func TestStatus_WrongTypeIsExplained(t *testing.T) {
	t.Setenv("FAKE_KEYS", "many")
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := startLab(t, Options{Out: &out})

		answer(t, l, "status")
		answer(t, l, "status")
		require.NoError(t, l.Close())

		require.Regexp(t, `n1 sent an invalid status: .*"/keys".*; the status is .*"keys":"many"`, out.String())
		require.Equal(t, 1, strings.Count(out.String(), "invalid status"))
	})
}
