//go:build unix

package machine

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// pipeTimeout is how long the output of a dead process may take to be read, if another process holds its pipes open.
const pipeTimeout = time.Second

// CheckPort binds the port but doesn't listen: a child process that starts at this moment inherits open sockets until
// it executes its own program. A port that is only bound blocks no process (SO_REUSEADDR), but a listening one would
// block the node that needs it.
func (OS) CheckPort(port int) error {
	syscall.ForkLock.RLock()
	s, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(s)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return err
	}
	defer syscall.Close(s)

	if err := syscall.SetsockoptInt(s, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return err
	}
	if err := syscall.Bind(s, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return fmt.Errorf("port %d: %w", port, err)
	}
	return nil
}

func (OS) Start(c Command) (_ Process, err error) {
	if c.Program == "" {
		c.Program, err = os.Executable()
		if err != nil {
			return nil, err
		}
	}

	cmd := exec.Command(c.Program, c.Args...)
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	cmd.WaitDelay = pipeTimeout

	// A binary with the race detector stops at the first race, so that the lab notices it.
	own := []string{ChildEnv + "=1", "GORACE=halt_on_error=1 " + os.Getenv("GORACE")}
	cmd.Env = slices.Concat(os.Environ(), own, c.Env)

	if c.HoldStdin {
		if _, err := cmd.StdinPipe(); err != nil { // it stays open until Wait
			return nil, err
		}
	}
	return startGroup(cmd)
}
