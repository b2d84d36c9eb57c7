// Package contend lets a test decide when goroutines get a lock. So a missing lock, or one that's released too early,
// fails every time, and without the race detector, which needs a C compiler.
//
// It doesn't work in virtual time, because testing/synctest can't wait for a goroutine that waits for a sync.Mutex.
package contend

import (
	"runtime"
	"sync"
	"time"
)

// Start runs f in a goroutine, until f returns or has to wait. The result gets a value once f has returned.
func Start(f func()) <-chan struct{} {
	procs := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(procs)

	returned := make(chan struct{}, 1)
	go func() {
		f()
		returned <- struct{}{}
	}()
	yield()
	return returned
}

// InOrder runs two functions that take mu. The first gets it first, and the second as soon as the first releases it.
// Go may still preempt a goroutine, so a test must accept whatever is right in the other order.
func InOrder(mu *sync.Mutex, first, second func()) {
	mu.Lock()
	handOver(mu, Start(first), Start(second))
}

// ChangesWithoutLock reports whether f changes a state before it takes mu, or just after it has released it.
func ChangesWithoutLock(mu *sync.Mutex, state func() string, f func()) bool {
	mu.Lock()
	initial := state()
	returned := Start(f)
	early := state() != initial

	late := false
	handOver(mu, returned, Start(func() {
		mu.Lock()
		defer mu.Unlock()

		released := state()
		yield()
		late = state() != released
	}))
	return early || late
}

// handOver releases mu to the two goroutines that wait for it, and waits until they have returned.
//
// A goroutine that releases a sync.Mutex usually goes on, and may take it again at once. But if a waiter wakes in vain
// after more than a millisecond, each Unlock passes the mutex and the processor to the next waiter. Go's source calls
// that starvation mode.
func handOver(mu *sync.Mutex, first, second <-chan struct{}) {
	procs := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(procs)

	time.Sleep(2 * time.Millisecond)
	mu.Unlock()
	mu.Lock()
	yield()

	mu.Unlock()
	<-first
	<-second
}

// yield lets the other goroutines run as far as they can, if there's only one processor.
func yield() {
	for range 10 {
		runtime.Gosched()
	}
}
