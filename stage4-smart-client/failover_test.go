package main

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
)

// startWith starts five nodes, executes lines, and returns a function that executes one more.
func startWith(t *testing.T, lines ...string) (answer func(line string) string) {
	l := labtest.Start(t, lab.Options{Stage: stage, Machine: labtest.Machine(t, run), Nodes: 5, Record: true})
	answer = func(line string) string {
		text, err := l.Run(t.Context(), line)
		require.NoError(t, err, line)
		return text
	}
	for _, line := range lines {
		answer(line)
	}
	return answer
}

// n2 and n5 lack the committed write, and n5 becomes the leader. With n1 dead, it needs n3 or n4, and both refuse.
func TestFailover_StallIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := startWith(t, "cut n1>n2", "cut n1>n5", "run put x 1", "sleep 1s", "kill n1", "heal", "lead n5")

		const why = "n3 n4 refuse to follow n5, because it lacks a committed entry; " +
			"choose a leader that has the entry: lead n3"
		require.Equal(t, "error unavailable: not sent: no session could be opened: timeout: "+why, answer("put y 2"))

		trace := answer("trace n3")
		require.Equal(t, 1, strings.Count(trace, "refused"), trace)

		require.Contains(t, answer("run put y 2"), why)

		answer("lead n3")
		answer("wait get x @n5 => 1")
	})
}

// n2 refuses to follow n5, but it lacks y, which is committed too.
func TestFailover_AdviceKeepsAllWrites(t *testing.T) {
	for _, tt := range []struct{ dead, fault, advice string }{
		{"n1 n3", "cut n5 n4", "lead n4"},
		{"n1 n3 n4", "heal", "kill n5, restart the dead nodes, and compare the logs"},
	} {
		synctest.Test(t, func(t *testing.T) {
			answer := startWith(t, "cut n1>n5", "put x 1", "sleep 1s", "cut n1>n2", "put y 2",
				"kill "+tt.dead, "heal", tt.fault, "lead n5")
			require.Contains(t, answer("put z 3"), tt.advice)
		})
	}
}
