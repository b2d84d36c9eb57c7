//go:build unix

package host

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Idle connections never time out, so a node relies on TCP keepalive to notice that a client's machine has vanished.
func TestListen_TurnsOnKeepalive(t *testing.T) {
	l, err := OS().Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()

	accepted, err := l.Accept()
	require.NoError(t, err)
	defer accepted.Close()

	socket, err := accepted.(syscall.Conn).SyscallConn()
	require.NoError(t, err)
	var keepalive int
	require.NoError(t, socket.Control(func(fd uintptr) {
		keepalive, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
	}))
	require.NoError(t, err)
	require.NotZero(t, keepalive)
}
