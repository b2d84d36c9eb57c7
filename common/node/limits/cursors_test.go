package limits

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCursors_LastOnlyWhileTheyAreUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Cursors[string]
		id, _ := c.Open("view")

		for range 3 {
			time.Sleep(CursorLifetime - time.Second)
			value, _ := c.Use(id)
			require.Equal(t, "view", value)
		}

		time.Sleep(CursorLifetime + time.Second)
		_, ok := c.Use(id)
		require.False(t, ok)
	})
}

func TestCursors_OnlyIdleOnesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Cursors[int]
		var ids []uint64
		for i := range MaxCursors {
			id, ok := c.Open(i)
			require.True(t, ok)
			ids = append(ids, id)
		}
		_, ok := c.Open(0)
		require.False(t, ok)

		const abandoned = 3
		time.Sleep(cursorGrace)
		for i, id := range ids {
			if i != abandoned {
				c.Use(id)
			}
		}
		_, ok = c.Open(0)
		require.True(t, ok)

		for i, id := range ids {
			_, ok := c.Use(id)
			require.Equal(t, i != abandoned, ok, i)
		}
	})
}
