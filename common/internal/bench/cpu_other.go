//go:build !linux

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// cpuTime returns the CPU time that this process and its running children have used so far, to 10 ms.
func cpuTime() (time.Duration, error) {
	ps := exec.Command("ps", "-A", "-o", "pid=,ppid=,time=")
	ps.Env = append(os.Environ(), "LC_ALL=C") // a point in 0:01.25, not a comma
	out, err := ps.Output()
	if err != nil {
		return 0, fmt.Errorf("ps: %w", err)
	}

	var total time.Duration
	for line := range strings.Lines(string(out)) {
		var pid, parent, minutes int
		var seconds float64
		if _, err := fmt.Sscanf(line, "%d %d %d:%f", &pid, &parent, &minutes, &seconds); err != nil {
			return 0, fmt.Errorf("ps: %q: %w", line, err)
		}
		if pid == os.Getpid() || parent == os.Getpid() {
			total += time.Duration((float64(minutes)*60 + seconds) * float64(time.Second))
		}
	}
	return total, nil
}
