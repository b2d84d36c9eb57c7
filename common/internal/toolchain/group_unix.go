//go:build unix

package toolchain

import (
	"os/exec"
	"syscall"
)

// Detach makes cmd start in its own process group and without a terminal, so that Ctrl-C doesn't reach it.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// SignalGroup sends a signal to every process in the group of a command that was started with [Detach].
func SignalGroup(cmd *exec.Cmd, signal syscall.Signal) { syscall.Kill(-cmd.Process.Pid, signal) }
