package lab

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// wrapper is a script that starts a node and a background process that ignores SIGHUP, SIGINT and SIGTERM.
const wrapper = `
trap '' HUP INT TERM
sleep 600 >/dev/null 2>&1 &
node "$@"
exit $?`

func TestWrapper_SignalsReachAllProcesses(t *testing.T) {
	t.Parallel()
	l := startProcesses(t, Options{Bin: writeScript(t, wrapper)})
	id := l.node("n1").proc.PID()

	run(t, l, "put x 1", "pause n1", "timeout 50ms", "get x => error")
	run(t, l, "resume n1", "timeout 10s", "get x => 1")
	require.True(t, isAlive(t, id))

	run(t, l, "pause n1", "kill n1")
	require.False(t, isAlive(t, id))
	run(t, l, "restart n1", "get x => absent")
}

func TestWrapper_CrashLeavesNothing(t *testing.T) {
	t.Parallel()
	l, err := Start(t.Context(), Options{Bin: writeScript(t, wrapper)})
	require.NoError(t, err)
	p := l.node("n1").proc

	run(t, l, "put crash now")
	<-p.exited
	require.False(t, isAlive(t, p.PID()))
	require.EqualError(t, l.Close(), "n1 exited on its own: exit status 2: panic: now")
}

func TestNode_MayPrintAnything(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"nothing":                `node "$@" >/dev/null 2>&1`,
		"banner without newline": `printf 'starting... '; node "$@"`,
		"announcement too early": `echo "n1 listening on $5"; node "$@"`,
		"long binary line":       `head -c 300000 /dev/zero; printf '\377\033[2J' >&2; node "$@"`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, startProcesses(t, Options{Bin: writeScript(t, script), Record: true}), "put x 1 => ok")
		})
	}
}

func TestExitReason_MarksWhereItCutsLongLine(t *testing.T) {
	p := process{lastLine: strings.Repeat("x", maxReason+1)}
	require.Equal(t, ": "+strings.Repeat("x", maxReason)+"...", p.exitReason())
}

func TestLineWriter_BoundsLinesAndDropsReturns(t *testing.T) {
	var got []string
	w := lineWriter{print: func(lines []string) { got = append(got, lines...) }}
	long := strings.Repeat("x", maxOutputLine)

	for _, text := range []string{"a\r\n\nb", "c\n", long, long, "end"} {
		io.WriteString(&w, text)
	}
	w.flush()
	require.Equal(t, []string{"a", "", "bc", long, long, "end"}, got)
}
