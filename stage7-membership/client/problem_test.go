package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
)

// Error messages when the client gives up.

func TestRetry_ErrorNamesServersAndTime(t *testing.T) {
	rule.Is(t, "when a read or write gives up, its error reports what happened, after how long, and on which servers")

	const (
		noSession = "unavailable: not sent, because no session could be opened (gave up after 5s); "
		unknown   = "timeout: outcome unknown: the request may or may not take effect (gave up after 5s); "
		failed    = "unavailable: no server could execute the request (gave up after 5s); "
	)
	for _, tc := range []struct {
		handlers []handler
		says     string
	}{
		{[]handler{nil}, noSession + "n1, n2, n3, n4, n5: connection refused"},
		{[]handler{noResponse}, noSession + "n1, n2, n3, n4, n5: timed out"},
		{[]handler{inSequence(noResponse)}, unknown + "n1, n2, n3, n4, n5: timed out"},
		{[]handler{inSequence(delayed(time.Second/4, failWith(api.Timeout))), redirectTo("n1")},
			unknown + "n1: injected error; n2, n3, n4, n5: redirects to n1"},
		{[]handler{inSequence(failWith(api.Unavailable))}, failed + "n1, n2, n3, n4, n5: injected error"},
		{[]handler{inSequence(failWith(api.Unavailable)), redirectTo("n1")},
			failed + "n1: injected error; n2, n3, n4, n5: redirects to n1"},
		// Opening the session takes more than half of the five seconds.
		{[]handler{slowLeader(3 * time.Second), redirectTo("n1")},
			unknown + "n1: injected error; n2, n3, n4, n5: redirects to n1"},
	} {
		withCluster(t, tc.handlers, func(t *testing.T, c *fakeCluster) {
			ctx := within(t, 5*time.Second)
			require.EqualError(t, c.Put(ctx, "k", "v"), tc.says)
			require.Equal(t, 5*time.Second, time.Since(c.started))
		})
	}
}

func TestProblems_EachReasonAppearsOnce(t *testing.T) {
	rule.Is(t, "a failed call's error gives a reason once, even if several servers gave it, and doesn't say to retry")

	says := func(message string) handler {
		return func(api.Request) *api.Response { return &api.Response{Error: api.Errorf(api.Stale, "%s", message)} }
	}
	handlers := []handler{says("too stale; retry"), says("too busy; retry"), says("too stale; retry"), nil}

	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.Get(t.Context(), "k")

		require.EqualError(t, err, "stale: no server could execute the request (gave up after 10s); "+
			"n1, n3: too stale; n2: too busy; n4, n5: connection refused")
	})
}

func TestProblems_RefusalDoesNotSayToRetry(t *testing.T) {
	rule.Is(t, "a failed call's error doesn't say to retry, even if a server said so when it refused the connection")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.rejectClients("too many clients; retry later")

		_, _, err := c.Get(t.Context(), "k")

		require.EqualError(t, err, "unavailable: no server could execute the request (gave up after 10s); "+
			"n1, n2, n3, n4, n5: too many clients")
	})
}

func TestProblems_AreListedInOrder(t *testing.T) {
	rule.Is(t, "the order of the problems in a failed call's error doesn't vary from run to run")

	var p problems
	p.note(t.Context(), "n2", api.Errorf(api.Unavailable, "too busy"))
	p.note(t.Context(), "n1", api.Errorf(api.Stale, "too stale"))

	for range 200 { // repeat, because a map's iteration order is random
		require.Equal(t, "n1: too stale; n2: too busy", p.list())
	}
}

func TestProblems_InterruptedCallSaysSo(t *testing.T) {
	rule.Is(t, "a call that ends before its deadline says what ended it")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)

		_, _, err := c.Get(ctx, "k")

		require.ErrorContains(t, err, "(gave up after 1s: interrupted)")
	})
}

func TestProblems_InterruptedCallNamesSilentServer(t *testing.T) {
	rule.Is(t, "if a client's only write is interrupted, its error names the silent server, with or without a session")

	for name, leader := range map[string]handler{"no session": noResponse, "session": inSequence(noResponse)} {
		withCluster(t, []handler{leader, nil}, func(t *testing.T, c *fakeCluster) {
			ctx, interrupt := context.WithCancel(t.Context())
			time.AfterFunc(2*maxHedgeDelay, interrupt)

			err := c.Put(ctx, "k", "v")

			require.ErrorContains(t, err, "interrupted); n1: no response; n2, n3, n4, n5: connection refused", name)
		})
	}
}

