//go:build unix

package host

import (
	"os"
	"runtime/debug"
	"syscall"
)

// stopSignals returns the signals that tell the program to stop. A container's first process can't die of a signal, so
// there the Go runtime would exit with code 2 on SIGHUP and SIGQUIT.
func stopSignals() []os.Signal {
	if os.Getpid() == 1 {
		return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM}
}

// abortOnCrash implements Host.AbortOnCrash. It turns off core dumps, which would contain values and private keys.
// Someone who has set GOTRACEBACK to Go's default, or to "crash" for a core dump, gets what they asked for.
func abortOnCrash() {
	if asked := os.Getenv("GOTRACEBACK"); asked == "single" || asked == "crash" {
		return
	}
	syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	debug.SetTraceback("crash")
}
