package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestData_StrayFileIsNoEarlierRun(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".DS_Store", "raft.log~"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	require.Equal(t, dir+" (new)", describeData(dir))
}
