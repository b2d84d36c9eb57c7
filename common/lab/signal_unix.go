//go:build unix

package lab

import (
	"os"
	"os/signal"
	"syscall"
)

// notify passes on the signals that end a lab.
func notify(signals chan<- os.Signal) {
	signal.Ignore(syscall.SIGPIPE) // writing to a closed pipe or connection is an error there, and must not end the lab
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}
