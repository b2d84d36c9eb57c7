package conformance

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/lab/wire"
)

// keys is the number of keys that the clients use during faults. With fewer keys, the linearizability check is slow.
const keys = 40

// linearizableDuringFaults runs three kinds of clients while injecting faults. The workload's clients use no sessions,
// so their history exposes any write that was reported as failed but was applied. One reader per node performs stale
// reads, to catch nodes that underreport their staleness. Finally, stage 7's client must have each of its writes
// applied exactly once despite the faults.
func linearizableDuringFaults(c *client) {
	c.promise = "during faults, operations are linearizable, and no read is staler than it reports"
	history := linear.NewHistory()
	faults, endFaults := context.WithCancel(c.t.Context())
	workload := linear.Workload{
		Clients:  4,
		Ops:      20,
		Keys:     keys,
		Timeout:  patience,
		CASReads: c.StaleGets,
		Until:    faults.Done(),
	}

	var clients errgroup.Group
	clients.Go(func() error { return workload.Drive(c.t.Context(), history, c.Addrs...) })
	var readers sync.WaitGroup
	for i, addr := range c.Addrs {
		readers.Go(func() { readStale(faults, history, 100+i, addr) })
	}
	defer endFaults()

	c.appendDuringFaults()
	endFaults()
	readers.Wait()
	require.NoError(c.t, clients.Wait())
	linear.Require(c.t, history)
}

// appendDuringFaults appends before, during and after each fault.
func (c *client) appendDuringFaults() {
	ctx, app := newStage7Client(c.t, c.Addrs)
	total := 0
	appendSome := func() {
		for range 10 {
			total++
			length, err := app.Append(ctx, "faults", "x")
			require.NoError(c.t, err)
			require.Equal(c.t, total, length, "each acknowledged append must be applied once")
		}
	}

	appendSome()
	for _, fault := range c.Faults {
		repair := fault(c.t)
		appendSome()
		repair()
		appendSome()
	}

	value, _, err := app.Get(ctx, "faults")
	require.NoError(c.t, err)
	require.Equal(c.t, strings.Repeat("x", total), value)
}

// readStale reads the workload's keys from one node until ctx is done, recording each response and its reported
// staleness.
func readStale(ctx context.Context, history *linear.History, client int, addr string) {
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(2 * pause)
		key := fmt.Sprint("k", i%keys)
		call := history.Begin(linear.Op{Client: client, Kind: linear.Get, Key: key})

		resp, err := Send(ctx, addr, within(anHour, get(key)))
		if err != nil || resp.StalenessMS == nil {
			call.Failed() // a read has no effect, so it's safe to record it as failed
			continue
		}
		call.ReturnStale(asRead(resp), time.Duration(*resp.StalenessMS)*time.Millisecond)
	}
}

func asRead(resp wire.Response) linear.Response {
	if resp.Value == nil {
		return linear.Response{}
	}
	return linear.Response{Found: true, Value: *resp.Value}
}
