//go:build unix

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/machine"
	"raftworkbook/common/node/quote"
)

// writeScript writes a shell script to run as the nodes. In it, the command "node" runs a fake node.
func writeScript(t *testing.T, body string) (file string) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	text := fmt.Sprintf("#!/bin/sh\nnode() { %s \"$@\"; }\n%s\n", quote.Shell(self), body)

	// If a child process inherited the file while it is open for writing, running the script would fail.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	file = filepath.Join(t.TempDir(), "my node")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o755))
	return file
}

// isAlive reports whether any process in a process group is still alive.
func isAlive(t *testing.T, id int) bool {
	gone, err := machine.IsGone(id)
	require.NoError(t, err)
	return !gone
}

// requireReaped fails if a process exists, even as a zombie.
func requireReaped(t *testing.T, pid int) {
	require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH)
}
