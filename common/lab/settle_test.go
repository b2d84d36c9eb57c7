package lab

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A resumed server has earlier requests waiting in its buffers, and a pasted command must not overtake them.
func TestSettle_SingleServerGetsTimeToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Lab{opt: Options{Stage: 1, Pace: 1}}
		l.noteChange("resume")

		began := time.Now()
		l.settleBefore(t.Context(), "get log")
		require.Equal(t, spreadTime, time.Since(began))
	})
}

func TestScene_SettlesBeforeEachLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 2})
		const scene = "slow n1>n2 50ms\nput x 1\nget x @n2 => 1"
		require.NoError(t, l.Scene(t.Context(), strings.NewReader(scene), io.Discard))
	})
}

func TestSettle_InterruptionCancelsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openConsole(t, inMemory(t, Options{Stage: 2, Nodes: 2}))
		typed(c, "put x 1")
		ctx, cancel := context.WithTimeout(t.Context(), spreadTime/2)
		defer cancel()

		answer, err := c.run(ctx, "restart n2", io.Discard)

		require.NoError(t, err)
		require.Equal(t, "error unavailable: not sent: interrupted", answer)
		require.Equal(t, running, c.lab().node("n2").state())
	})
}

func TestSettle_SaysWhyItGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		l := startLab(t, Options{Stage: 3, Nodes: 3, Out: &out})
		run(t, l, "kill n3", "status", "status") // fake nodes never notice that a peer has died
		require.Equal(t,
			"gave up waiting for the cluster to settle after kill: n1 is connected to 2 other nodes instead of 1\n",
			out.String())
	})
}

func TestSettle_ComplainsDuringLinkFaultsOnlyIfStrict(t *testing.T) {
	for _, strict := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			t.Setenv("FAKE_ELECTED", "n1")
			var out lockedBuffer
			l := startLab(t, Options{Stage: 5, Nodes: 3, Strict: strict, Out: &out})

			run(t, l, "cut n2>n1", "cut n3>n1", "status") // a fake leader never steps down

			require.Equal(t, strict, strings.Contains(out.String(), GaveUp), out.String())
		})
	}
}

func TestSettle_ExpectsNoElectionWithCustomTimeout(t *testing.T) {
	for _, flags := range [][]string{nil, {"-election", "1h"}, {"-election=1h"}} {
		l := &Lab{opt: Options{Stage: 5, Pace: 1, Flags: flags}}
		require.Equal(t, flags == nil, l.clusterStatus(t.Context()).elects, "flags %q", flags)
	}
}
