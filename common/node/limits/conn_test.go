package limits

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// expectTooSlow checks that the server's read times out after exactly the given duration.
func (c *testClient) expectTooSlow(want time.Duration) {
	c.t.Helper()
	begin := time.Now()
	_, err := io.Copy(io.Discard, c.server)
	require.ErrorIs(c.t, err, ErrTooSlow)
	require.Equal(c.t, want, time.Since(begin))
}

// The start of a line may arrive together with an earlier, slow request. Time spent on that request must not count
// toward LineTimeout.
func TestConn_TimesLineOnlyWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNode(t).connect()
		c.send("request\nhalf a")
		time.Sleep(2 * LineTimeout)
		c.expectTooSlow(LineTimeout)
	})
}

func TestConn_GivesEachLineItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNode(t).connect()
		for i := range 5 { // every write ends in the middle of a line
			time.AfterFunc(time.Duration(i)*LineTimeout/2, func() { io.WriteString(c, "end\nstart") })
		}
		c.expectTooSlow(3 * LineTimeout)
	})
}

func TestConn_DropsDeadlineOnceLineIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNode(t).connect()
		c.send("half a")
		c.send(" line\n")

		time.AfterFunc(24*time.Hour, func() { io.WriteString(c, "next\n") })
		_, err := c.server.Read(make([]byte, 1))
		require.NoError(t, err)
	})
}

func TestDeadline_SetsOnlyChanges(t *testing.T) {
	var none time.Time
	now := time.Now()
	later := now.Add(deadlinePrecision)

	var d Deadline
	var got []time.Time
	for _, to := range []time.Time{none, now, now.Add(deadlinePrecision / 2), later, none, none} {
		d.Move(func(at time.Time) error {
			got = append(got, at)
			return nil
		}, to)
	}
	require.Equal(t, []time.Time{now, later, none}, got)
}

func TestConn_FailedWriteEndsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNode(t).connect()
		begin := time.Now()
		go c.server.Write(make([]byte, 1<<20))

		_, err := c.server.Read(make([]byte, 1))
		require.Error(t, err)
		require.Equal(t, WriteTimeout, time.Since(begin))
	})
}
