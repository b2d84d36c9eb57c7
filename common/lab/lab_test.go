package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/inmem"
	"raftworkbook/common/lab/machine"
)

// inMemory configures opt to run fake nodes on an in-memory machine. The test must run in virtual time.
func inMemory(t *testing.T, opt Options) Options {
	m := inmem.New(fakeProgram, inmem.Seed())
	t.Cleanup(func() {
		m.Wait()
		time.Sleep(time.Minute) // let the fake nodes' remaining goroutines finish
	})
	opt.Machine = m
	return opt
}

// startLab starts a lab in memory that is closed after the test. The test fails if a node crashed.
func startLab(t *testing.T, opt Options) *Lab {
	t.Helper()
	l, err := Start(t.Context(), inMemory(t, opt))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l
}

// skipIfShort skips the test in -short mode, which "make repeat" uses to leave out the tests that start real processes.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("skipped in -short mode because it starts real processes")
	}
}

// startProcesses is like startLab, but uses real processes. The test must not depend on timing.
func startProcesses(t *testing.T, opt Options) *Lab {
	t.Helper()

	skipIfShort(t)
	opt.Patience = 4

	// Existing data needs its original ports, which may be held briefly by another test's lab or by a child process
	// that is still starting.
	var l *Lab
	var err error
	require.Eventually(t, func() bool {
		l, err = Start(t.Context(), opt)
		return !errors.Is(err, syscall.EADDRINUSE)
	}, time.Minute, 10*time.Millisecond, "the ports stay in use")

	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l
}

// run runs each line and fails the test if any returns an error.
func run(t *testing.T, l *Lab, lines ...string) {
	t.Helper()
	for _, line := range lines {
		_, err := l.Run(t.Context(), line)
		require.NoError(t, err, line)
	}
}

// answer runs a line, which must succeed, and returns its answer.
func answer(t *testing.T, l *Lab, line string) string {
	t.Helper()
	answer, err := l.Run(t.Context(), line)
	require.NoError(t, err, line)
	return answer
}

// A wrongLine pairs an invalid line with a substring of the expected error.
type wrongLine struct{ line, message string }

func requireErrors(t *testing.T, l *Lab, lines []wrongLine) {
	t.Helper()
	for _, c := range lines {
		answer, err := l.Run(t.Context(), c.line)
		require.ErrorContains(t, err, c.message, c.line)
		require.Empty(t, answer)
	}
}

// A lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func TestClose_ReleasesProcessesPortsAndFiles(t *testing.T) {
	l, err := Start(t.Context(), Options{Stage: 3, Nodes: 3})
	require.NoError(t, err)
	run(t, l, "put x 1 => ok", "pause n2", "cut n1 n3", "stall client n1")
	require.DirExists(t, l.Nodes()[0].Dir)
	nodes := l.nodes()

	require.NoError(t, l.Close())
	require.NoError(t, l.Close(), "a second time")

	for _, n := range nodes {
		requireReaped(t, n.proc.PID())
	}
	require.ErrorIs(t, l.ports.Close(), net.ErrClosed)
	require.NoDirExists(t, l.tempDir)

	_, err = l.Run(t.Context(), "restart n1")
	require.ErrorContains(t, err, "closed")

	direct, err := Start(t.Context(), Options{Stage: 3, Nodes: 1, Direct: true}) // has no forwarder to close the port
	require.NoError(t, err)
	require.NoError(t, direct.Close())
	require.ErrorIs(t, direct.ports.Close(), net.ErrClosed)
}

func TestPorts_DifferBetweenLabs(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const labs = 20
	all := make([]*Lab, labs)
	errs := make([]error, labs)
	var wg sync.WaitGroup
	for i := range labs {
		wg.Go(func() { all[i], errs[i] = Start(t.Context(), Options{}) })
	}
	wg.Wait()
	blocks := map[int]bool{}
	for i, l := range all {
		require.NoError(t, errs[i])
		defer func() { require.NoError(t, l.Close()) }()
		require.False(t, blocks[l.ports.block])
		blocks[l.ports.block] = true
	}
}

