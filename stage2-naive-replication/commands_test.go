package main

import (
	"bufio"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommands_PrintResponses(t *testing.T) {
	_, addr := startLab(t)
	for _, tc := range []struct{ command, stdout string }{
		{"put /app/color red", "ok"},
		{"get /app/color", "red"},
		{"get /app/size", "absent"},
		{"cas /app/color blue green", "not swapped: red"},
		{"cas /app/color red green", "swapped"},
		{"cas /app/size red -absent", "swapped"},
		{"append /app/color ish", "8"},
		{"put -- -k -v", "ok"},
		{"get -- -k", "-v"},
		{"put /app/db/host h", "ok"},
		{"list /app/ -delimiter /", "/app/color\n/app/size\n/app/db/"},
		{"list -limit 1", "-k\n... more keys: continue with -after -k"},
		{"delete /app/color", "ok"},
		{"delete /app/color", "absent"},
	} {
		stdout, stderr, code := output(t, slices.Insert(strings.Fields(tc.command), 1, "-servers="+addr)...)
		require.Empty(t, stderr, tc.command)
		require.Equal(t, tc.stdout+"\n", stdout, tc.command)
		require.Equal(t, exitOK, code, tc.command)
	}

	stdout, _, _ := output(t, "status", "-servers="+addr)
	require.Contains(t, stdout, `"node": "n1"`)
	stdout, _, _ = output(t, "get", "-json", "/app/size", "-servers="+addr)
	require.Contains(t, stdout, `"ok":true,"found":true,"value":"red"`)
}

func TestCommands_ExplainMistakes(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, but never responds
	require.NoError(t, err)
	defer silent.Close()
	for _, tc := range []struct {
		command, stderr string
		code            int
	}{
		{"get", "usage: get KEY\n", exitUsage},
		{"get -h", "usage: get KEY [flags]\n", exitOK},
		{"get a b", "usage: get KEY\n", exitUsage},
		{"cas a", "usage: cas KEY EXPECT? VALUE\n", exitUsage},
		{"cas a b c -absent", "usage: cas KEY EXPECT? VALUE\n", exitUsage},
		{"get a -frob", "flag provided but not defined: -frob", exitUsage},
		{"get \xff", `"\xff" is not valid UTF-8`, exitFailed},
		{"put a b -timeout 100ms", "timed out", exitFailed},
		{"put a b -timeout 100ms -servers 127.0.0.1:1", "connection refused", exitFailed},
	} {
		args := slices.Insert(strings.Fields(tc.command), 1, "-servers="+silent.Addr().String())
		stdout, stderr, code := output(t, args...)
		require.Empty(t, stdout, tc.command)
		require.Contains(t, stderr, tc.stderr, tc.command)
		require.Equal(t, tc.code, code, tc.command)
	}
}

func TestCommands_StopOnInterrupt(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	cmd := program(t, "append", "log", "x", "-timeout=1h", "-servers", l.Addr().String())
	var stderr strings.Builder
	cmd.Stderr = &stderr
	require.NoError(t, cmd.Start())

	conn, err := l.Accept()
	require.NoError(t, err)
	defer conn.Close()
	_, err = bufio.NewReader(conn).ReadString('\n')
	require.NoError(t, err)

	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	require.Equal(t, exitFailed, cmd.ProcessState.ExitCode())
	require.Contains(t, stderr.String(), "interrupted")
}
