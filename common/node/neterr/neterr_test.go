package neterr

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrors_OfThisSystemAreKnown(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := listener.Addr().String()
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	accepted, err := listener.Accept()
	require.NoError(t, err)

	_, second := net.Listen("tcp", addr)
	require.True(t, IsInUse(second), second)

	accepted.Close()
	for err == nil { // the first writes succeed
		_, err = conn.Write([]byte("x"))
	}
	require.True(t, IsReset(err), err)
	require.False(t, IsRefused(err), err)

	listener.Close()
	_, err = net.Dial("tcp", addr)
	require.True(t, IsRefused(err), err)
	require.False(t, IsReset(err), err)
}
