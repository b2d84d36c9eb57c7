//go:build unix

// These tests are Unix-only, because the benchmark reads CPU time from a Linux clock or from ps.

package bench

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
)

// TestMain lets the test binary double as a fake node or as a process that burns CPU time.
func TestMain(m *testing.M) {
	switch {
	case lab.Child():
		listener, err := net.Listen("tcp", os.Args[slices.Index(os.Args, "-listen")+1])
		for err == nil {
			var conn net.Conn
			conn, err = listener.Accept()
			go echo(conn, func([]byte) {})
		}
		panic(err)
	case os.Getenv("RAFT_TEST_BURN") != "":
		for ownCPU() < burnedTime {
		}
		fmt.Println("burned")
		io.Copy(io.Discard, os.Stdin)
	default:
		os.Exit(m.Run())
	}
}

// echo passes each request to the callback, then turns it into a response by adding "ok" and sends it back.
func echo(conn net.Conn, see func(line []byte)) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		see(lines.Bytes())
		fmt.Fprintf(conn, "{\"ok\":true,%s\n", bytes.TrimPrefix(lines.Bytes(), []byte("{")))
	}
}

const burnedTime = 200 * time.Millisecond

func ownCPU() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func TestUsage_IsThatOfOneProcess(t *testing.T) {
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), "RAFT_TEST_BURN=1")
	stdin, err := child.StdinPipe()
	require.NoError(t, err)
	stdout, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)

	used, err := cpuTime(child.Process.Pid)
	require.NoError(t, err)
	require.NoError(t, stdin.Close())
	require.NoError(t, child.Wait())

	require.GreaterOrEqual(t, used, burnedTime*9/10)
	require.LessOrEqual(t, used, child.ProcessState.UserTime()+child.ProcessState.SystemTime()+burnedTime/10)
}

func TestClients_AllRequestsAreCounted(t *testing.T) {
	puts := make(chan []byte, 1<<20)
	var conns []*wire.Conn
	for range 8 {
		client, server := net.Pipe()
		go echo(server, func(line []byte) { puts <- line })
		conn := wire.New(client)
		defer conn.Close()
		conns = append(conns, conn)
	}

	w := Workload{Op: "put", Dataset: small}
	latencies, err := w.runClients(t.Context(), 0, conns, time.Now().Add(time.Millisecond))
	require.NoError(t, err)
	require.EqualValues(t, len(puts), latencies.TotalCount())
	require.GreaterOrEqual(t, len(puts), len(conns))
}

func TestClients_AreConcurrentFromStage2(t *testing.T) {
	for stage, want := range map[int]bool{0: false, 1: false, 2: true, 7: true} {
		var concurrent atomic.Bool
		client, server := net.Pipe()
		go echo(server, func(line []byte) { concurrent.Store(bytes.Contains(line, []byte(`"concurrent":true`))) })
		conn := wire.New(client)
		defer conn.Close()

		w := Workload{Op: "put", Dataset: small}
		// The deadline has already passed, so the client sends only one request.
		_, err := w.runClients(t.Context(), stage, []*wire.Conn{conn}, time.Time{})
		require.NoError(t, err)
		require.Equal(t, want, concurrent.Load(), "stage %d", stage)
	}
}

func TestSample_IsPerRequest(t *testing.T) {
	latencies := newHistogram()
	require.NoError(t, latencies.RecordValues(100, 1000))

	want := &Sample{Throughput: 500, P99: 100, CPU: 50 * time.Microsecond}
	require.Equal(t, want, newSample(latencies, 2*time.Second, 50*time.Millisecond))
}

func TestInterrupt_LeavesNoProcess(t *testing.T) {
	servers := []server{{name: "echo", cluster: lab.Options{Direct: true}}}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(500*time.Millisecond, cancel)

	r := run{Options: Options{Rounds: 1000}, progress: io.Discard}
	require.Error(t, r.measureGroup(ctx, servers))
	_, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
	require.Equal(t, syscall.ECHILD, err, "a child process is left")
}

// withCPU returns a series with the given CPU time for each round, in microseconds. 0 marks a failed turn.
func withCPU(name string, cpu ...time.Duration) series {
	samples := make([]*Sample, len(cpu))
	for round, micros := range cpu {
		if micros > 0 {
			samples[round] = &Sample{CPU: micros * time.Microsecond}
		}
	}
	return series{Name: name, Samples: slices.Repeat([][]*Sample{samples}, len(workloads))}
}

func TestTable_RatiosPairTheRounds(t *testing.T) {
	var out strings.Builder
	r := run{out: &out}
	r.measured = []series{
		withCPU("ours", 10, 20, 30, 40, 50, 60, 70),
		withCPU("rival", 20, 0, 60, 80, 100, 120, 140),
		withCPU("unlucky", 0, 0, 0, 0, 0, 9, 11),
	}
	r.printTables(server{name: "ours"}, server{name: "rival"})

	_, table, _ := strings.Cut(out.String(), "CPU time of all nodes")
	require.Regexp(t, `\nours +40\.0 ±75% `, table)
	require.Regexp(t, `\n÷ rival +0\.50 ±0% `, table)
	require.Regexp(t, `\nunlucky +10\.0 +10\.0 `, table, "two rounds are too few for an interval")
}

func TestRun_MistakesSayWhatIsValid(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	w := stages.Workbook{Root: t.TempDir(), Stages: []stages.Stage{{Number: 4}, {Number: 5}, {Number: 6}}}
	for options, want := range map[Options]string{
		{Rounds: 1, Stage: "9"}:                "choose one of: 4 5 6",
		{Rounds: 1, Stage: "*"}:                "choose one of: 4 5 6",
		{Rounds: 1, Stage: "4", Scale: true}:   "choose a stage from 5 to 6",
		{Rounds: 1, Base: "HEAD", Scale: true}: "leave out BASE",
		{Rounds: 1, Base: "--help"}:            "BASE must be a revision",
		{Rounds: 0}:                            "ROUNDS must be at least 1",
	} {
		require.ErrorContains(t, Run(t.Context(), w, options, io.Discard, io.Discard), want, "%+v", options)
	}
}
