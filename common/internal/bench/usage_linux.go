package bench

import (
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime returns what a running process has used so far.
func cpuTime(pid int) (time.Duration, error) {
	var cpu unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) returns it; /proc counts only hundredths of a second
	err := unix.ClockGettime(clock, &cpu)
	return time.Duration(cpu.Nano()), err
}
