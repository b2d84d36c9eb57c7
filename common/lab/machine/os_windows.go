package machine

import (
	"fmt"
	"net"
)

// CheckPort listens for a moment. On Windows, no child process inherits the socket meanwhile.
func (OS) CheckPort(port int) error {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return err
	}
	return listener.Close()
}
