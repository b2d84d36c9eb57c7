package inmem

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/machine"
	"raftworkbook/common/node/host"
)

// start starts a process whose program just waits to be killed. It returns the process's host, so that the test can act
// as the program.
func start(t *testing.T, name string, seed uint64, out io.Writer) (*Machine, machine.Process, *host.Host) {
	hosts := make(chan *host.Host)
	m := New(func(h *host.Host, _ []string) int {
		hosts <- h
		io.Copy(io.Discard, h.Stdin)
		return 0
	}, seed)

	p, err := m.Start(machine.Command{Name: name, HoldStdin: true, Stdout: out, Stderr: out})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return m, p, <-hosts
}

// connect returns both ends of a connection to a process.
func connect(t *testing.T, m *Machine, h *host.Host) (outside, inside net.Conn) {
	l, err := h.Listen("tcp", "node")
	require.NoError(t, err)
	outside, err = m.Dial(t.Context(), "tcp", "node")
	require.NoError(t, err)
	inside, err = l.Accept()
	require.NoError(t, err)
	return outside, inside
}

func TestPause_HoldsBackTicksAndMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p, h := start(t, "n1", 0, io.Discard)
		outside, inside := connect(t, m, h)
		ticks := h.Tick(time.Second)
		require.NoError(t, p.Pause())

		acted := make(chan string, 3)
		fmt.Fprintln(outside, "request")
		go func() {
			<-ticks
			acted <- "tick"
		}()
		go func() {
			bufio.NewReader(inside).ReadString('\n')
			acted <- "read"
		}()
		go func() {
			fmt.Fprintln(inside, "response")
			acted <- "write"
		}()
		time.Sleep(time.Hour)
		require.Empty(t, acted)

		require.NoError(t, p.Resume())
		require.ElementsMatch(t, []string{"tick", "read", "write"}, []string{<-acted, <-acted, <-acted})
	})
}

// A node that kept accepting its peers' dials would eventually close one of them while holding a mutex. Close waits for
// Resume, and a goroutine that waits for the mutex stops virtual time, so the lab would hang.
func TestPause_HoldsBackNewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p, h := start(t, "n1", 0, io.Discard)
		l, err := h.Listen("tcp", "node")
		require.NoError(t, err)
		accepted := make(chan error, 1)
		go func() {
			_, err := l.Accept()
			accepted <- err
		}()
		synctest.Wait() // a node is usually waiting in Accept when it's paused
		require.NoError(t, p.Pause())

		_, err = m.Dial(t.Context(), "tcp", "node")
		require.NoError(t, err, "as with TCP, the connection waits in the backlog")
		time.Sleep(time.Hour)
		require.Empty(t, accepted)

		require.NoError(t, p.Resume())
		require.NoError(t, <-accepted)
	})
}

func TestKill_LeavesProgramNoWayToAct(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		m, p, h := start(t, "n1", 0, &out)
		outside, _ := connect(t, m, h)
		_, err := h.Files.Lock("/")
		require.NoError(t, err)
		file, err := h.Files.Create("log")
		require.NoError(t, err)

		require.NoError(t, p.Pause())
		p.Kill()
		require.Equal(t, -1, p.Wait().Code)

		_, err = outside.Read(make([]byte, 1))
		require.Equal(t, io.EOF, err)
		_, err = m.Dial(t.Context(), "tcp", "node")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		_, err = m.disk.Lock("/")
		require.NoError(t, err)

		_, err = file.WriteAt([]byte("late"), 0)
		require.ErrorIs(t, err, fs.ErrClosed)
		require.ErrorIs(t, h.Files.Remove("log"), fs.ErrClosed)
		_, err = h.Listen("tcp", "node")
		require.Error(t, err)
		fmt.Fprintln(h.Stderr, "late")
		require.Empty(t, out.String())
	})
}

func TestRandom_DependsOnlyOnNameAndSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		draw := func(name string, seed uint64, others int) int {
			_, _, h := start(t, name, seed, io.Discard)
			for range others {
				h.Random(10)
			}
			return h.Random(1 << 30)
		}

		require.Equal(t, draw("n1", 0, 0), draw("n1", 0, 3))
		require.NotEqual(t, draw("n1", 0, 0), draw("n2", 0, 0))
		require.NotEqual(t, draw("n1", 0, 0), draw("n1", 1, 0))
	})
}
