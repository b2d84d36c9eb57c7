package client

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage6-compaction/api"
)

// refuseConnection makes the dials of one server fail after a while.
func (c *fakeCluster) refuseConnection(server string, after time.Duration, why string) {
	c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != server {
			return c.network.DialContext(ctx, network, addr)
		}
		sleep(ctx, after)
		return nil, errors.New(why)
	}
}

func TestProblems_FirstErrorHidesNoOthers(t *testing.T) {
	for name, first := range map[string]handler{"down": nil, "silent": noResponse, "redirects": redirectTo("n2")} {
		for _, after := range []time.Duration{0, 2 * maxAttempt} {
			withCluster(t, []handler{first}, func(t *testing.T, c *fakeCluster) {
				c.refuseConnection("n2", after, "wrong certificate")
				require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "n2: wrong certificate", name)
			})
		}
	}
}

func TestProblems_LatestIsReported(t *testing.T) {
	withCluster(t, []handler{failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
		put := c.asyncPut(t, "k")
		time.Sleep(time.Second)
		c.set("n3", nil)
		require.ErrorContains(t, (<-put).err, "n3: connection refused")
	})
}

func TestProblems_WriteSaysWhyItHasNoSession(t *testing.T) {
	noMajority := func(api.Request) *api.Response {
		return &api.Response{Error: api.Errorf(api.Timeout, "no majority; the write may or may not be applied")}
	}
	for says, h := range map[string]handler{"no majority": noMajority, "closed the connection": disconnect} {
		withCluster(t, []handler{h}, func(t *testing.T, c *fakeCluster) {
			opening := c.asyncPut(t, "k")
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			waiting := c.Put(ctx, "k", "v")

			for _, err := range []error{waiting, (<-opening).err} {
				requireError(t, api.Unavailable, err)
				require.ErrorContains(t, err, says)
				require.NotContains(t, err.Error(), "may not be applied")
			}
		})
	}
}

func TestProblems_ReadWithoutResponseIsDefinite(t *testing.T) {
	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.Get(t.Context(), "k")
		requireError(t, api.Unavailable, err)
	})
}

func TestProblems_EveryServerIsNamed(t *testing.T) {
	withCluster(t, []handler{redirectTo("n2"), nil}, func(t *testing.T, c *fakeCluster) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == "n5" {
				return hangingDial(ctx, network, addr)
			}
			return c.network.DialContext(ctx, network, addr)
		}
		require.ErrorContains(t, c.Put(t.Context(), "k", "v"),
			"; n2, n3, n4: connection refused; n5: no connection in time; n1: redirects to n2")
	})
}

// A server may need another service for its status, and only the server knows why that doesn't respond.
func TestProblems_StatusLeavesTimeForReason(t *testing.T) {
	givesUp := func(r api.Request) *api.Response {
		if r.TimeoutMS == 0 {
			return nil
		}
		return delayed(time.Duration(r.TimeoutMS)*time.Millisecond, failWith(api.Unavailable))(r)
	}
	withCluster(t, []handler{givesUp}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Do(t.Context(), api.Request{Op: api.Status})
		require.EqualError(t, err, "unavailable: injected error")
	})
}
