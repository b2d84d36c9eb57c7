package lab

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/web/player"
)

// firstPagePort is the page's port, unless it's taken. The ones after it, up to the nodes' ports, are for more labs.
const firstPagePort = 6900

const (
	// loadPause lies between two looks at how busy the cluster is, and storePause between two looks at the stores of
	// stages without logs.
	loadPause  = 500 * time.Millisecond
	storePause = time.Second

	// A cluster is busy if it takes more than maxSteps steps at once, or between eight looks. It's quiet again when
	// commit indexes rise by less than quietEntries between two looks.
	maxSteps     = 250
	quietEntries = 12
)

// URL is the address of the page that shows the cluster; empty without one.
func (l *Lab) URL() string { return l.url }

// listenForPage listens on a port, or with 0 on the first free one from firstPagePort on.
func listenForPage(port int) (listener net.Listener, err error) {
	if port != 0 {
		listener, err = net.Listen("tcp", loopback(port))
		if err != nil {
			return nil, fmt.Errorf("the page can't have port %d; choose another port, or none to get a free one: %w",
				port, err)
		}
		return listener, nil
	}

	for port := firstPagePort; port < firstPort; port++ {
		listener, err = net.Listen("tcp", loopback(port))
		if err == nil {
			return listener, nil
		}
	}
	return nil, fmt.Errorf("the page finds no free port from %d on; choose one with -port: %w", firstPagePort, err)
}

// servePage shows the cluster on a page of its own, until the lab is closed.
func (l *Lab) servePage() error {
	listener, err := listenForPage(l.opt.Port)
	if err != nil {
		return err
	}

	key := rand.Text()
	l.url = fmt.Sprintf("http://%v/%s/", listener.Addr(), key)
	l.tasks.Go(func() {
		player.Serve(l.ctx, listener, key, player.Live{Recording: l.recorder.Recording, Run: l.runFromPage})
	})

	if l.opt.Stage < grammar.FirstDurable {
		l.tasks.Go(l.followStores)
	} else {
		l.tasks.Go(l.followLoad)
	}
	return nil
}

func (l *Lab) runFromPage(ctx context.Context, line string) string {
	answer, err := l.Run(ctx, line)
	if err != nil {
		return err.Error()
	}
	return answer
}

// followStores keeps recording the stores, in the stages that have no traces.
func (l *Lab) followStores() {
	for {
		if err := sleep(l.ctx, storePause); err != nil {
			return
		}
		each(l.running(), l.recordStore) // a node that doesn't respond stays as it was
	}
}

// followLoad turns the traces off while the cluster is busy, because they would slow it down. It records the nodes'
// status in their place.
func (l *Lab) followLoad() {
	var (
		busy      bool
		steps     int // lately; older ones count less
		committed int // at the last look
	)
	for {
		if err := sleep(l.ctx, loadPause); err != nil {
			return
		}

		steps = steps*7/8 + int(l.recorder.steps.Swap(0))
		if steps > maxSteps {
			busy = true
			steps = 0
			l.setTraces("off")
			continue // so that steps on their way arrive before the status, which is newer
		}
		if !busy {
			continue
		}

		before := committed
		committed = l.recordStatuses()
		risen := committed - before // negative if a node doesn't respond
		if 0 <= risen && risen < quietEntries {
			busy = false
			l.setTraces("on")
			l.recordStatuses() // what has changed in between
		}
	}
}

// setTraces turns the traces of all running nodes on or off, except that users keep theirs.
func (l *Lab) setTraces(value string) {
	each(l.running(), func(n *node) error {
		if n.traced.Load() {
			return nil
		}
		_, err := l.admin(l.ctx, n, wire.Request{Op: "trace", Value: &value})
		return err
	})
}
