package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClaimData_RejectsDataOfOthers(t *testing.T) {
	*id, *data = "n1", t.TempDir()
	require.NoError(t, claimData())
	require.NoError(t, claimData(), "a restart")

	*id = "n2"
	require.ErrorContains(t, claimData(), "another program or node")

	*data = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(*data, "raft.log"), nil, 0o600))
	require.ErrorContains(t, claimData(), "another program or node")
}
