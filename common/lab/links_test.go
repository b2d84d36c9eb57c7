package lab

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFaults_BetweenNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 5})
		// Fake nodes may deliver puts out of order, so wait for each put to arrive before sending the next.
		run(t, l, "put x 1 => ok", "wait get x @n4 => 1", "wait get x @n5 => 1")

		run(t, l, "isolate n5 => ok", "put x 2 => ok", "wait get x @n4 => 2", "get x @n5 => 1", "heal")
		run(t, l, "partition n1,n2 n3,n4,n5 => ok", "put y 1 => ok", "wait get y @n2 => 1",
			"get y @n3 => absent", "get y @n4 => absent", "get y @n5 => absent", "heal => ok")
		run(t, l, "cut n1>n2 => ok", "put z 1 => ok", "wait get z @n3 => 1", "get z @n2 => absent",
			"heal n2<n1 => ok", "wait get z @n2 => 1")

		began := time.Now()
		run(t, l, "slow n1>n2 300ms => ok", "put z 3 => ok", "wait get z @n2 => 3", "wait get z @n3 => 3")
		require.GreaterOrEqual(t, time.Since(began), 300*time.Millisecond)
		run(t, l, "heal n1 n2", "stall n1 n2 => ok", "put z 4 => ok", "wait get z @n3 => 4", "get z @n2 => 3",
			"heal => ok", "wait get z @n2 => 4")
	})
}

func TestFaults_LoseResponsesOfNewClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		run(t, l, "timeout 1s", "cut client<n1 => ok", "append x a => error timeout", "heal", "get x => a")
	})
}

func TestFaults_NeedForwarder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 2, Direct: true})
		run(t, l, "put x 1 => ok", "wait get x @n2 => 1")
		requireErrors(t, l, []wrongLine{{"cut n1 n2", "without the forwarder"}})
	})
}

func TestFaults_NewNodeIsSaidToEscapeThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 7, Nodes: 3})
		const note = "(the existing link faults don't apply to "

		run(t, l, "cut client n2")
		require.NotContains(t, answer(t, l, "add n4"), note, "no link between nodes has a fault")

		run(t, l, "remove n4", "kill n4", "isolate n3")
		require.Contains(t, answer(t, l, "add n5 n6"), note+"n5 n6)")
		require.Contains(t, answer(t, l, "replace n2 n7"), note+"n7)")
		require.Contains(t, answer(t, l, "restart n4"), note+"n4)")
		requireErrors(t, l, []wrongLine{{"add n8 typo", note + "n8)"}})

		run(t, l, "kill n2")
		require.NotContains(t, answer(t, l, "add n2"), note, "n2 is still cut off from n3")

		run(t, l, "after 1s add n9")
		require.Equal(t, "ok", answer(t, l, "sleep 5s"))
		require.Contains(t, l.ids(), "n9")
	})
}

// Fake nodes don't stay connected, so the test opens as many connections as real ones hold when every link is cut.
func TestFaults_LargestClusterLeavesRoomForPrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		const links = maxClusterSize * (maxClusterSize - 1)
		for range 2 * links {
			conn, err := l.Dial(t.Context(), "tcp", l.forwarder.Addr().String())
			require.NoError(t, err)
			defer conn.Close()
		}

		run(t, l, "put x 1 => ok")
	})
}
