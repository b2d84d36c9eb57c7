package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot returns the time since the machine started, including the time for which it was suspended.
func sinceBoot() time.Duration {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // on failure, t stays 0, and only the other clocks count
	return time.Duration(t.Nano())
}
