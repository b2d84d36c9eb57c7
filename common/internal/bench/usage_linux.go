package bench

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// usageOf returns what a running process has used so far.
func usageOf(pid int) (usage, error) {
	var cpu unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) returns it; /proc counts only hundredths of a second
	if err := unix.ClockGettime(clock, &cpu); err != nil {
		return usage{}, fmt.Errorf("the CPU time of process %d: %w", pid, err)
	}

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return usage{}, err
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")

	var kibibytes int64
	if _, err := fmt.Sscan(peak, &kibibytes); err != nil {
		return usage{}, fmt.Errorf("the memory of process %d: %w", pid, err)
	}
	return usage{cpu: time.Duration(cpu.Nano()), memory: kibibytes << 10}, nil
}
