//go:build !linux

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// usageOf returns what a running process has used so far. ps knows the CPU time only to 10 ms, and the memory only as
// it is now.
func usageOf(pid int) (usage, error) {
	ps := exec.Command("ps", "-o", "time=", "-o", "rss=", "-p", strconv.Itoa(pid))
	ps.Env = append(os.Environ(), "LC_ALL=C") // a point in 0:01.25, not a comma
	out, err := ps.Output()
	if err != nil {
		return usage{}, fmt.Errorf("ps: %w", err)
	}

	var minutes, seconds float64
	var kibibytes int64
	if _, err := fmt.Sscanf(string(out), "%f:%f %d", &minutes, &seconds, &kibibytes); err != nil {
		return usage{}, fmt.Errorf("ps: %q: %w", out, err)
	}

	cpu := time.Duration((minutes*60 + seconds) * float64(time.Second))
	return usage{cpu: cpu, memory: kibibytes << 10}, nil
}
