package toolchain

import "time"

// RepeatIfSuspended calls try, which runs tests and reports whether they passed. A test's timeout keeps running while
// the reader has suspended the tool with Ctrl-Z, so a failure after a suspension proves nothing, and try is called
// again.
func RepeatIfSuspended(try func() (passed bool)) {
	const maxTries = 3 // an overloaded machine can look like a suspension every time

	for range maxTries {
		done := make(chan struct{})
		suspended := make(chan bool, 1)
		go func(start time.Time) { suspended <- findsGap(start, done) }(time.Now())

		passed := try()
		close(done)
		if passed || !<-suspended {
			return
		}
	}
}

// findsGap reads the clock regularly until done is closed, and reports whether two readings were far apart. Unlike
// waiting for SIGCONT, this works on every system.
func findsGap(last time.Time, done <-chan struct{}) bool {
	const interval, gap = 100 * time.Millisecond, 2 * time.Second

	for {
		select {
		case <-done:
			return time.Since(last) > gap
		case <-time.After(interval):
		}

		now := time.Now()
		if now.Sub(last) > gap {
			return true
		}
		last = now
	}
}