func TestPorts_MustBeFreeForEachNode(t *testing.T) {
	p, err := claimPorts(machine.OS{}, "", 0, 3)
	require.NoError(t, err)
	defer p.Close()
	for _, addr := range []string{p.addr(3), p.addr(103)} {
		used, err := net.Listen("tcp", addr)
		require.NoError(t, err)
		require.NoError(t, p.checkFree(2))
		require.ErrorIs(t, p.checkFree(3), syscall.EADDRINUSE)
		require.NoError(t, used.Close())
	}
	require.NoError(t, p.checkFree(3))
	_, err = claimBlock(machine.OS{}, p.block, 1)
	require.ErrorIs(t, err, syscall.EADDRINUSE)
}

// A child process inherits open sockets until it calls exec, but that must not keep a checked port busy.
func TestPorts_StayFreeWhileProcessesStart(t *testing.T) {
	skipIfShort(t)
	procs := runtime.GOMAXPROCS(4) // with -cpu 1, no process would start in the middle of a check
	defer runtime.GOMAXPROCS(procs)

	p, err := claimPorts(machine.OS{}, "", 0, maxNodes)
	require.NoError(t, err)
	defer p.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var starting sync.WaitGroup
	defer starting.Wait()
	defer cancel()
	for range 4 {
		starting.Go(func() {
			for ctx.Err() == nil {
				exec.Command("true").Run()
			}
		})
	}
	for i := range 1500 {
		if n := 1 + i%maxNodes; p.machine.CheckPort(p.port(n)) == nil {
			l, err := net.Listen("tcp", p.addr(n))
			require.NoError(t, err)
			l.Close()
		}
	}
}

// nextBlock is the port block most recently reserved by a test. It starts high, because labs without data take the
// lowest free blocks.
var nextBlock atomic.Int64

// reservePorts assigns dir a port block that no other lab is using, and returns the block's number.
func reservePorts(t *testing.T, dir string) int {
	skipIfShort(t)
	nextBlock.CompareAndSwap(0, int64(blocks/2+rand.IntN(blocks/4))) // other tests may run at the same time
	for block := int(nextBlock.Add(1)); block < blocks; block = int(nextBlock.Add(1)) {
		if p, err := claimBlock(machine.OS{}, block, maxNodes); err == nil {
			require.NoError(t, p.Close())
			require.NoError(t, os.WriteFile(filepath.Join(dir, portsFile), fmt.Appendf(nil, "%d\n", p.block), 0o644))
			return p.block
		}
	}
	t.Fatal("no free ports")
	return 0
}

func TestPorts_BelongToData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	block := reservePorts(t, dir)
	l := startProcesses(t, Options{Stage: 3, Dir: dir})
	require.Equal(t, block, l.ports.block)

	_, err := Start(t.Context(), Options{Stage: 3, Dir: dir})
	require.ErrorIs(t, err, syscall.EADDRINUSE)
	require.ErrorContains(t, err,
		fmt.Sprintf("the data in %s needs the ports %d to %d, which are in use; stop the other lab", dir,
			l.ports.port(0), l.ports.port(199)))

	for _, wrong := range []string{"", "one\n", "-1\n", fmt.Sprint(blocks)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, portsFile), []byte(wrong), 0o644))
		_, err := Start(t.Context(), Options{Stage: 3, Dir: dir})
		require.ErrorContains(t, err, "ports is damaged: it must contain a number from 0 to 127")
	}

	empty := filepath.Join(t.TempDir(), "new")
	l = startProcesses(t, Options{Stage: 3, Dir: empty})
	text, err := os.ReadFile(filepath.Join(empty, portsFile))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("%d\n", l.ports.block), string(text))
}

