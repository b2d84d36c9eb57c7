package redial

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type conn struct{ broken bool }

// newSlot returns a slot whose dials take the given duration.
func newSlot(ctx context.Context, takes time.Duration) *Slot[conn] {
	dial := func(ctx context.Context) (*conn, error) {
		select {
		case <-time.After(takes):
			return &conn{}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return New(ctx, dial, func(c *conn) bool { return !c.broken })
}

func get(t *testing.T, s *Slot[conn]) *conn {
	t.Helper()
	c, err := s.Get(t.Context())
	require.NoError(t, err)
	return c
}

func TestGet_DialsOnlyWithoutLiveConnection(t *testing.T) {
	s := newSlot(t.Context(), 0)
	first := get(t, s)
	require.Same(t, first, get(t, s))

	first.broken = true
	require.NotSame(t, first, get(t, s))
}

func TestGet_DialOutlivesCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlot(t.Context(), 2*time.Second)
		began := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.Get(short)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		get(t, s)
		require.Equal(t, 2*time.Second, time.Since(began))
	})
}

func TestGet_DialIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := newSlot(t.Context(), time.Hour).Get(t.Context())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, Timeout, time.Since(began))
	})
}

func TestGet_DialThatNoticesDeadlineItselfReportsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := func(context.Context) (*conn, error) {
			time.Sleep(Timeout)
			return nil, os.ErrDeadlineExceeded
		}
		_, err := New(t.Context(), dial, nil).Get(t.Context())
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestGet_CanceledDialReportsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		why := errors.New("why")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(why) })
		_, err := newSlot(ctx, time.Hour).Get(t.Context())
		require.Equal(t, why, err)
	})
}

func TestClose_PreventsDials(t *testing.T) {
	why := errors.New("why")
	s := newSlot(t.Context(), 0)
	last := get(t, s)
	require.Same(t, last, s.Close(why))

	last.broken = true
	_, err := s.Get(t.Context())
	require.Equal(t, why, err)
}
