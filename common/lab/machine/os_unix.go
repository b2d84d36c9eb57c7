//go:build unix

package machine

import (
	"fmt"
	"syscall"
)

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