// The lab records its ports in a directory that holds other files, but not if a node has already left a log there.
func TestPorts_AreRecordedUnlessNodesHaveData(t *testing.T) {
	for file, isRecorded := range map[string]bool{"notes.txt": true, "old/raft.log": true, "n2/raft.log": false} {
		dir := t.TempDir()
		path := filepath.Join(dir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, nil, 0o644))

		p, err := claimPorts(machine.OS{}, dir, 0, 1)
		require.NoError(t, err)
		require.NoError(t, p.Close())

		if isRecorded {
			text, err := os.ReadFile(filepath.Join(dir, portsFile))
			require.NoError(t, err, file)
			require.Equal(t, fmt.Sprintf("%d\n", p.block), string(text), file)
		} else {
			require.NoFileExists(t, filepath.Join(dir, portsFile), file)
		}
	}
}

func TestFlags_FitEachStage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		const always = "-listen 127.0.0.1:7001 -exit-on-stdin-close"
		const cluster = "n1=127.0.0.1:7101/127.0.0.1:7001,n2=127.0.0.1:7102/127.0.0.1:7002"
		for stage, want := range map[int]string{
			0: always,
			2: always + " -peer 127.0.0.1:7101 -cluster " + cluster + " -proxy VIA -leader n1",
			3: always + " -peer 127.0.0.1:7101 -cluster " + cluster + " -proxy VIA -data /d/n1",
			7: always + " -peer 127.0.0.1:7101 -proxy VIA -data /d/n1",
		} {
			l := startLab(t, Options{Stage: stage})
			n1 := Node{ID: "n1", Client: ports{}.addr(1), Peer: ports{}.addr(101)}
			n2 := Node{ID: "n2", Client: ports{}.addr(2), Peer: ports{}.addr(102)}
			if stage >= grammar.FirstDurable {
				n1.Dir = "/d/n1"
			}
			flags := strings.Join(l.flags(&node{Node: n1}, []Node{n1, n2}), " ")
			require.Equal(t, want, strings.ReplaceAll(flags, l.ports.Addr().String(), "VIA"))
		}
	})
}

func TestStart_ExplainsWhatIsWrong(t *testing.T) {
	t.Setenv("FAKE_LACKS", "lead")
	broken := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(broken, "n2"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(broken, "n2", "data"), []byte("{"), 0o644))
	reservePorts(t, broken)
	foreign := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(foreign, "n6", "notes"), 0o755))
	for _, c := range []struct {
		opt     Options
		message string
	}{
		{Options{Stage: 0, Nodes: 3}, "a cluster of several nodes needs stage 2 or later; this is stage 0"},
		{Options{Stage: 2, Nodes: 33}, "too many nodes (33); the limit is 32"},
		{Options{Stage: 2, Dir: "/tmp"}, "a data directory needs stage 3"},
		{Options{Stage: 3, Dir: foreign}, "n6 contains files that don't look like a node's data"},
		{Options{Stage: 6, TLS: true}, "TLS needs stage 7"},
		{Options{Bin: "/nonexistent/node"}, "n1 can't start: fork/exec"},
		{Options{Stage: 3, Nodes: 3, Dir: broken},
			"n2 can't start: exit status 1: the data is damaged: unexpected EOF"},
		{Options{Stage: 3, Nodes: 3}, "n1 can't become the leader: unknown_op: lead"},
	} {
		l, err := Start(t.Context(), c.opt)
		require.ErrorContains(t, err, c.message)
		require.Nil(t, l)
	}
}

func TestStart_EndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Start(ctx, Options{Stage: 3, Nodes: 2})
	require.ErrorIs(t, err, context.Canceled)
}

func TestStart_MakesFirstNodeLeaderOfNewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, opt := range []Options{{Stage: 3, Nodes: 3}, {Stage: 4, Nodes: 1}, {Stage: 3, Nodes: 3, Direct: true}} {
			l := startLab(t, opt)
			require.NotContains(t, l.banner(), "there is no leader")
			run(t, l, "log n1 => 1@1235 no-op", "put x 1 @n1 => ok")
		}
	})
}

