package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/host"
)

func processOn(disk *memdisk.Disk) *Process {
	return &Process{Call: &Call{Host: &host.Host{Files: disk}}, Name: "n1"}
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
