package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
)

// TestMain also runs the limits, and a process that uses CPU time.
func TestMain(m *testing.M) {
	switch {
	case lab.Child():
		fmt.Fprintln(os.Stderr, RunLimit(os.Args[2:]))
		os.Exit(1)
	case os.Getenv("RAFT_TEST_BURN") != "":
		for start := ownCPU(); ownCPU() < start+burned; {
		}
		fmt.Println("done")
		io.Copy(io.Discard, os.Stdin)
	default:
		os.Exit(m.Run())
	}
}

const burned = 200 * time.Millisecond

func ownCPU() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func TestCPUTime_IncludesChildren(t *testing.T) {
	before, err := cpuTime()
	require.NoError(t, err)

	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), "RAFT_TEST_BURN=1")
	stdin, err := child.StdinPipe()
	require.NoError(t, err)
	stdout, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)

	after, err := cpuTime()
	require.NoError(t, err)
	require.GreaterOrEqual(t, after-before, burned*9/10)
	require.NoError(t, stdin.Close())
	require.NoError(t, child.Wait())
}

func TestRun_CountsRequestsOfAllClients(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()

	var puts atomic.Int64
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go echo(conn, func([]byte) { puts.Add(1) })
		}
	}()

	w := workload{op: "put", clients: 8, dataset: small}
	r, err := w.run(t.Context(), listener.Addr().String(), time.Millisecond)
	require.NoError(t, err)
	require.Equal(t, puts.Load(), r.requests)
	require.GreaterOrEqual(t, r.requests, int64(8))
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
	_, err = measureAll(ctx, servers, 1, time.Minute, io.Discard)
	require.EqualError(t, err, "interrupted")
	_, err = syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
	require.Equal(t, syscall.ECHILD, err, "a child process is left")
}

func TestTable_ShowsMediansOfRounds(t *testing.T) {
	round := func(factor time.Duration) (results []result) {
		for range workloads {
			results = append(results, result{
				requests: 1000, elapsed: factor * 10 * time.Millisecond,
				p50: factor * 17_400, p99: factor * 1_234_567, cpu: factor * 41 * time.Millisecond,
			})
		}
		return results
	}

	var out bytes.Buffer
	err := printTables(&out, []row{
		{name: "stage2-naive-replication", rounds: [][]result{round(9), round(1), round(2)}},
		{name: "broken", err: errors.New("disk full")},
	})
	require.EqualError(t, err, "broken failed in every round: disk full")
	line := "stage2-naive-replication  35µs 2.5ms  82µs   50.0k  35µs 2.5ms  82µs   50.0k  35µs 2.5ms  82µs\n"
	require.Contains(t, out.String(), fmt.Sprintf(header, "put")+line+fmt.Sprintf(header, "get")+line+"\nCPU is")
}

func TestRun_MistakesSayWhatIsValid(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	w := stages.Workbook{Stages: []stages.Stage{{Number: 4}, {Number: 5}, {Number: 6}}}
	for options, want := range map[Options]string{
		{Stage: "9"}:               "choose one of: 4 5 6",
		{Stage: "*"}:               "choose one of: 4 5 6",
		{Stage: "4", Scale: true}:  "choose a stage from 5 to 6",
		{Engine: "x", Scale: true}: "leave out --engine",
		{Engine: "etcd-raft"}:      "--engine takes the path",
		{Engine: "."}:              "--engine takes the path",
	} {
		require.ErrorContains(t, Run(t.Context(), w, options, io.Discard, io.Discard), want, "%+v", options)
	}
}