func TestStart_LeavesExistingDataToOperator(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	reservePorts(t, dir)
	l := startProcesses(t, Options{Stage: 3, Nodes: 3, Dir: dir})
	run(t, l, "put x 1 => ok", "wait get x @n3 => 1")
	require.NoError(t, l.Close())

	l = startProcesses(t, Options{Stage: 3, Nodes: 4, Dir: dir})
	const advice = `there is no leader; choose one with "lead NODE" (first read "A checklist for failover" in chapter 3)`
	require.Contains(t, l.banner(), "The data is from an earlier run, so "+advice)
	run(t, l, "timeout 1s")
	require.Equal(t, "error unavailable: "+advice, answer(t, l, "put x 2"))
	run(t, l, "log n1 => nothing", "lead n3 => ok", "timeout 5s", "put x 2 => ok", "get x @n3 => 2")
}

func TestStart_AcceptsLeaderOfOtherProgram(t *testing.T) {
	t.Setenv("FAKE_ELECTED", "n2")
	t.Setenv("FAKE_LACKS", "lead")
	bin, err := os.Executable()
	require.NoError(t, err)

	l := startProcesses(t, Options{Stage: 5, Nodes: 3, Bin: bin, Program: "the stage"})
	run(t, l, "log n1 => nothing", "put x 1 @n2 => ok", "log n2 => 1@0 register 2@0 put x=1",
		"kill leader", "timeout 1s", "put x 2 => error unavailable: there is no leader")
}

func TestNodes_KeepDataAcrossCrashes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	reservePorts(t, dir)
	l := startProcesses(t, Options{Stage: 3, Dir: dir})
	run(t, l, "put x 1 => ok", "kill n1 => ok", "get x @n1 => error unavailable",
		"restart n1 => ok", "get x => 1", "restart n1 => ok", "get x => 1")
	require.NoError(t, l.Close())
	run(t, startProcesses(t, Options{Stage: 3, Dir: dir}), "get x => 1")
}

func TestPause_DelaysResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		run(t, l, "put x 1 => ok", "timeout 50ms", "pause n1 => ok", "append x 2 => error timeout",
			"get x => error timeout",
			"resume n1 => ok", "timeout 2s", "get x => 12", "pause n1", "kill n1 => ok", "restart n1 => ok",
			"get x => absent")
	})
}

func TestNodes_AreNamedInSeveralWays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 4})
		states := func(want string) {
			t.Helper()
			var got []string
			for _, n := range l.nodes() {
				got = append(got, n.state())
			}
			require.Equal(t, want, strings.Join(got, " "))
		}

		run(t, l, "kill leader n3")
		states("dead running dead running")
		run(t, l, "pause all", "kill n1,n2")
		states("dead dead dead paused")
		requireErrors(t, l, []wrongLine{
			{"kill n1 n2", "nothing to kill: n1 n2 are dead"},
			{"wipe n4", "wipe needs stage 3 or later; this is stage 2"},
			{"kill leader", `no leader was found; type "status" to see the nodes`},
		})

		run(t, l, "restart all")
		states("running running running running")
		run(t, l, "put x 1 @leader => ok", "isolate leader", "heal", "cut leader n2", "heal leader n2")
		require.NotContains(t, answer(t, l, "status"), "faults")
	})
}

func TestCommands_ReportNoEffectThatTheyDidNotHave(t *testing.T) {
	for lines, want := range map[string]string{
		"pause n1; lead n2; resume leader": "nothing to resume: n2 is not paused; n1 is paused",
		"pause n2; resume all":             "resumed n2",
		"pause n2; pause n2":               "nothing to pause: n2 is not running; n1 n3 are running",
		"pause n2; pause all":              "paused n1 n3",
		"heal":                             "nothing to heal: no link has a fault",
		"cut n1>n2; heal n2>n1":            "nothing to heal on this link",
		"cut leader n1":                    "n1 is the leader, so it's at both ends",
		"cut n1 n2; slow n1>n2 1s":         "an earlier fault still blocks messages",
		"cut n1 n2; stall n1>n2":           "an earlier fault still blocks messages",
		"isolate n1; partition n1,n2 n3":   "an earlier fault still blocks messages",
		"kill all; trace on":               "no node is running",
		"timeout 1m":                       "a node gives up on a request after at most 10s",
	} {
		t.Run(lines, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLab(t, Options{Stage: 3, Nodes: 3})
				steps := strings.Split(lines, "; ")
				run(t, l, steps[:len(steps)-1]...)

				got, err := l.Run(t.Context(), steps[len(steps)-1])
				if err != nil {
					got = err.Error()
				}

				require.Contains(t, got, want)
			})
		})
	}
}

