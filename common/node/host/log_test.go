package host

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// A stuckReader simulates a hung reader by blocking all writes until it is released.
type stuckReader struct {
	released chan struct{}
	text     strings.Builder
}

func (r *stuckReader) Write(b []byte) (int, error) {
	<-r.released
	return r.text.Write(b)
}

func TestLog_NeverBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &stuckReader{released: make(chan struct{})}
		w := newQueuedLog(out)
		defer close(w.pending)
		for i := range 2000 {
			fmt.Fprintln(w, i)
			synctest.Wait()
		}
		w.Flush() // times out
		close(out.released)
		w.Flush()
		text := out.text.String()
		require.True(t, strings.HasPrefix(text, "0\n"))
		require.Contains(t, text, "\n1\n2\n3\n")
		require.Contains(t, text, "2000-01-01T00:00:01.000Z 975 messages dropped because the output was blocked\n")
	})
}
