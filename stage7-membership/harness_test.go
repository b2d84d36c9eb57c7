package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/inmem"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/host"
	"raftworkbook/stage7-membership/client"
)

// TestMain lets the test binary double as the program itself, for tests that run it as a subprocess.
func TestMain(m *testing.M) {
	if lab.Child() {
		main()
	}

	// The user's shell may point to a real cluster, which the tests must not touch.
	os.Unsetenv("RAFT_SERVERS")
	os.Unsetenv("RAFT_CLUSTER_ID")
	os.Unsetenv("RAFT_TLS_CERT")
	os.Unsetenv("RAFT_TLS_KEY")
	os.Unsetenv("RAFT_TLS_CA")
	os.Exit(m.Run())
}

// startLab starts three in-memory nodes for a test in virtual time. It also returns the address of the leader, n1.
func startLab(t *testing.T, flags ...string) (l *lab.Lab, addr string) {
	m := labtest.Machine(t, withoutViolations(t))
	l = labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 3, Flags: flags, Record: true})
	return l, l.Nodes()[0].Client
}

// startSlowLab starts three in-memory nodes that never time out. Each of the lab's status requests takes so long that a
// whole election fits between two of them.
func startSlowLab(t *testing.T) *lab.Lab {
	m := slowMachine{labtest.Machine(t, withoutViolations(t))}
	return labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 3, Flags: []string{"-election=1h"}, Record: true})
}

// A slowMachine delays each connection that the lab opens.
type slowMachine struct{ *inmem.Machine }

func (m slowMachine) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	time.Sleep(200 * time.Millisecond)
	return m.Machine.Dial(ctx, network, addr)
}

// withoutViolations returns the program, and makes the test fail in the end if a node has reported a safety violation.
func withoutViolations(t *testing.T) inmem.Program {
	var first atomic.Pointer[string]
	t.Cleanup(func() {
		if line := first.Load(); line != nil && !t.Failed() { // an earlier failure says more
			t.Errorf("no node may report a safety violation, but one did: %s", *line)
		}
	})

	return func(h *host.Host, args []string) int {
		newLog := h.Log
		h.Log = func() host.Log { return watchedLog{Log: newLog(), violation: &first} }
		return run(h, args)
	}
}

// A watchedLog keeps the first warning of a safety violation.
type watchedLog struct {
	host.Log
	violation *atomic.Pointer[string]
}

func (l watchedLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("safety violation")) {
		l.violation.CompareAndSwap(nil, new(string(line)))
	}
	return l.Log.Write(line)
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

// interrupt runs a line at the lab's prompt, presses Ctrl-C after half a second, and returns the output.
func interrupt(t *testing.T, l *lab.Lab, line string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(500*time.Millisecond, cancel)

	answer, err := l.Run(ctx, line)
	require.NoError(t, err, line)
	require.Error(t, ctx.Err(), "%s must still be waiting when it's interrupted, but it printed: %s", line, answer)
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

// succeeds runs the program as a process, checks that it succeeds, and returns its output.
func succeeds(t *testing.T, args ...string) string {
	t.Helper()
	out, err := program(t, args...).CombinedOutput()
	require.NoError(t, err, "%s: %s", strings.Join(args, " "), out)
	return string(out)
}

// A terminal collects the output of a node that is running as a process.
type terminal struct {
	t       *testing.T
	lines   *bufio.Scanner
	printed string
	stop    func()
}

// byHand starts a node process in dir, as a user would from a shell.
func byHand(t *testing.T, dir string, flags ...string) *terminal {
	cmd := program(t, append([]string{"node"}, flags...)...)
	cmd.Dir = dir
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())

	limit := time.AfterFunc(30*time.Second, func() { cmd.Process.Kill() }) // so that expect can't wait forever
	stop := func() {
		limit.Stop()
		cmd.Process.Kill()
		cmd.Wait()
	}
	t.Cleanup(stop)
	return &terminal{t: t, lines: bufio.NewScanner(out), stop: stop}
}

// expect waits until the node's output matches pattern.
func (term *terminal) expect(pattern string) {
	term.t.Helper()
	for !regexp.MustCompile(pattern).MatchString(term.printed) {
		require.True(term.t, term.lines.Scan(), "no %q in:\n%s", pattern, term.printed)
		term.printed += term.lines.Text() + "\n"
	}
}

// freeName returns a node name that no other test is using, along with its default client address. It reserves the name
// by listening on a corresponding port that nodes don't use. It picks high numbers, because labs use the low ones.
func freeName(t *testing.T) (name, addr string) {
	for number := 98; number > 60; number-- {
		if reserved, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 6700+number)); err == nil {
			t.Cleanup(func() { reserved.Close() })
			return fmt.Sprintf("n%d", number), fmt.Sprintf("127.0.0.1:%d", 7000+number)
		}
	}
	require.FailNow(t, "no free name")
	return "", ""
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

