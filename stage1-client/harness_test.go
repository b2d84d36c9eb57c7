package main

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/host"
)

// TestMain lets the test binary double as the program itself, for tests that run it as a subprocess.
func TestMain(m *testing.M) {
	if lab.Child() {
		main()
	}
	os.Exit(m.Run())
}

// startLab starts an in-memory server for a test in virtual time. It also returns the server's address.
func startLab(t *testing.T) (l *lab.Lab, addr string) {
	m := labtest.Machine(t, run)
	l = labtest.Start(t, lab.Options{Stage: stage, Machine: m, Record: true})
	return l, l.Nodes()[0].Client
}

// do runs lines at the lab's prompt and returns the output of the last one. A line can end with "=>" and its expected
// output.
func do(t *testing.T, l *lab.Lab, lines ...string) (answer string) {
	t.Helper()
	for _, line := range lines {
		var err error
		answer, err = l.Run(t.Context(), line)
		require.NoError(t, err, line)
	}
	return answer
}

// output runs a command and returns its output and exit code. It runs in this process, which is faster than starting a
// new one.
func output(h *host.Host, args ...string) (stdout, stderr string, code cli.Exit) {
	var out, errs strings.Builder
	h.Stdout = &out
	h.Stderr = &errs
	code = cli.Exit(run(h, args))
	return out.String(), errs.String(), code
}

// A mistake is a command line that must fail.
type mistake struct {
	args   []string
	stderr string
	code   cli.Exit
}

func requireMistakes(t *testing.T, mistakes []mistake) {
	for _, m := range mistakes {
		stdout, stderr, code := output(host.OS(), m.args...)
		require.Contains(t, stderr, m.stderr)
		require.Empty(t, stdout)
		require.Equal(t, m.code, code, m.args)
	}
}

// program returns a command that runs the program as a process.
func program(t *testing.T, args ...string) *exec.Cmd {
	labtest.NeedsProcesses(t)
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(os.Environ(), "LAB_CHILD=1")
	return cmd
}

// A pacedConn pauses before each write. Otherwise its client could finish before any virtual time has passed, and so
// before sendRandomBytes has sent much.
type pacedConn struct{ net.Conn }

func (c pacedConn) Write(b []byte) (int, error) {
	time.Sleep(200 * time.Microsecond)
	return c.Conn.Write(b)
}

// sendRandomBytes repeatedly connects and sends random bytes mixed with fragments of requests, until ctx is done.
func sendRandomBytes(ctx context.Context, l *lab.Lab) {
	r := rand.New(rand.NewPCG(1, 0))
	parts := []string{"\n", `{"id":1,"op":"put","key":"mine","value":"`, `"}`, `{"id":`, "\x00", `\ud800`, "[[[["}
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		conn, err := l.Dial(ctx, "tcp", l.Nodes()[0].Client)
		if err != nil {
			continue
		}
		conn.SetDeadline(time.Now().Add(time.Second))
		for range r.IntN(100) {
			b := make([]byte, r.IntN(2000))
			for i := range b {
				b[i] = byte(r.Uint32())
			}
			if _, err := conn.Write(append(b, parts[r.IntN(len(parts))]...)); err != nil {
				break
			}
		}
		conn.Close()
	}
}
