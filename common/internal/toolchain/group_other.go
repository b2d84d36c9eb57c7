//go:build !unix

package toolchain

import (
	"os/exec"
	"syscall"
)

// Detach does nothing, because the tools need process groups only on Unix.
func Detach(*exec.Cmd) {}

// SignalGroup kills cmd's own process.
func SignalGroup(cmd *exec.Cmd, _ syscall.Signal) { cmd.Process.Kill() }
