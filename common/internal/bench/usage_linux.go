package bench

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime returns the CPU time that a running process has used so far.
func cpuTime(pid int) (time.Duration, error) {
	var cpu unix.Timespec
	// Compute the clock ID the way clock_getcpuclockid(3) does. The times in /proc have a resolution of only 10 ms.
	clock := int32(^pid<<3 | 2)
	err := unix.ClockGettime(clock, &cpu)
	return time.Duration(cpu.Nano()), err
}

// peakMemory returns the largest amount of memory that a running process has had so far, in bytes.
func peakMemory(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}

	var kib int64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kib)
	return kib << 10, err
}
