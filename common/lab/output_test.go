package lab

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A haltingWriter blocks every write until its channel is closed.
type haltingWriter struct {
	lockedBuffer
	on chan struct{}
}

func (w *haltingWriter) Write(b []byte) (int, error) {
	<-w.on
	return w.lockedBuffer.Write(b)
}

func TestOutput_DropsLinesOfSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := haltingWriter{on: make(chan struct{})}
		o := startOutput(&w)
		for range maxUnread + 10 {
			o.print("x")
		}
		close(w.on)
		synctest.Wait()
		o.print("last")
		o.close()
		o.print("too late")
		require.Contains(t, w.String(),
			"x\n(some lines were dropped here because the output couldn't keep up)\nlast\n")
		require.NotContains(t, w.String(), "too late")
	})
}

func TestOutput_CloseDoesNotWaitForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := haltingWriter{on: make(chan struct{})}
		o := startOutput(&w)
		o.print("x")
		began := time.Now()
		o.close()
		require.Equal(t, lastOutputTimeout, time.Since(began))
		close(w.on)
	})
}

func TestOutput_HidesComplaintsAboutFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		l, err := Start(t.Context(), inMemory(t, Options{Stage: 2, Nodes: 4, Out: &out}))
		require.NoError(t, err)
		run(t, l, "kill n3")
		run(t, l, "cut n4>n1")

		l.printNode("n1", []string{
			"n1: can't connect to n2 at 127.0.0.1:7102: another cluster",
			"n1: can't connect to n3 at 127.0.0.1:7103: connection refused",
			"n1: can't connect to n4 at 127.0.0.1:7104: context deadline exceeded",
		})
		require.NoError(t, l.Close())
		require.Equal(t, "n1 | can't connect to n2 at 127.0.0.1:7102: another cluster\n", out.String())
	})
}

func TestOutput_HidesTimesAndRoutineMessages(t *testing.T) {
	var shown []string
	p := &process{id: "n1", print: func(lines []string) { shown = append(shown, lines...) }}

	p.handleOutput([]string{
		"2026-03-14T09:26:53.589Z n1: now leader in term 2",
		"2026-03-14T09:26:53.590Z n1: configuration changed: members n1 n2, learners n3",
		"2026-03-14T09:26:53.591Z n1: the disk is full",
	})

	require.Equal(t, []string{"n1: the disk is full"}, shown)
	require.Equal(t, "n1: the disk is full", p.lastLine)
}

func TestOutput_BoundsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := haltingWriter{on: make(chan struct{})}
		o := startOutput(&w)
		line := strings.Repeat("x", maxOutputLine)
		for range maxUnread {
			o.print(line)
		}

		close(w.on)
		o.close()
		require.Less(t, len(w.String()), 2*maxUnreadBytes)
	})
}