func TestWipe_DeletesDataOfDeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 2})
		run(t, l, "put x 1 => ok", "wait get x @n2 => 1")
		requireErrors(t, l, []wrongLine{{"wipe n2", "nothing to wipe: n2 is not dead; no node is dead"}})
		run(t, l, "kill n2 => ok", "wipe n2 => ok")
		requireErrors(t, l, []wrongLine{{"wipe n2", "the data is already gone"}})
		require.False(t, l.opt.Machine.HasData(l.Nodes()[1].Dir))
		run(t, l, "restart n2 => ok", "get x @n2 => absent", "get x @n1 => 1")
	})
}

func TestWipe_DeletesOnlyNodesFilesInUsersDirectory(t *testing.T) {
	l := &Lab{opt: Options{Machine: machine.OS{}, Dir: t.TempDir()}}
	n := &node{Node: Node{ID: "n1", Dir: filepath.Join(l.opt.Dir, "n1")}}
	require.NoError(t, os.Mkdir(n.Dir, 0o700))
	for _, name := range []string{".notes", "backup.log", "raft.log", "raft.log.violation-3", "snapshot.taken"} {
		require.NoError(t, os.WriteFile(filepath.Join(n.Dir, name), nil, 0o600))
	}

	require.ErrorContains(t, l.wipe(n), "backup.log")
	require.FileExists(t, filepath.Join(n.Dir, "raft.log"))

	require.NoError(t, os.Remove(filepath.Join(n.Dir, "backup.log")))
	require.NoError(t, l.wipe(n))
	require.False(t, l.opt.Machine.HasData(n.Dir))
	require.FileExists(t, filepath.Join(n.Dir, ".notes"))
}

func TestRestart_ChangesClusterFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 3})
		run(t, l, "restart n1 among n1,n2 => ok", "put x 1 => ok", "wait get x @n2 => 1", "get x @n3 => absent",
			"restart n1 => ok", "put y 2 => ok", "wait get y @n3 => 2")
		requireErrors(t, l, []wrongLine{{"restart n1 among n1,n4", `there is no node "n4"`}})
	})
}

func TestCrash_IsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		l, err := Start(t.Context(), inMemory(t, Options{Out: &out}))
		require.NoError(t, err)
		run(t, l, "put say hello\x1b[2J => ok", "put crash badly => error timeout")
		<-l.nodes()[0].proc.exited
		run(t, l, "get x => error unavailable", "restart n1 => ok", "put say again => ok")
		require.EqualError(t, l.Close(), "n1 exited on its own: exit status 2: panic: badly")
		require.Equal(t, "n1 | hello\\x1b[2J\n"+
			"n1 | panic: badly\nn1 | \nn1 | goroutine 1 [running]:\n"+
			"n1 exited on its own: exit status 2\n"+
			"n1 | again\n", out.String())
	})
}

func TestRun_IsSafeForConcurrentUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 3})
		var wg sync.WaitGroup
		for _, line := range []string{"put x 1", "get x", "status", "restart n3", "restart n3", "cut n1 n2", "heal",
			"list"} {
			for range 3 {
				wg.Go(func() {
					_, err := l.Run(t.Context(), line)
					require.NoError(t, err, line)
				})
			}
		}
		wg.Wait()
		run(t, l, "heal", "put y 2 => ok", "wait get y @n3 => 2")
	})
}

func TestHasData_IgnoresHiddenFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".DS_Store"), nil, 0o644))
	require.False(t, machine.OS{}.HasData(dir))
}

func TestReservePorts_GivesEachDirectoryItsOwnBlock(t *testing.T) {
	for range 2 {
		dir := t.TempDir()
		reservation, err := ReservePorts(dir)
		require.NoError(t, err)
		defer reservation.Close()

		p, err := claimPorts(machine.OS{}, dir, 0, 1)
		require.NoError(t, err)
		defer p.Close()
	}
}
