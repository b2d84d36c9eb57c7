package proxy

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadRequest_LimitsHeader(t *testing.T) {
	const start, end = "CONNECT a:1 HTTP/1.1\r\nFrom: ", "\n\n"
	for size, want := range map[int]bool{maxHead: true, maxHead + 1: false} {
		near, far := net.Pipe()
		go io.WriteString(far, start+strings.Repeat("n", size-len(start+end))+end)

		_, _, err := ReadRequest(near)
		near.Close()

		require.Equal(t, want, err == nil, "%d bytes: %v", size, err)
	}
}
