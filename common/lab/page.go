package lab

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"raftworkbook/common/lab/wire"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

// firstPagePort is the live view's default port. If it is in use, the lab tries the following ports, up to the range
// that the nodes use.
const firstPagePort = 6900

const (
	// monitorPause is the normal interval between checks on the cluster, and samplePause is the interval between
	// samples while the cluster is busy.
	monitorPause = 500 * time.Millisecond
	samplePause  = time.Second

	// After reading large stores, the lab rests this many times as long as that took, so it doesn't slow the nodes down.
	largeStoreRest = 10

	// A cluster counts as busy when it has taken more than maxSteps steps in roughly the last eight checks. It is quiet
	// again when the sum of its commit indexes grows by less than quietEntries between two samples.
	maxSteps     = 250
	quietEntries = 24
)

// URL returns the address of the live view, or "" if it is disabled.
func (l *Lab) URL() string {
	if l.opt.page == nil {
		return ""
	}
	return l.opt.page.URL
}

// openPage starts the live view's server. It is called before the lab starts, so that the nodes avoid a port that the
// user chose for the live view.
func openPage(port int) (*player.Server, error) {
	listener, err := player.Listen(port, firstPagePort)
	if err != nil {
		return nil, err
	}
	return player.NewServer(listener, player.NewKey(listener.Addr().(*net.TCPAddr).Port)), nil
}

// showOnPage switches the live view to this lab.
func (l *Lab) showOnPage() {
	l.opt.page.Show(player.Live{Recording: l.recorder.Recording, Run: l.runFromPage})
	l.tasks.Go(l.followSilent)
}

func (l *Lab) runFromPage(ctx context.Context, line string) string {
	answer, err := l.Run(ctx, line)
	if request, ok := errors.AsType[resetRequest](err); ok && l.opt.console != nil {
		// Use the console's context, because the browser tab may be closed while the reset is in progress.
		answer, err = l.opt.console.serve(l.opt.console.ctx, request, io.Discard)
	}
	if err != nil {
		return err.Error()
	}
	return answer
}

// followSilent periodically records the state of the nodes that don't write a trace.
func (l *Lab) followSilent() {
	pause := monitorPause
	for {
		if err := sleep(l.ctx, pause); err != nil {
			return
		}

		began := time.Now()
		l.recordSilent()
		pause = monitorPause
		if l.hasLargeStore() {
			pause += largeStoreRest * time.Since(began)
		}
	}
}

// followLoad turns the traces off while the cluster is busy, because they would slow it down.
func (l *Lab) followLoad() {
	steps := 0 // a count of recent steps that decays exponentially
	for {
		if err := sleep(l.ctx, monitorPause); err != nil {
			return
		}

		steps = steps*7/8 + int(l.recorder.steps.Swap(0))
		if steps > maxSteps {
			l.sampleWhileBusy()
			steps = 0
			l.recorder.steps.Store(0)
		}
		each(l.running(), l.resumeTrace) // try every time, because a node may have been paused earlier
	}
}

// sampleWhileBusy records periodic samples of each node's state instead of full traces, until the cluster is quiet
// again.
func (l *Lab) sampleWhileBusy() {
	l.recorder.messages.Off.Store(true)
	defer l.recorder.messages.Off.Store(false)

	committed := l.sampleAll()
	for {
		if err := sleep(l.ctx, samplePause); err != nil {
			return
		}

		before := committed
		committed = l.sampleAll()
		risen := committed - before // can be negative if a node doesn't respond
		if 0 <= risen && risen < quietEntries {
			return
		}
	}
}

// sampleAll samples every running node and returns the sum of their commit indexes.
func (l *Lab) sampleAll() (sum int) {
	for _, commit := range collect(l.running(), l.sample) {
		sum += commit
	}
	return sum
}

// sample records a node's current state and returns its commit index. A trace begins with that state, so it is enough
// to turn the trace on and then off. A trace that the user has asked for stays on.
func (l *Lab) sample(n *node) (commit int) {
	if !n.traced.Load() {
		l.beginTrace(n)
		l.admin(l.ctx, n, wire.Request{Op: "trace", Value: new("off")})
		n.muted.Store(true)
		l.recorder.decisions.Miss()
		l.recorder.Add(recording.Event{Timer: &recording.Timer{Node: n.ID}})
	}
	return int(l.status(l.ctx, n).CommitIndex.Value)
}

// resumeTrace turns a node's trace back on if sample turned it off.
func (l *Lab) resumeTrace(n *node) error {
	if !n.muted.Load() {
		return nil
	}

	err := l.beginTrace(n)
	n.muted.Store(err != nil)
	return err
}
