//go:build !linux

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// cpuTime returns the CPU time that a running process has used so far. It uses ps, which has a resolution of only 10
// ms.
func cpuTime(pid int) (time.Duration, error) {
	ps := exec.Command("ps", "-o", "time=", "-p", strconv.Itoa(pid))
	ps.Env = append(os.Environ(), "LC_ALL=C") // force a decimal point, as in 0:01.25
	out, err := ps.Output()
	if err != nil {
		return 0, fmt.Errorf("ps: %w", err)
	}

	var minutes, seconds float64
	if _, err := fmt.Sscanf(string(out), "%f:%f", &minutes, &seconds); err != nil {
		return 0, fmt.Errorf("ps: %q: %w", out, err)
	}
	return time.Duration((minutes*60 + seconds) * float64(time.Second)), nil
}

// peakMemory returns 0, because ps doesn't report a process's peak.
func peakMemory(int) (int64, error) { return 0, nil }
