package limits

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// MaxCursors is the number of values that a Cursors holds at most.
	MaxCursors = 8
	// CursorLifetime is how long it keeps a value that no client uses.
	CursorLifetime = 30 * time.Second
	// cursorGrace is how long it keeps such a value if another client needs the place.
	cursorGrace = 5 * time.Second
)

// Cursors holds values, such as frozen copies of a store, that clients read in several requests. A client may vanish at
// any time, so both their number and their lifetime are limited. The zero value is ready for concurrent use.
type Cursors[T any] struct {
	mu   sync.Mutex
	open map[uint64]*cursor[T]
}

type cursor[T any] struct {
	value  T
	used   time.Time
	expiry *time.Timer
}

// Open keeps value and returns its ID, or false if there is no room. IDs are random, so that one from another node, or
// from before a restart, doesn't name a different value here.
func (c *Cursors[T]) Open(value T) (id uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.open) == MaxCursors && !c.evict() {
		return 0, false
	}

	if c.open == nil {
		c.open = map[uint64]*cursor[T]{}
	}
	id = 1 + rand.Uint64N(1<<53) // exact even for a client that reads numbers as floating point
	expiry := time.AfterFunc(CursorLifetime, func() { c.Close(id) })
	c.open[id] = &cursor[T]{value: value, used: time.Now(), expiry: expiry}
	return id, true
}

// evict closes the cursor that has been idle longest, unless even that one is in use. The caller holds mu.
func (c *Cursors[T]) evict() bool {
	var idlest uint64
	for id, open := range c.open {
		if idlest == 0 || open.used.Before(c.open[idlest].used) {
			idlest = id
		}
	}
	if time.Since(c.open[idlest].used) < cursorGrace {
		return false
	}

	c.close(idlest)
	return true
}

// Use returns the value with this ID and extends its life. It returns false if there is no such value.
func (c *Cursors[T]) Use(id uint64) (value T, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	open, ok := c.open[id]
	if !ok {
		return value, false
	}
	open.used = time.Now()
	open.expiry.Reset(CursorLifetime)
	return open.value, true
}

// Close drops the value with this ID, if there is one.
func (c *Cursors[T]) Close(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.close(id)
}

func (c *Cursors[T]) close(id uint64) {
	if open, ok := c.open[id]; ok {
		open.expiry.Stop()
		delete(c.open, id)
	}
}
