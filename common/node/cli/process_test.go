package cli

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/host"
	"raftworkbook/common/node/trace"
)

func processOn(disk *memdisk.Disk) *Process {
	return &Process{Call: &Call{Host: &host.Host{Files: disk}}, Name: "n1"}
}

func TestListen_AdviceFitsCause(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	p := &Process{Call: &Call{Host: host.OS()}, Name: "n1"}

	const (
		inUse = "check -id, and whether this node is already running; if it isn't, choose another address with -peer"

		malformed = "write -peer as HOST:PORT"
		foreign   = "check that -id and -peer are right for this machine"
	)
	for addr, advice := range map[string]string{
		taken.Addr().String(): inUse,
		"7101":                malformed,
		"127.0.0.1":           malformed,
		"::1:7101":            malformed,
		"192.0.2.1:7101":      foreign, // reserved for documentation, so no machine has it
	} {
		_, err := p.ListenForPeers(addr)
		require.ErrorContains(t, err, "n1: cannot listen for other nodes; "+advice+": ", addr)
	}
}

func TestDataDir_DefaultSurvivesPowerFailure(t *testing.T) {
	disk := memdisk.New(1)
	dir, err := processOn(disk).DataDir("", ".data/stage3", "localhost:1", "127.0.0.1:2")
	require.NoError(t, err)
	require.Equal(t, ".data/stage3/n1", filepath.ToSlash(dir))

	disk.Restart(memdisk.Nothing)
	require.NoError(t, disk.Mkdir(dir))
}

func TestDataDir_NoDefaultBeyondLoopback(t *testing.T) {
	_, err := processOn(memdisk.New(1)).DataDir("", ".data/stage3", "127.0.0.1:1", "192.0.2.1:2")
	require.ErrorContains(t, err, "-data is missing: n1 needs a directory for its log")
}

func TestDataDir_NamesMalformedAddress(t *testing.T) {
	_, err := processOn(memdisk.New(1)).DataDir("", ".data/stage3", "127.0.0.1:1", "127.0.0.1")
	require.ErrorContains(t, err, `"127.0.0.1" is not a valid address; write HOST:PORT`)
}

func TestDataDir_ErrorGivesCauseThenAdvisesOnce(t *testing.T) {
	const advice = "; if this node has run before, point -data at the directory it used, " +
		"and check that its disk is mounted; otherwise "
	for op, want := range map[memdisk.Op]string{
		memdisk.Mkdir: "mkdir .data: permission denied" + advice + "choose another directory with -data",
		memdisk.SyncDir: "cannot durably create .data (syncdir .data/..: permission denied)" + advice +
			"create that directory yourself and run sync",
	} {
		disk := memdisk.New(1)
		disk.Fault = memdisk.Nth(1, fs.ErrPermission, op)

		_, err := processOn(disk).DataDir("", ".data/stage3", "127.0.0.1:1")
		require.EqualError(t, err, "n1: cannot start: "+want)
	}
}

func TestDataDir_StrayFileIsNoEarlierRun(t *testing.T) {
	disk := memdisk.New(1)
	p := processOn(disk)
	for _, tc := range []struct{ file, want string }{
		{".DS_Store", "(new)"}, {"raft.log~", "(new)"}, {"raft.log", "(from an earlier run)"},
	} {
		_, err := disk.Create(tc.file)
		require.NoError(t, err)
		_, err = p.DataDir("/", "")
		require.NoError(t, err)
		require.Contains(t, p.data, tc.want)
	}
}

// A memoryLog is a log that keeps what is written to it.
type memoryLog struct{ strings.Builder }

func (*memoryLog) Flush() {}

func TestProcess_StampsOnlyMessagesForOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the virtual clock starts at midnight UTC on January 1, 2000
		var out memoryLog
		h := &host.Host{Stdout: &out, Stderr: &out, Log: func() host.Log { return &out }}
		h.UntilSignal = func() (context.Context, context.CancelFunc) { return context.WithCancel(t.Context()) }
		clients, err := new(memnet.Network).Listen("127.0.0.1:7001")
		require.NoError(t, err)
		defer clients.Close()
		event := trace.Event{Node: "n1", Commit: "1@1"}

		node := func(call *Call) error {
			p := NewProcess(call)
			p.Name = "n1"
			p.data = "n1 keeps its data in /data (new)"
			p.Announce(clients)
			time.Sleep(1500 * time.Millisecond)
			p.Logf("now %s", "leader")
			p.Explain(event)
			return errors.New("n1: the disk is full")
		}
		Program{Commands: []Command{{Name: "node", Run: node}}}.Run(h, nil)

		require.Equal(t, "n1 listening on 127.0.0.1:7001\n"+
			"2000-01-01T00:00:00.000Z n1 keeps its data in /data (new)\n"+
			"2000-01-01T00:00:01.500Z n1: now leader\n"+
			event.String()+
			"2000-01-01T00:00:01.500Z n1: the disk is full\n", out.String())
	})
}
