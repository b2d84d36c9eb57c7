package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// Followers that are down, slow or stuck.

func TestFollower_MissesWritesWhileDown(t *testing.T) {
	rule.Is(t, "a restarted naive follower receives new writes, but never the writes that it missed")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for i := range 3 { // the leader must reconnect each time
			c.crash("n2")
			missed := fmt.Sprint(i)
			c.put("n1", "x", missed)

			c.start("n2")
			time.Sleep(reconnectTime)
			c.requireValue("x", "absent", "n2")

			c.put("n1", "y", missed)
			c.requireValue("y", missed, "n2")
			c.requireValue("x", "absent", "n2")
		}
	})
}

func TestFollower_ThatHangsDelaysNoWrites(t *testing.T) {
	rule.Is(t, "a follower that keeps its connection open but stops reading doesn't delay writes if the other nodes "+
		"form a majority")

	for _, size := range []int{32, 4096} { // the send queue limits both the number of lines and their total size
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.crash("n2")

			l, err := c.network.Listen("n2:7100")
			require.NoError(t, err)
			defer l.Close()
			time.AfterFunc(time.Minute, func() { l.Close() }) // ends the wait if a node never reconnects

			for range 2 { // accept the connections from n1 and n3, but never read from them
				conn, err := l.Accept()
				require.NoError(t, err)
				defer conn.Close()
				_, err = conn.Write([]byte("{}\n")) // the reply to the handshake
				require.NoError(t, err)
			}
			synctest.Wait()
			require.Equal(t, 2, c.node("n1").transport.Connected())

			padding := strings.Repeat(" ", size)
			line := []byte(padding + "\n")
			go func() { // send more than the connection and the queue can hold
				for range 10_000 {
					c.node("n1").transport.Send("n2", line)
				}
			}()
			synctest.Wait()

			begin := time.Now()
			requireOK(t, c.do("n1", put("x", padding)))
			require.Zero(t, time.Since(begin), "no time may pass")
		})
	}
}