// keepWriting starts 64 clients that write to n1 until the test ends. It returns a counter of their writes.
func keepWriting(t *testing.T, l *lab.Lab) *atomic.Int64 {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)

	var writes atomic.Int64
	value := strings.Repeat("x", 100)
	for n := range 64 {
		clients.Go(func() {
			conn, err := wire.Dial(t.Context(), l.Nodes()[0].Client)
			require.NoError(t, err)
			defer conn.Close()

			for i := 0; t.Context().Err() == nil; i++ {
				key := strconv.Itoa(n*1000 + i%1000)
				_, err := conn.Do(context.Background(), wire.Request{Op: "put", Key: key, Value: &value})
				require.NoError(t, err)
				writes.Add(1)
			}
		})
	}
	return &writes
}

// compacting holds the flags that make nodes take frequent snapshots.
var compacting = []string{"-snapshot-bytes", "2000"}

// newClient returns a client for an in-memory lab.
func newClient(l *lab.Lab) *client.Client {
	c := client.New(l.Servers()...)
	c.Dial = l.Dial
	c.Random = func(n int) int { return n / 2 } // makes the backoff deterministic
	return c
}

// currentLeader returns the leader and its term, or empty strings if the running nodes don't all agree on them.
func currentLeader(t *testing.T, l *lab.Lab) (leader, term string) {
	t.Helper()
	for line := range strings.Lines(do(t, l, "status")) {
		fields := strings.Fields(line) // node, process, role, term, leader
		switch {
		case fields[0] == "node" || fields[1] != "running":
		case fields[4] == "-":
			return "", ""
		case leader == "":
			leader = fields[4]
			term = fields[3]
		case leader != fields[4] || term != fields[3]:
			return "", ""
		}
	}
	return leader, term
}

// medianOutage kills the leader five times, and returns the median time until the next write succeeds.
func medianOutage(t *testing.T, flags ...string) time.Duration {
	l, _ := startLab(t, flags...)
	c := newClient(l)
	defer c.Close()

	var outages []time.Duration
	for range 5 {
		var leader string
		require.Eventually(t, func() bool {
			leader, _ = currentLeader(t, l)
			return leader != ""
		}, 10*time.Second, 5*time.Millisecond)
		require.NoError(t, c.Put(t.Context(), "x", "v"))

		do(t, l, "kill "+leader)
		started := time.Now()
		require.NoError(t, c.Put(t.Context(), "x", "v"))
		outages = append(outages, time.Since(started))

		do(t, l, "restart "+leader)
	}

	slices.Sort(outages)
	t.Logf("%v: %v", flags, outages)
	return outages[2]
}

// requireMembershipChanges runs membership changes while clients write and read, and checks that the history is
// linearizable. It kills the removed nodes after each change. The clients are given only the original members.
func requireMembershipChanges(t *testing.T, changes ...string) {
	l, _ := startLab(t, compacting...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	h := linear.NewHistory()
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for n := range 4 {
		c := newClient(l)
		clients.Go(func() {
			defer c.Close()
			for i := 0; i == 0 || ctx.Err() == nil; i++ {
				text := fmt.Sprintf("%d.%d,", n, i)
				call := h.Begin(linear.Op{Client: n, Kind: linear.Append, Key: "k", Value: text})
				length, err := c.Append(t.Context(), "k", text)
				require.NoError(t, err)
				call.Return(linear.Response{Length: length})

				call = h.Begin(linear.Op{Client: n, Kind: linear.Get, Key: "k"})
				value, found, err := c.Get(t.Context(), "k")
				require.NoError(t, err)
				call.Return(linear.Response{Found: found, Value: value})
			}
		})
	}

	// This client is idle during each change, so a leader that is leaving has no chance to redirect it.
	occasional := newClient(l)
	defer occasional.Close()
	require.NoError(t, occasional.Put(t.Context(), "changed", "nothing"))

	for _, command := range changes {
		require.NotContains(t, do(t, l, command), "error", command)

		removed := strings.Fields(command)[1:]
		switch {
		case strings.HasPrefix(command, "add"):
			removed = nil
		case strings.HasPrefix(command, "replace"):
			removed = removed[:1]
		}
		for _, id := range removed {
			do(t, l, "kill "+id)
		}
		require.NoError(t, occasional.Put(t.Context(), "changed", command), "after %s", command)
	}

	cancel()
	clients.Wait()
	linear.Require(t, h)
}
