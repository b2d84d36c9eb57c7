//go:build unix

package watch

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/web/player"
)

// A terminal sends Ctrl-C to every process in its foreground process group.
func TestBrowser_RunsInItsOwnProcessGroup(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, player.Opener()), []byte("#!/bin/sh\nread line\n"), 0o755))
	t.Setenv("PATH", dir)

	cmd := browser("page.html")
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer cmd.Wait()
	defer input.Close()

	group, err := syscall.Getpgid(cmd.Process.Pid)
	require.NoError(t, err)
	require.NotEqual(t, syscall.Getpgrp(), group)
}
