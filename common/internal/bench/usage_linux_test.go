package bench

import (
	"bytes"
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeakMemory_OutlastsTheMemory(t *testing.T) {
	const size = 64 << 20
	require.Len(t, bytes.Repeat([]byte("x"), size), size)
	debug.FreeOSMemory()

	peak, err := peakMemory(os.Getpid())

	require.NoError(t, err)
	require.Greater(t, peak, int64(size))
	require.Less(t, peak, int64(100*size), "the result must be in bytes")
}
