package conformance

import (
	"context"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"raftworkbook/common/check/linear"
)

// keys is the number of keys that the clients use during faults. With fewer keys, the linearizability check is slow.
const keys = 40

// linearizableDuringFaults runs three kinds of clients while injecting faults. The workload's clients use no sessions,
// so their history exposes any write that was reported as failed but was applied. One reader per node performs stale
// reads, to catch nodes that underreport their staleness. Finally, clients with sessions must have each of their
// writes applied exactly once despite the faults.
func linearizableDuringFaults(c *client) {
	history := linear.NewHistory()
	faults, endFaults := context.WithCancel(c.t.Context())
	workload := linear.Workload{
		Clients:  4,
		Ops:      20,
		Keys:     keys,
		Timeout:  patience,
		CASReads: c.StaleGets,
		Until:    faults.Done(),

		Readers:        true,
		MaxStalenessMS: new(uint64(anHour)),
	}

	var clients errgroup.Group
	clients.Go(func() error { return workload.Drive(c.t.Context(), history, c.Addrs...) })
	defer endFaults()

	c.promise = "a write in a session is applied once, even if it's retried after a fault"
	const maxRounds = 5 // the first round almost always interrupts a request
	for round := range maxRounds {
		c.appendDuringFaults(fmt.Sprint("faults", round))
		if history.Unknowns() > 0 {
			break
		}
	}
	endFaults()

	c.promise = "during faults, operations are linearizable, and no read is staler than it reports"
	require.NoError(c.t, clients.Wait())
	linear.Require(c.t, history)
	require.Positive(c.t, history.Unknowns(), "the faults didn't interrupt any request, so this run proves nothing")
}

// appendDuringFaults appends to key before, during and after each fault. If a fault takes the leader away, the appends
// during it show that the cluster has a leader again.
func (c *client) appendDuringFaults(key string) {
	ctx, app := newStage7Client(c.t, c.Addrs)
	total := 0
	appendSome := func() {
		c.request = "" // a failure here has nothing to do with the last request that c itself sent
		for range 10 {
			total++
			got, err := app.Append(ctx, key, "x")
			require.NoError(c.t, err)
			require.Equal(c.t, total, got, "each acknowledged append must be applied once")
		}
	}

	appendSome()
	for _, fault := range c.Faults {
		// On a real clock, a fault rarely strikes between applying a write and responding to it. We therefore act as if
		// this write's response had been lost, and send it again after the fault.
		total++
		write := c.complete(appendTo(key, "x"))
		response := length(total)
		c.expect(write, response)

		repair := fault(c.t)
		appendSome()
		repair()

		c.expect(write, response)
		appendSome()
	}

	value, _, err := app.Get(ctx, key)
	require.NoError(c.t, err)
	require.Equal(c.t, strings.Repeat("x", total), value)
}
