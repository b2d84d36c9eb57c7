//go:build !unix

package lab

import (
	"os"
	"os/signal"
)

func notify(signals chan<- os.Signal) { signal.Notify(signals, os.Interrupt) }
