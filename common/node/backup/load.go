package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

const (
	// writers is the number of keys that are written concurrently. A client's session has room for that many.
	writers = 128
	// maxInFlight bounds the total size of those keys and their values, in bytes. It keeps our memory small, and stays
	// far below the backlog at which a leader sheds load.
	maxInFlight = 1 << 20
)

// A Store is a client of the cluster that receives the keys.
type Store interface {
	Get(ctx context.Context, key string) (value string, found bool, err error)
	Put(ctx context.Context, key, value string) error
	CAS(ctx context.Context, key string, expect *string, value string) (swapped bool, current *string, err error)
}

// A Loader writes keys to a store. It never deletes a key, and changes a value only if Overwrite is set, so an
// interrupted load can be repeated without undoing anything that clients have written since. It can be used once.
type Loader struct {
	Store     Store
	Overwrite bool
	Timeout   time.Duration // for each key

	// Differs is told each key that keeps a different value, and Progress the number of keys so far. Notef reports a
	// problem that doesn't make the load fail. They're called one at a time.
	Differs  func(key string)
	Progress func(keys int)
	Notef    func(format string, args ...any)

	mu     sync.Mutex
	counts Counts

	changed    atomic.Bool
	savedValue atomic.Bool // whether the session may have saved a response that contains a value
	lastFound  atomic.Bool // whether the latest key existed already
}

// Counts holds the number of keys with each result.
type Counts struct {
	Written   int `json:"written"`
	Present   int `json:"present"`   // they had the same value already
	Different int `json:"different"` // they have another value, and were left alone
}

// Total returns the number of keys that have a result.
func (c Counts) Total() int { return c.Written + c.Present + c.Different }

// A Source passes keys to add, which is safe for concurrent use, and stops at the first error.
type Source func(ctx context.Context, add func(Pair) error) error

// Changed reports whether any write has taken effect, or may yet.
func (l *Loader) Changed() bool { return l.changed.Load() }

// Load writes the source's keys. Its error has a Definite method, which returns false if the store may have changed.
func (l *Loader) Load(ctx context.Context, source Source) (Counts, error) {
	group, groupCtx := errgroup.WithContext(ctx)
	room := semaphore.NewWeighted(maxInFlight)
	size := func(p Pair) int64 { return min(int64(len(p.Key)+len(p.Value)), maxInFlight) }
	pairs := make(chan Pair)

	group.Go(func() error {
		defer close(pairs)
		return source(groupCtx, func(p Pair) error {
			if err := room.Acquire(groupCtx, size(p)); err != nil {
				return err
			}
			select {
			case pairs <- p:
				return nil
			case <-groupCtx.Done():
				return groupCtx.Err()
			}
		})
	})
	for range writers {
		group.Go(func() error {
			for p := range pairs {
				if err := l.load(groupCtx, p); err != nil {
					return err
				}
				room.Release(size(p))
			}
			return nil
		})
	}
	err := group.Wait()

	if l.savedValue.Load() {
		l.forget(ctx)
	}
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		return l.counts, loadError{error: err, changed: l.changed.Load()}
	}
	return l.counts, nil
}

// forget calls ForgetResponses. It tries briefly even after an interrupt.
func (l *Loader) forget(ctx context.Context) {
	timeout := l.Timeout
	if ctx.Err() != nil {
		timeout = min(timeout, time.Second)
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	ForgetResponses(ctx, l.Store, l.Notef)
}

// load writes one key, and counts the result.
func (l *Loader) load(ctx context.Context, p Pair) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	existing, err := l.write(ctx, p)
	if err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case existing == nil:
		l.counts.Written++
	case *existing == p.Value:
		l.counts.Present++
	default:
		l.counts.Different++
		l.Differs(p.Key)
	}
	l.Progress(l.counts.Total())
	return nil
}

// write returns nil if it has written p, and otherwise the value that the key has kept.
func (l *Loader) write(ctx context.Context, p Pair) (existing *string, err error) {
	if l.Overwrite {
		err := l.Store.Put(ctx, p.Key, p.Value)
		if mayHaveRun(err) {
			l.changed.Store(true)
		}
		return nil, err
	}

	// Reading each key first would halve the speed of a first load. But when a load is repeated, existing keys come in
	// long runs, and a read keeps their values out of the log.
	if l.lastFound.Load() {
		value, found, err := l.Store.Get(ctx, p.Key)
		if err != nil {
			return nil, err
		}
		if found {
			return &value, nil
		}
	}

	swapped, existing, err := l.Store.CAS(ctx, p.Key, nil, p.Value)
	refused := err == nil && !swapped
	l.lastFound.Store(refused)
	if mayHaveRun(err) && !refused {
		l.changed.Store(true)
	}
	if mayHaveRun(err) && !swapped {
		l.savedValue.Store(true)
	}
	if refused && existing == nil {
		return nil, errors.New("the server refused to create a key, but didn't say what value it has")
	}
	return existing, err
}

// An outcome is an error from a request. It's definite if the request didn't take effect and never will.
type outcome interface {
	error
	Definite() bool
}

// mayHaveRun reports whether a request that ended with err has been executed, or may yet be.
func mayHaveRun(err error) bool {
	o, ok := errors.AsType[outcome](err)
	return !ok || !o.Definite()
}

// A loadError is definite only if the whole load has had no effect, whatever happened to the request that failed.
type loadError struct {
	error
	changed bool
}

func (e loadError) Definite() bool { return !e.changed }

// ForgetResponses makes the servers drop the responses that s's session has saved. A cas that didn't swap responds with
// the key's value, which would otherwise stay in their snapshots after the key is deleted. Only a later write can do
// that, so it sends one that can't change anything.
func ForgetResponses(ctx context.Context, s Store, notef func(format string, args ...any)) {
	unused := "forget-" + rand.Text()
	if _, _, err := s.CAS(ctx, unused, new(""), ""); err != nil {
		notef("the servers may keep a copy of a value until this command's session expires: %v", err)
	}
}
