//go:build unix

package toolchain

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecodeReport_WorksIfGoDoesNotKeepTool(t *testing.T) {
	// With GOCACHEPROG, "go tool -n" prints the path of a file that it then deletes.
	const fakeGo = `#!/bin/sh
case "$*" in
"tool -n test2json") echo /deleted/test2json ;;
"tool test2json") echo '{"Action":"start"}' ;;
esac
`
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o755))
	t.Setenv("PATH", dir)

	events, err := Go{}.DecodeReport(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Event{{Action: "start"}}, events)
}