func TestProblems_LocalRequestNamesNoOtherServer(t *testing.T) {
	rule.Is(t, "the error of a request about one server doesn't list the problems of earlier calls")

	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		require.Error(t, c.Put(t.Context(), "k", "v"))

		_, err := c.Do(within(t, time.Second), api.Request{Op: api.Status})

		require.EqualError(t, err, "unavailable: timed out")
	})
}

func TestProblems_OfEarlierCallsAreLeftOut(t *testing.T) {
	rule.Is(t, "a failed read's error lists only the problems that occurred during that read")

	withCluster(t, []handler{failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
		require.Error(t, c.Put(t.Context(), "k", "v"))
		time.Sleep(time.Hour)
		c.set("n1", noResponse)
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(maxHedgeDelay/2, interrupt)

		_, _, err := c.Get(ctx, "k")

		require.EqualError(t, err,
			"unavailable: no server could execute the request (gave up after 500ms: interrupted); n1: no response")
	})
}

func TestProblems_SurviveOtherCallsThatSucceed(t *testing.T) {
	rule.Is(t, "a failed write's error gives the leader's reason, even if that server has since answered a read")

	readOnly := func(r api.Request) *api.Response {
		if r.Op == api.Put {
			return failWith(api.Unavailable)(r)
		}
		return acceptAll(r)
	}

	withCluster(t, []handler{readOnly, nil}, func(t *testing.T, c *fakeCluster) {
		put := c.asyncPut(t, "k")

		time.Sleep(callTimeout - time.Nanosecond)
		_, _, err := c.Get(t.Context(), "k")

		require.NoError(t, err)
		require.ErrorContains(t, (<-put).err, "n1: injected error")
	})
}

func TestProblems_EndOfCallHidesNoReason(t *testing.T) {
	rule.Is(t, "an attempt that is cut short by the end of its call doesn't replace the server's earlier reason")

	for _, end := range []string{"deadline", "interrupt", "close"} {
		withCluster(t, []handler{inSequence(failWith(api.Stale), noResponse), nil}, func(t *testing.T, c *fakeCluster) {
			ctx, interrupt := context.WithCancelCause(t.Context())
			defer interrupt(nil)
			call := asyncGet(ctx, c.Client, "k")

			time.Sleep(time.Second)
			switch end {
			case "interrupt":
				interrupt(errors.New("got a signal"))
			case "close":
				c.Close()
			}

			require.ErrorContains(t, (<-call).err, "n1: injected error", end)
			require.Equal(t, 2, c.copies(api.Get, "n1"), "an attempt must have been open")
		})
	}
}

func TestProblems_ClosingHidesNoReason(t *testing.T) {
	rule.Is(t, "if Close ends an attempt before it cancels the call, the error still gives the reason that the server "+
		"gave earlier")

	for _, cause := range []error{context.Canceled, errClosed} {
		var p problems
		p.note(t.Context(), "n1", api.Errorf(api.Stale, "too stale"))

		p.note(t.Context(), "n1", newError(api.Unavailable, "no connection", cause))

		require.Equal(t, "n1: too stale", p.list())
	}
}

func TestProblems_OfConcurrentCallsAreLeftOut(t *testing.T) {
	rule.Is(t, "a failed call's error doesn't quote what a server said about another call's request")

	rejectsWrites := func(r api.Request) *api.Response {
		if r.Op == api.Put {
			return failWith(api.Unavailable)(r)
		}
		return nil
	}

	withCluster(t, []handler{inSequence(rejectsWrites)}, func(t *testing.T, c *fakeCluster) {
		put := c.asyncPut(t, "k")

		_, _, err := c.Get(t.Context(), "k")

		require.ErrorContains(t, (<-put).err, "injected error")
		require.EqualError(t, err,
			"unavailable: no server could execute the request (gave up after 10s); n1, n2, n3, n4, n5: timed out")
	})
}

