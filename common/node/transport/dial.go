package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"raftworkbook/common/node/members"
	"raftworkbook/common/node/neterr"
)

// The pause before the next attempt to dial a peer doubles from minPause to maxPause. Up to half of it is subtracted at
// random, so that nodes don't dial in step.
const (
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

// RedialTime is long enough for a running cluster to dial a member again that it isn't connected to.
const RedialTime = maxPause + 200*time.Millisecond

// maxReasons is how many lines one outage may add to the log.
const maxReasons = 4

// An outage is a time without a lasting connection to a peer.
type outage struct {
	began  time.Time
	pause  time.Duration // before the next attempt
	logged []string      // the reasons that have been logged already
}

func newOutage() *outage { return &outage{began: time.Now(), pause: minPause} }

// dialLoop keeps up a connection to a peer until ctx ends.
func (t *Transport) dialLoop(ctx context.Context, id, addr string) {
	o := newOutage()
	for ctx.Err() == nil {
		dialed := time.Now()
		err := t.connect(ctx, id, addr)
		if err != nil {
			t.logOutage(o, id, addr, err)
		} else if time.Since(dialed) > maxPause { // only a connection that has lasted resets the backoff
			o = newOutage()
			t.lastRejection.Store("")
		}

		select {
		case <-time.After(t.jitter(o.pause)):
		case <-ctx.Done():
		}
		o.pause = min(2*o.pause, maxPause)
	}
}

// jitter returns a random time from half a pause up to the whole.
func (t *Transport) jitter(pause time.Duration) time.Duration {
	half := pause / 2
	return half + time.Duration(t.config.Random(int(half)))
}

// logOutage logs each reason for an outage once: at once if it needs an operator, and otherwise after a while.
func (t *Transport) logOutage(o *outage, id, addr string, err error) {
	if r, rejected := errors.AsType[*Rejection](err); rejected && !r.Temporary {
		previous := t.lastRejection.Swap(r.Reason)
		if r.Reason == previous {
			return // one line is enough for a mistake that affects several peers
		}
	} else if time.Since(o.began) <= silenceTimeout {
		return // the peer may just be restarting
	}

	reason := err.Error()
	if netErr, ok := errors.AsType[*net.OpError](err); ok {
		reason = netErr.Err.Error() // without this end's port, which changes
	}
	if len(o.logged) < maxReasons && !slices.Contains(o.logged, reason) {
		t.config.Logf("can't connect to %s at %s: %v", members.Name(id), addr, err)
		o.logged = append(o.logged, reason)
	}
}

// connect dials a peer and exchanges lines with it until the connection ends. It returns an error if it never got that
// far.
func (t *Transport) connect(ctx context.Context, id, addr string) error {
	dialing, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := t.config.Dial(dialing, addr)
	if neterr.IsRefused(err) {
		return fmt.Errorf("%w; check that it runs and has this address for nodes", err)
	}
	if err != nil {
		return err
	}

	l := newLink(conn)
	defer t.remove(l)
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()

	if err := t.sendHandshake(l, id); err != nil {
		return err
	}
	t.mu.Lock()
	l.id = id
	t.links = slices.Insert(t.links, 0, l)
	t.mu.Unlock()

	t.readLoop(l)
	return nil
}
