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

// firstPagePort is the page's port, unless it's taken. The ones after it, up to the nodes' ports, are for more labs.
const firstPagePort = 6900

const (
	// lookPause lies between two looks at the cluster, and glancePause while it's busy.
	lookPause   = 500 * time.Millisecond
	glancePause = time.Second

	// A cluster is busy if it takes more than maxSteps steps at once, or between eight looks. It's quiet again when
	// commit indexes rise by less than quietEntries between two looks.
	maxSteps     = 250
	quietEntries = 24
)

// URL is the address of the page that shows the cluster; empty without one.
func (l *Lab) URL() string {
	if l.opt.page == nil {
		return ""
	}
	return l.opt.page.URL
}

// openPage takes the page's port. That comes before a lab starts, so that its nodes avoid the port that the user chose.
func openPage(port int) (*player.Server, error) {
	listener, err := player.Listen(port, firstPagePort)
	if err != nil {
		return nil, err
	}
	return player.NewServer(listener, player.NewKey(listener.Addr().(*net.TCPAddr).Port)), nil
}

// showOnPage puts this lab in the place of the one that the page has shown so far.
func (l *Lab) showOnPage() {
	l.opt.page.Show(player.Live{Recording: l.recorder.Recording, Run: l.runFromPage})
	l.tasks.Go(l.followSilent)
}

func (l *Lab) runFromPage(ctx context.Context, line string) string {
	answer, err := l.Run(ctx, line)
	if request, ok := errors.AsType[resetRequest](err); ok && l.opt.console != nil {
		answer, err = l.opt.console.serve(l.opt.console.ctx, request, io.Discard) // the page may be closed meanwhile
	}
	if err != nil {
		return err.Error()
	}
	return answer
}

// followSilent keeps recording the nodes that write no trace.
func (l *Lab) followSilent() {
	for {
		if err := sleep(l.ctx, lookPause); err != nil {
			return
		}
		l.recordSilent()
	}
}

// followLoad turns the traces off while the cluster is busy, because they would slow it down.
func (l *Lab) followLoad() {
	steps := 0 // lately; older ones count less
	for {
		if err := sleep(l.ctx, lookPause); err != nil {
			return
		}

		steps = steps*7/8 + int(l.recorder.steps.Swap(0))
		if steps > maxSteps {
			l.glanceWhileBusy()
			steps = 0
			l.recorder.steps.Store(0)
		}
		each(l.running(), l.resumeTrace) // at every look, because a node may have been paused
	}
}

// glanceWhileBusy records only a glance at each node from time to time, until the cluster is quiet.
func (l *Lab) glanceWhileBusy() {
	l.recorder.messages.Off.Store(true)
	defer l.recorder.messages.Off.Store(false)

	committed := l.glanceAtAll()
	for {
		if err := sleep(l.ctx, glancePause); err != nil {
			return
		}

		before := committed
		committed = l.glanceAtAll()
		risen := committed - before // negative if a node doesn't respond
		if 0 <= risen && risen < quietEntries {
			return
		}
	}
}

// glanceAtAll returns the sum of the nodes' commit indexes.
func (l *Lab) glanceAtAll() (sum int) {
	for _, commit := range collect(l.running(), l.glance) {
		sum += commit
	}
	return sum
}

// glance turns a node's trace on and off, unless the user wants it, and returns its commit index. That's enough for a
// picture, because a trace begins with the node's whole state.
func (l *Lab) glance(n *node) (commit int) {
	if !n.traced.Load() {
		l.visit(n, func(ctx context.Context, c *wire.Conn) error {
			c.Do(ctx, wire.Request{Op: "trace", Value: new("on")})
			_, err := c.Do(ctx, wire.Request{Op: "trace", Value: new("off")})
			return err
		})
		n.muted.Store(true)
		l.recorder.decisions.Miss()
		l.recorder.Add(recording.Event{Timer: &recording.Timer{Node: n.ID}})
	}
	return int(l.status(l.ctx, n).CommitIndex.Value)
}

// resumeTrace turns a node's trace on again, if a glance has turned it off.
func (l *Lab) resumeTrace(n *node) error {
	if !n.muted.Load() {
		return nil
	}

	err := l.beginTrace(n)
	n.muted.Store(err != nil)
	return err
}
