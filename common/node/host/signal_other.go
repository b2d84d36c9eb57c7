//go:build !unix

package host

import (
	"os"
	"syscall"
)

func stopSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

func abortOnCrash() {} // on Windows, Go exits with code 2 at every traceback level
