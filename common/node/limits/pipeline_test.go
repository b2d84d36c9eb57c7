package limits

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// after returns a request handler that sleeps for d and then returns response.
func after(d time.Duration, response int) func() int {
	return func() int {
		time.Sleep(d)
		return response
	}
}

// newPipeline returns a pipeline that is drained when the test ends.
func newPipeline(c *testClient) *Pipeline[int] {
	p := NewPipeline[int](c.server)
	c.t.Cleanup(p.Wait)
	return p
}

func TestPipeline_SendsResponsesWhenTheyAreReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNode(t).connect()
		p := newPipeline(c)
		begin := time.Now()
		p.Go(0, after(2*time.Second, 2))
		p.Go(0, after(time.Second, 1))
		require.NoError(t, p.Send(0))

		for i := range 3 {
			c.expect(strconv.Itoa(i))
			require.Equal(t, time.Duration(i)*time.Second, time.Since(begin))
		}
	})
}

func TestPipeline_WaitsForSlotsOfClient(t *testing.T) {
	for size, atOnce := range map[int]int{
		0:              ClientSlots,
		SlotBytes - 1:  ClientSlots,
		SlotBytes:      ClientSlots / 2,
		15 * SlotBytes: ClientSlots / 16,
		1 << 20:        1,
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPipeline[int](newNode(t).connect().server)
			begin := time.Now()
			for i := range 2 * atOnce {
				require.True(t, p.Go(size, after(time.Second, 0)))
				require.Equal(t, time.Duration(i/atOnce)*time.Second, time.Since(begin))
			}

			p.Wait()
			require.Equal(t, 2*time.Second, time.Since(begin))
		})
	}
}

func TestPipeline_FullNodeTakesSomeRequestsOfEachClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		const clients = 2 * NodeSlots / ClientSlots
		for range 2 { // the second pass checks that all slots were released
			started := 0
			for range clients {
				p := newPipeline(n.connect())
				for range ClientSlots {
					if p.Go(0, after(time.Second, 0)) {
						started++
					}
				}
			}
			require.Equal(t, NodeSlots+clients*ownRequests, started)

			c := n.connect()
			p := newPipeline(c)
			for range 100 {
				require.True(t, p.Go(1<<20, after(0, 7)))
				c.expect("7")
			}
			time.Sleep(2 * time.Second)
		}
	})
}

func TestPipeline_IdleClientReleasesWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c := n.connect()
		p := newPipeline(c)

		for range 2 { // the second pass checks that the connection still works, and that new workers expire too
			p.Go(0, after(workerLifetime+time.Second, 2))
			p.Go(0, after(0, 1))
			c.expect("1")
			synctest.Wait()
			require.False(t, n.workers.TryAcquire(NodeSlots), "a worker is kept for reuse at first")

			c.expect("2") // a job that outlasts workerLifetime still gets its response
			synctest.Wait()
			require.True(t, n.workers.TryAcquire(NodeSlots), "all workers have exited")
			n.workers.Release(NodeSlots)
		}
	})
}

// counted is a large response that counts how many times it is encoded.
type counted struct{ encoded *atomic.Int32 }

func (c counted) MarshalText() ([]byte, error) {
	c.encoded.Add(1)
	return []byte(strings.Repeat("x", 1<<20)), nil
}

func TestPipeline_EncodesOneResponseAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPipeline[counted](newNode(t).connect().server) // the client never reads
		var encoded atomic.Int32
		for range ClientSlots {
			p.Go(0, func() counted { return counted{&encoded} })
		}

		synctest.Wait()
		require.EqualValues(t, 1, encoded.Load())
		p.Wait()
		require.Error(t, p.Send(counted{&encoded}))
	})
}
