package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/client"
)

// newClient returns a client of a lab in memory.
func newClient(l *lab.Lab) *client.Client {
	c := client.New(l.Servers()...)
	c.Dial = l.Dial
	c.Random = func(n int) int { return n / 2 } // so that its pauses are the same in each run
	return c
}

// requireExactlyOnce has clients append unique marks to a key each, and counts the marks afterwards.
func requireExactlyOnce(t *testing.T, seed uint64, appends int) {
	duringFaults(t, seed, func(l *lab.Lab) {
		var clients sync.WaitGroup
		for n := range 8 {
			clients.Go(func() {
				c := newClient(l)
				defer c.Close()
				key := fmt.Sprint("marks", n)
				errs := make([]error, appends)
				for i := range errs {
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					_, errs[i] = c.Append(ctx, key, fmt.Sprintf("%d,", i))
					cancel()
				}
				require.Contains(t, errs, nil, "no append was acknowledged")

				var marks string
				require.Eventually(t, func() bool {
					// After this write, no earlier one can still be applied.
					_, err := c.Append(t.Context(), key, "end")
					if err == nil {
						marks, _, err = c.Get(t.Context(), key)
					}
					return err == nil
				}, time.Minute, time.Millisecond)
				for i, err := range errs {
					count := strings.Count(","+marks, fmt.Sprintf(",%d,", i))
					var e *api.Error
					switch {
					case err == nil:
						require.Equal(t, 1, count, "append %d was acknowledged", i)
					case errors.As(err, &e) && e.Definite():
						require.Zero(t, count, "append %d: %v", i, err)
					default:
						require.LessOrEqual(t, count, 1, "append %d: %v", i, err)
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestAppend_AppliedExactlyOnceDuringFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { requireExactlyOnce(t, 2, 15) })
}

func TestSoak_AppendAppliedExactlyOnceDuringFaults(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes a minute; make soak sets RAFT_SOAK=1")
	}
	synctest.Test(t, func(t *testing.T) { requireExactlyOnce(t, 3, 5_000) })
}
