package host

import (
	"sync"
	"time"
)

// A Clock measures the age of data. Unlike Go's monotonic clock, it keeps counting while the machine is suspended. The
// time between two readings may be too long, as when somebody sets the wall clock forward, but it's never shorter than
// what any of the machine's clocks shows. The zero value is ready to use, and it's safe for concurrent use.
type Clock struct {
	mu      sync.Mutex
	last    reading
	skipped time.Duration // the total time that the monotonic clock has missed
}

// A reading holds the machine's clocks at one moment. Each counts from its own origin.
type reading struct {
	monotonic time.Duration
	wall      time.Duration // runs during a suspend or catches up after it, but can also be set
	boot      time.Duration // runs during a suspend; always 0 on a system that has no such clock
}

// noise is how far the clocks may seem to drift apart only because they can't be read at the same instant.
const noise = time.Millisecond

var origin = time.Now()

// Now returns the current time. Compare it only with this clock's other results.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	if hasMonotonic := now != now.Round(0); hasMonotonic { // a test's virtual time has nothing to do with the machine
		c.observe(reading{monotonic: now.Sub(origin), wall: time.Duration(now.UnixNano()), boot: sinceBoot()})
	}
	return now.Add(c.skipped)
}

// observe adds whatever another clock has gained on the monotonic one since the last reading. The caller holds mu.
func (c *Clock) observe(r reading) {
	missed := max(r.wall-c.last.wall, r.boot-c.last.boot) - (r.monotonic - c.last.monotonic)
	if c.last != (reading{}) && missed > noise {
		c.skipped += missed
	}
	c.last = r
}

// Skip moves the clock forward, as a suspend does. Tests use it to simulate one.
func (c *Clock) Skip(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped += d
}
