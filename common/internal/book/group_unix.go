//go:build unix

package book

import (
	"os/exec"
	"syscall"
)

// ownGroup makes a command begin a process group, as a terminal does.
func ownGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// signalGroup sends a signal to such a command, and to all that it has started.
func signalGroup(cmd *exec.Cmd, signal syscall.Signal) { syscall.Kill(-cmd.Process.Pid, signal) }
