package bench

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// cpuTime returns the CPU time that this process and its running children have used so far, to 10 ms.
func cpuTime() (time.Duration, error) {
	names, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return 0, err
	}

	var total time.Duration
	for _, name := range names {
		stat, err := os.ReadFile(name)
		if err != nil {
			continue // the process has ended since
		}

		// The line is "PID (COMMAND) STATE PARENT ...", and the command may contain anything.
		commandEnd := bytes.LastIndexByte(stat, ')')
		fields := strings.Fields(string(stat[commandEnd+1:]))
		var pid, parent int
		var user, system time.Duration // in hundredths of a second
		if _, err := fmt.Sscan(string(stat), &pid); err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
		if _, err := fmt.Sscan(fields[1]+" "+fields[11]+" "+fields[12], &parent, &user, &system); err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}

		if pid == os.Getpid() || parent == os.Getpid() {
			total += (user + system) * time.Second / 100
		}
	}
	return total, nil
}
