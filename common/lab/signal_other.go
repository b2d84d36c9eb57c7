//go:build !unix

package lab

import (
	"os"
	"os/signal"
	"syscall"
)

// notify passes on the signals that end a lab. On Windows, Go reports Ctrl-C and a console that closes as these.
func notify(signals chan<- os.Signal) { signal.Notify(signals, os.Interrupt, syscall.SIGTERM) }
