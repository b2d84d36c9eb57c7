package main

import (
	"bufio"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/node/cli"
	"raftworkbook/stage3-log-replication/api"
)

func TestCommands_PrintResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		h := labtest.Host(l)
		for _, tc := range []struct {
			command, stdout, stderr string
			code                    cli.Exit
		}{
			{"put /app/color red", "ok\n", "", cli.Done},
			{"get /app/color", "red\n", "", cli.Done},
			{"get /app/size", "", "absent\n", cli.No},
			{"cas /app/color blue green", "red\n", "not swapped\n", cli.No},
			{"cas /app/color red green", "swapped\n", "", cli.Done},
			{"cas /app/size red -absent", "swapped\n", "", cli.Done},
			{"append /app/color ish", "8\n", "", cli.Done},
			{"put /app/db/host h", "ok\n", "", cli.Done},
			{"list /app/ -delimiter /", "/app/color\n/app/size\n/app/db/\n", "", cli.Done},
			{"list -limit 1", "/app/color\n", "there are more keys; continue with -after /app/color\n", cli.Done},
			{"list /none", "", "", cli.Done},
			{"delete /app/color", "ok\n", "", cli.Done},
			{"delete /app/color", "", "absent\n", cli.Done},
		} {
			stdout, stderr, code := output(h, append(strings.Fields(tc.command), "-servers="+addr)...)
			require.Equal(t, tc.stdout, stdout, tc.command)
			require.Equal(t, tc.stderr, stderr, tc.command)
			require.Equal(t, tc.code, code, tc.command)
		}

		stdout, _, _ := output(h, "status", "-servers="+addr)
		require.Contains(t, stdout, `"node": "n1"`)
		stdout, _, _ = output(h, "get", "-json", "/app/size", "-servers="+addr)
		require.Contains(t, stdout, `"ok":true,"found":true,"value":"red"`)
	})
}

func TestCommands_TellFailedFromUnknown(t *testing.T) {
	for _, tc := range []struct {
		fault, command, stderr string
		code                   cli.Exit
	}{
		{"status", "get " + strings.Repeat("k", api.MaxKey+1), "at most 1024", cli.Usage},
		{"kill all", "put a b", "connection refused", cli.Failed},
		{"pause all", "put a b", "timed out", cli.Unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, addr := startLab(t)
			_, err := l.Run(t.Context(), tc.fault)
			require.NoError(t, err)

			stdout, stderr, code := output(labtest.Host(l), append(strings.Fields(tc.command), "-servers="+addr)...)
			require.Empty(t, stdout, tc.fault)
			require.Contains(t, stderr, tc.stderr, tc.fault)
			require.Equal(t, tc.code, code, "%s: %s", tc.fault, stderr)
		})
	}
}

func TestCommands_StopOnInterrupt(t *testing.T) {
	labtest.NeedsSignals(t)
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
	require.EqualValues(t, cli.Unknown, cmd.ProcessState.ExitCode())
	require.Contains(t, stderr.String(), "interrupted")
}
