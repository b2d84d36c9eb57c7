//go:build unix

// The benchmark reads what a process uses from /proc or ps, which only Unix has.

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

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
)

// TestMain also runs the limits, and a process that uses CPU time and memory.
func TestMain(m *testing.M) {
	switch {
	case lab.Child():
		fmt.Fprintln(os.Stderr, RunLimit(os.Args[2:]))
		os.Exit(1)
	case os.Getenv("RAFT_TEST_BURN") != "":
		memory := slices.Repeat([]byte{1}, burnedBytes)
		for ownCPU() < burnedTime {
		}
		fmt.Println(memory[burnedBytes-1])
		io.Copy(io.Discard, os.Stdin)
	default:
		os.Exit(m.Run())
	}
}

const (
	burnedTime  = 200 * time.Millisecond
	burnedBytes = 50 << 20
)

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

	used, err := usageOf(child.Process.Pid)
	require.NoError(t, err)
	require.NoError(t, stdin.Close())
	require.NoError(t, child.Wait())

	require.GreaterOrEqual(t, used.cpu, burnedTime*9/10)
	require.LessOrEqual(t, used.cpu, child.ProcessState.UserTime()+child.ProcessState.SystemTime()+burnedTime/10)
	require.GreaterOrEqual(t, used.memory, int64(burnedBytes))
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
		_, err := w.runClients(t.Context(), stage, []*wire.Conn{conn}, time.Time{}) // one request
		require.NoError(t, err)
		require.Equal(t, want, concurrent.Load(), "stage %d", stage)
	}
}

func TestSample_KeepsNodesAndClientsApart(t *testing.T) {
	latencies := newHistogram()
	require.NoError(t, latencies.RecordValues(100, 1000))

	before := reading{leader: usage{cpu: time.Hour}, followers: usage{cpu: time.Minute}}
	after := reading{
		leader:    usage{cpu: time.Hour + 30*time.Millisecond},
		followers: usage{cpu: time.Minute + 20*time.Millisecond},
		clients:   usage{cpu: 10 * time.Millisecond},
	}

	want := &Sample{
		Throughput: 500,
		P99:        100,
		Nodes:      50 * time.Microsecond,
		Followers:  20 * time.Microsecond,
		Clients:    10 * time.Microsecond,
	}
	require.Equal(t, want, newSample(latencies, 2*time.Second, before, after))
}

func TestDurable_FsyncsBeforeResponse(t *testing.T) {
	disk := memdisk.New(1)
	file, err := disk.Create("journal")
	require.NoError(t, err)
	require.NoError(t, disk.SyncDir("."))
	j := &journal{file: file, waiting: make(chan entry, maxBatch)}
	go j.run()
	defer close(j.waiting)
	client, server := net.Pipe()
	defer client.Close()
	go echo(server, j.append)

	var want string
	for i := range 3 {
		request := fmt.Sprintf(`{"id":%d,"op":"put"}`+"\n", i)
		_, err = io.WriteString(client, request)
		require.NoError(t, err)
		response, err := bufio.NewReader(client).ReadString('\n')
		require.NoError(t, err)
		require.JSONEq(t, fmt.Sprintf(`{"ok":true,"id":%d,"op":"put"}`, i), response)
		want += request
	}

	disk.Restart(memdisk.Nothing)
	file, err = disk.Open("journal")
	require.NoError(t, err)
	saved := make([]byte, len(want))
	_, err = file.ReadAt(saved, 0)
	require.NoError(t, err)
	require.Equal(t, want, string(saved))
}

func TestInterrupt_LeavesNoProcess(t *testing.T) {
	servers, err := limits(t.TempDir())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(500*time.Millisecond, cancel)

	r := run{Options: Options{Rounds: 1000}, progress: io.Discard}
	require.Error(t, r.measureGroup(ctx, servers))
	_, err = syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
	require.Equal(t, syscall.ECHILD, err, "a child process is left")
}

// series returns a server whose nodes need these microseconds in its rounds. 0 is a turn that failed.
func series(name string, cpu ...time.Duration) Series {
	samples := make([]*Sample, len(cpu))
	for round, micros := range cpu {
		if micros > 0 {
			samples[round] = &Sample{Nodes: micros * time.Microsecond}
		}
	}
	return Series{Name: name, Samples: slices.Repeat([][]*Sample{samples}, len(Workloads))}
}

func TestTable_RatiosPairTheRounds(t *testing.T) {
	var out strings.Builder
	r := run{out: &out}
	r.results.Servers = []Series{
		series("ours", 10, 20, 30, 40, 50, 60, 70),
		series("rival", 20, 0, 60, 80, 100, 120, 140),
		series("unlucky", 0, 0, 0, 0, 0, 9, 11),
	}
	r.printTables(server{name: "ours"}, []server{{name: "rival"}})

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
