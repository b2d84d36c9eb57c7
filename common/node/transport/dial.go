package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftworkbook/common/node/members"
	"raftworkbook/common/node/neterr"
)

// The backoff between attempts to dial a peer doubles from minPause up to maxPause. Jitter shortens each pause by up to
// half, so that nodes don't dial in lockstep.
const (
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

// RedialTime is long enough for every running node to redial a disconnected member.
const RedialTime = maxPause + 200*time.Millisecond

// maxReasons limits the number of distinct errors logged per outage.
const maxReasons = 4

// An outage is a period without a stable connection to a peer.
type outage struct {
	began  time.Time
	pause  time.Duration // backoff before the next attempt
	logged []string      // the reasons that have been logged already
}

func newOutage() *outage { return &outage{began: time.Now(), pause: minPause} }

// dialLoop maintains a connection to a peer until ctx is done.
func (t *Transport) dialLoop(ctx context.Context, id, addr string) {
	o := newOutage()
	for ctx.Err() == nil {
		dialed := time.Now()
		err := t.connect(ctx, id, addr)
		if err != nil {
			t.logOutage(o, id, addr, err)
		} else if time.Since(dialed) > maxPause { // only a stable connection resets the backoff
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

// jitter returns a random duration between pause/2 and pause.
func (t *Transport) jitter(pause time.Duration) time.Duration {
	half := pause / 2
	return half + time.Duration(t.config.Random(int(half)))
}

// logOutage logs each distinct cause of an outage once. Errors that need an operator's attention are logged
// immediately, and others only after the outage has lasted for silenceTimeout.
func (t *Transport) logOutage(o *outage, id, addr string, err error) {
	if r, rejected := errors.AsType[*Rejection](err); rejected && !r.Temporary {
		previous := t.lastRejection.Swap(r.Reason)
		if r.Reason == previous {
			return // one line is enough for a mistake that affects several peers
		}
	} else if time.Since(o.began) <= silenceTimeout {
		return // the peer may just be restarting
	}

	reason := neterr.Fingerprint(err)
	if len(o.logged) < maxReasons && !slices.Contains(o.logged, reason) {
		t.config.Logf("can't connect to %s at %s: %v", members.Name(id), addr, err)
		o.logged = append(o.logged, reason)
	}
}

// connect dials a peer and exchanges lines with it until the connection ends. It returns an error only if the dial or
// the handshake fails.
func (t *Transport) connect(ctx context.Context, id, addr string) error {
	dialing, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := t.config.Dial(dialing, addr)
	if neterr.IsRefused(err) {
		return fmt.Errorf("%w; check that the node is running and that this is its peer address", err)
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