func TestProblems_EveryServerIsNamed(t *testing.T) {
	rule.Is(t, "a failed call's error lists every server's problem and groups servers that have the same problem")

	withCluster(t, []handler{redirectTo("n2"), nil}, func(t *testing.T, c *fakeCluster) {
		c.makeUnreachable("n5")

		require.ErrorContains(t, c.Put(t.Context(), "k", "v"),
			"; n1: redirects to n2; n2, n3, n4: connection refused; n5: connection timed out")
	})
}

func TestProblems_GivenServerIsNamedToo(t *testing.T) {
	rule.Is(t, "a failed call's error names the servers that the client was given, even if they aren't members")

	withCluster(t, []handler{failWith(api.Unavailable), nil}, func(t *testing.T, c *fakeCluster) {
		c.updateMembers(*withMembers(acceptAll, "n1")(api.Request{}))

		require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "n2, n3, n4, n5: connection refused")
	})
}

func TestProblems_AdviceForOperatorIsKept(t *testing.T) {
	rule.Is(t, "a failed call's error repeats a server's advice, unless that advice is to retry")

	const message = "n1 isn't in a cluster; check its -data flag"
	empty := func(api.Request) *api.Response { return &api.Response{Error: api.Errorf(api.Unavailable, message)} }

	withCluster(t, []handler{empty, nil}, func(t *testing.T, c *fakeCluster) {
		require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "; n1: "+message)
	})
}

func TestProblems_FirstErrorHidesNoOthers(t *testing.T) {
	rule.Is(t, "a failed call's error includes a server's problem even if it appeared only after the call had moved "+
		"on to the next server")

	for name, first := range map[string]handler{"down": nil, "silent": noResponse, "redirects": redirectTo("n2")} {
		for _, after := range []time.Duration{0, 2 * maxHedgeDelay} {
			withCluster(t, []handler{first}, func(t *testing.T, c *fakeCluster) {
				c.refuseConnection("n2", after, "wrong certificate")
				require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "n2: wrong certificate", name)
			})
		}
	}
}

func TestProblems_LatestIsReported(t *testing.T) {
	rule.Is(t, "if a server's problem changes during a call, the error reports the latest problem")

	withCluster(t, []handler{failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
		put := c.asyncPut(t, "k")

		time.Sleep(time.Second)
		c.set("n3", nil)

		require.ErrorContains(t, (<-put).err, "n3: connection refused")
	})
}

func TestProblems_WriteSaysWhyItHasNoSession(t *testing.T) {
	rule.Is(t, "a write that couldn't open a session reports why, and doesn't claim that it may have been applied")

	noMajority := func(api.Request) *api.Response {
		return &api.Response{Error: api.Errorf(api.Timeout, "no majority; the write may or may not be applied")}
	}

	for says, h := range map[string]handler{"no majority": noMajority, "closed the connection": disconnect} {
		withCluster(t, []handler{h}, func(t *testing.T, c *fakeCluster) {
			opening := c.asyncPut(t, "k")
			time.Sleep(time.Second)
			ctx := within(t, time.Second)
			waiting := c.Put(ctx, "k", "v")

			for _, err := range []error{waiting, (<-opening).err} {
				requireError(t, api.Unavailable, err)
				require.ErrorContains(t, err, says)
				require.NotContains(t, err.Error(), "may not be applied")
			}
		})
	}
}

func TestProblems_EveryWaitingWriteSaysWhy(t *testing.T) {
	rule.Is(t, "if no session can be opened, every waiting write's error says why, and once they have all given up, "+
		"the next write doesn't inherit their reasons")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		var puts []<-chan result
		for range 20 {
			puts = append(puts, c.asyncPut(t, "k"))
		}
		for _, put := range puts {
			require.ErrorContains(t, (<-put).err, "(gave up after 10s); n1, n2, n3, n4, n5: connection refused")
		}

		c.set("n1", noResponse)
		require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "; n1: timed out")
	})
}

func TestProblems_ReadWithoutResponseIsDefinite(t *testing.T) {
	rule.Is(t, "an unanswered read returns a definite error, because a read can't have changed anything")

	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.Get(t.Context(), "k")
		requireError(t, api.Unavailable, err)
	})
}

// A server may depend on another service for its status. If that service is unresponsive, only the server can explain
// why.
func TestProblems_StatusLeavesTimeForReason(t *testing.T) {
	rule.Is(t, "a status request leaves the server enough time to explain why it can't answer")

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
