package limits

import (
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
)

// A program that leaks connections must not lock the others out.
func TestListener_IdleClientsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		idlest := n.connect()
		for range MaxClients - 1 {
			time.Sleep(time.Millisecond)
			n.connect()
		}

		require.NotNil(t, n.connect().server)
		idlest.expectClosed()
		require.Len(t, n.conns, MaxClients)
	})
}

func TestListener_LeavesDescriptorsToNode(t *testing.T) {
	for descriptors, want := range map[int]int{60: 20, 256: 128} {
		synctest.Test(t, func(t *testing.T) {
			n := newNodeWith(t, descriptors)
			for range descriptors {
				require.NotNil(t, n.connect().server)
			}
			require.Len(t, n.conns, want)
		})
	}
}

func TestListener_WaitingClientIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		writer := n.connect()
		writer.send("first request\nsecond request\n")
		io.WriteString(writer.server, "first response\n")
		time.Sleep(time.Millisecond)
		first := n.connect()
		time.Sleep(time.Millisecond)
		second := n.connect()
		for range MaxClients - 3 {
			n.connect().send("{") // a partial line keeps the client from being idle
		}

		n.connect().send("{")
		time.Sleep(time.Millisecond)
		io.WriteString(writer.server, "second response\n")
		writer.expect("first response")
		writer.expect("second response")
		first.expectClosed()

		// The writer is idle now, but its idle time counts from its last response, so it is evicted last.
		for _, idlest := range []*testClient{second, writer} {
			n.connect().send("{")
			idlest.expectClosed()
		}
	})
}

func TestListener_RejectsTooManyClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		var last *testClient
		for range MaxClients {
			last = n.connect()
			last.send("{") // a partial line keeps the client from being idle
		}

		for range MaxClients / 16 {
			rejected := n.connect()
			rejected.expect(`{"id":0,"ok":false,"error":{"code":"unavailable",` +
				`"message":"the server already has 1024 clients; retry later"}}`)
			rejected.expectClosed()
		}
		n.connect().expectClosed() // too many rejections are in progress, so no error is sent

		last.server.Close()
		require.NotNil(t, n.connect().server, "a client that has left must free its place")
	})
}

func TestListener_AcceptsAgainAfterError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		begin := time.Now()
		const failures = 20
		for range failures {
			n.socket.FailAccept(syscall.EMFILE)
		}

		_, err := n.network.DialContext(t.Context(), "mem", "n1")
		require.NoError(t, err)
		select {
		case <-n.accepted:
		case <-time.After(failures * time.Second):
			require.FailNow(t, "the listener stopped accepting connections")
		}
		require.Greater(t, time.Since(begin), time.Second, "the listener must back off")
		time.Sleep(maxAcceptPause) // wait out one more backoff, in case the last error came after the connection
	})
}

func TestClose_DoesNotWaitForClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		silent := n.connect()
		slow := n.connect()
		written := make(chan error)
		go func() {
			_, err := slow.server.Write(make([]byte, 1<<20))
			written <- err
		}()
		synctest.Wait()

		begin := time.Now()
		require.NoError(t, n.Close())
		require.Error(t, <-written)
		silent.expectClosed()
		require.Zero(t, time.Since(begin))

		_, err := n.network.DialContext(t.Context(), "mem", "n1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.ErrorIs(t, n.Close(), net.ErrClosed)
	})
}

func TestClose_EndsConnectionAcceptedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.Close()

		client, server := memnet.Pipe(0)
		require.False(t, n.admit(newConn(n.Listener, server)))
		_, err := client.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	})
}
