package host

// A Mutex is like a sync.Mutex, for a lock that's held while a disk or a network is busy. The virtual time of tests and
// labs (testing/synctest) goes on while goroutines wait for a channel, but not while they wait for a sync.Mutex.
// Goroutines get the lock in the order in which they asked for it.
type Mutex chan struct{}

// NewMutex returns a Mutex that isn't locked.
func NewMutex() Mutex { return make(Mutex, 1) }

// Lock waits until m is free, and takes it.
func (m Mutex) Lock() { m <- struct{}{} }

// Unlock frees m.
func (m Mutex) Unlock() { <-m }
