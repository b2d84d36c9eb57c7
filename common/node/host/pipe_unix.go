//go:build unix

package host

import (
	"os/signal"
	"syscall"
)

// surviveBrokenPipe keeps the process alive when it writes to a pipe whose reader has exited.
func surviveBrokenPipe() { signal.Ignore(syscall.SIGPIPE) }
