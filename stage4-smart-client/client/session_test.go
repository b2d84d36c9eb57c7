package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage4-smart-client/api"
)

// How the client numbers its writes (§8).

func TestSession_NumbersWritesFromOne(t *testing.T) {
	rule.Is(t, "the client opens one session and numbers its writes from 1; reads aren't numbered (§8)")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		for range 3 {
			require.NoError(t, c.Put(t.Context(), "k", "v"))
		}
		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)

		want := []tag{{}, {sessionID, 1, 1}, {sessionID, 2, 2}, {sessionID, 3, 3}, {}} // register, three puts, get
		require.Equal(t, want, tags(c.requests("")))
		require.Len(t, c.requests(api.Register), 1)
	})
}

// Servers reject a register request that has its session fields set.
func TestSession_RegisterNeedsNoSession(t *testing.T) {
	rule.Is(t, "the request that opens a session isn't itself part of a session")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Do(t.Context(), api.Request{Op: api.Register})
		require.NoError(t, err)

		require.Equal(t, []tag{{}}, tags(c.requests(api.Register)))
	})
}

func TestSession_NotOpenedForReads(t *testing.T) {
	rule.Is(t, "a client that only reads never opens a session")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)

		require.Equal(t, []string{"n1"}, c.asked(""))
	})
}

func TestSession_ConcurrentWritesShareOne(t *testing.T) {
	rule.Is(t, "concurrent writes share one session, and each gets its own sequence number")

	withCluster(t, []handler{delayed(time.Second/2, acceptAll)}, func(t *testing.T, c *fakeCluster) {
		const writes = 64
		var all sync.WaitGroup
		for range writes {
			all.Go(func() { require.NoError(t, c.Put(t.Context(), "k", "v")) })
		}
		all.Wait()

		require.Len(t, c.requests(api.Register), 1)
		seqs := map[uint64]bool{}
		for _, r := range c.requests(api.Put) {
			seqs[r.Seq] = true
		}
		require.Len(t, seqs, writes)
	})
}

func TestSession_DoneIsOldestPendingWrite(t *testing.T) {
	rule.Is(t,
		"each write identifies the client's oldest pending write, so that servers know which responses to keep (D§6.3)")

	handlers := []handler{inSequence(delayed(900*time.Millisecond, acceptAll), acceptAll), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		first := c.asyncPut(t, "slow")
		time.Sleep(time.Millisecond) // so that the slow write gets sequence number 1

		for range 2 {
			require.NoError(t, c.Put(t.Context(), "quick", "v"))
		}

		require.NoError(t, (<-first).err)
		require.NoError(t, c.Put(t.Context(), "quick", "v"))

		want := []tag{{sessionID, 1, 1}, {sessionID, 2, 1}, {sessionID, 3, 1}, {sessionID, 4, 4}}
		require.Equal(t, want, tags(c.requests(api.Put)))
	})
}

func TestSession_AbandonedWriteAdvancesDone(t *testing.T) {
	rule.Is(t, "after the client abandons its oldest pending write, its next write lets the servers discard the saved "+
		"response")

	losesFirstWrite := func(r api.Request) *api.Response {
		if r.Seq == 1 {
			return nil
		}
		return acceptAll(r)
	}
	withCluster(t, []handler{losesFirstWrite, nil}, func(t *testing.T, c *fakeCluster) {
		ctx := within(t, time.Second)
		requireError(t, api.Timeout, c.Put(ctx, "k", "v"))

		require.NoError(t, c.Put(t.Context(), "k", "v"))

		puts := tags(c.requests(api.Put))
		require.Equal(t, tag{sessionID, 2, 2}, puts[len(puts)-1])
	})
}

// When writes wait for room in the window.

func TestSession_BoundsWindowOfWrites(t *testing.T) {
	rule.Is(t,
		"new writes block if they would get too far ahead of a stuck write, and resume when it finishes")

	const stuckFor = 2 * time.Second
	holdsFirstWrite := func(r api.Request) *api.Response {
		if r.Seq == 1 {
			time.Sleep(stuckFor)
		}
		return acceptAll(r)
	}

	withCluster(t, []handler{holdsFirstWrite, nil}, func(t *testing.T, c *fakeCluster) {
		var calls []<-chan result
		for range 2 * window {
			calls = append(calls, c.asyncPut(t, "k"))
			time.Sleep(time.Microsecond) // so that the writes start in order
		}
		time.Sleep(time.Second / 2)

		highest := uint64(0)
		for _, r := range c.requests(api.Put) {
			highest = max(highest, r.Seq)
		}
		require.Equal(t, uint64(window), highest)

		ctx := within(t, time.Second)
		requireError(t, api.Unavailable, c.Put(ctx, "k", "v"))

		for _, call := range calls {
			require.NoError(t, (<-call).err)
		}
		for _, r := range c.requests(api.Put) {
			require.Less(t, r.Seq-r.Done, uint64(window))
		}
	})
}

func TestWindow_WaitingWriteGivesUp(t *testing.T) {
	rule.Is(t, "a write that is waiting for room gives up at its deadline, and leaves the room to the other writes")

	withFullWindow(t, func(t *testing.T, s *session) {
		hasty := startWaiters(within(t, time.Second), s, window)
		patient := startWaiters(t.Context(), s, window)

		time.Sleep(time.Second)
		require.Equal(t, window, countReturned(hasty), "the hasty writes must give up")
		err := (<-hasty[0]).err
		requireError(t, api.Unavailable, err)
		require.EqualError(t, err, "unavailable: not sent, because too many writes are pending (gave up after 1s)")

		finishRange(s, 1, window)
		require.Equal(t, window, countReturned(patient), "the patient writes must get the whole window")
	})
}

func TestWindow_AdmittedWriteKeepsItsNumber(t *testing.T) {
	rule.Is(t, "if a write is canceled just as it gets a place in the window, nextSeq still returns its sequence "+
		"number, so that the caller can free that place")

	withFullWindow(t, func(t *testing.T, s *session) {
		ctx, interrupt := context.WithCancel(t.Context())
		write := startWaiters(ctx, s, 1)[0]

		s.mu.Lock() // so that the write can't leave before we've done the work of finish(1)
		interrupt()
		s.pending = s.pending[1:]
		s.admit()
		s.mu.Unlock()

		got := <-write
		require.NoError(t, got.err)
		require.Equal(t, fmt.Sprint(window+1), got.value)
	})
}

func TestWindow_CanceledWriteFreesItsPlace(t *testing.T) {
	rule.Is(t, "a write that is canceled just as it gets its number frees its place in the window")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v")) // opens the session
		ctx, end := c.begin(t.Context())
		end() // Do would refuse this context, so call write, as if it had ended a moment later

		_, err := c.write(ctx, api.Request{Op: api.Delete, Key: "k"})

		requireError(t, api.Unavailable, err)
		require.EqualValues(t, 2, c.session.last, "the write must have been given a number")
		require.Empty(t, c.session.pending, "a write that stays pending holds the window back forever")
	})
}

func TestWindow_ExpiredSessionAdmitsWaitingWrites(t *testing.T) {
	rule.Is(t, "writes that are waiting for room when their session expires are still admitted, so that they can "+
		"move on to a new session")

	withFullWindow(t, func(t *testing.T, s *session) {
		writes := startWaiters(within(t, time.Minute), s, window)

		s.expired.Store(true)
		finishRange(s, 1, window)

		require.Equal(t, window, countReturned(writes))
	})
}

func TestWindow_FillsAllFreePlaces(t *testing.T) {
	rule.Is(t, "when the window slides by many places, a waiting write is admitted for each of them")

	withFullWindow(t, func(t *testing.T, s *session) {
		writes := startWaiters(t.Context(), s, 2*window)
		finishRange(s, 2, window)
		require.Zero(t, countReturned(writes), "write 1 must still hold the window back")

		s.finish(1)

		require.Equal(t, window, countReturned(writes))
	})
}

func TestWindow_AdmitsInRandomOrder(t *testing.T) {
	rule.Is(t, "when more writes are waiting than the window has room for, both early and late ones get a share")

	withFullWindow(t, func(t *testing.T, s *session) {
		early := startWaiters(t.Context(), s, window)
		late := startWaiters(t.Context(), s, window)

		finishRange(s, 1, window)

		const fewest = window / 8 // each group expects 64 places, with a standard deviation of 4
		require.Greater(t, countReturned(early), fewest, "the early writes must get their share")
		require.Greater(t, countReturned(late), fewest, "the late writes must get their share")
	})
}

// A retried write is applied once (§8).

func TestSession_RetryKeepsSequenceNumber(t *testing.T) {
	rule.Is(t, "a retry keeps the session and sequence number of the first attempt, but gets a new request ID (§8)")

	for _, lost := range []handler{
		noResponse, disconnect, delayed(2*maxHedgeDelay, acceptAll),
		failWith(api.Timeout), failWith("new_in_a_later_version"),
		func(api.Request) *api.Response { return &api.Response{} }, // a response without a result
	} {
		withCluster(t, []handler{inSequence(acceptAll, lost), acceptAll}, func(t *testing.T, c *fakeCluster) {
			require.NoError(t, c.Put(t.Context(), "k", "v"))

			length, err := c.Append(t.Context(), "k", "v")
			require.NoError(t, err)
			require.Equal(t, 1, length)
			require.Equal(t, []string{"n1", "n2"}, c.asked(api.Append))

			both := c.requests(api.Append)
			require.Equal(t, []tag{{sessionID, 2, 2}, {sessionID, 2, 2}}, tags(both))
			require.NotEqual(t, both[0].ID, both[1].ID)
			require.Equal(t, "v", *both[1].Value)
		})
	}
}

func TestSession_RetryGetsOriginalResponse(t *testing.T) {
	rule.Is(t, "if the leader applies a write and crashes, the retry gets the original result from the new leader (§8)")

	m := newReplica()
	withCluster(t, []handler{nil, redirectTo("n2")}, func(t *testing.T, c *fakeCluster) {
		c.set("n1", func(r api.Request) *api.Response {
			resp := m.leader(r)
			if r.Op != api.Register {
				c.set("n2", m.leader)
				c.set("n1", nil) // the leader executes the request and crashes
			}
			return resp
		})

		swapped, _, err := c.CAS(t.Context(), "k", nil, "v")
		require.NoError(t, err)

		require.True(t, swapped, "the cas must swap")
		require.Equal(t, []string{"n1", "n2"}, c.asked(api.CAS))
		require.Equal(t, "v", m.value("k"))
	})
}

func TestRetry_IgnoresLateResponse(t *testing.T) {
	rule.Is(t, "a late response to a call that has given up isn't mistaken for the response to the next call")

	says := func(d time.Duration, length int) handler {
		return delayed(d, func(api.Request) *api.Response { return &api.Response{Length: &length} })
	}
	handlers := []handler{inSequence(says(1200*time.Millisecond, 1), says(500*time.Millisecond, 2)), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		_, err := c.Append(within(t, time.Second), "k", "v")
		requireError(t, api.Timeout, err)

		length, err := c.Append(t.Context(), "k", "v") // the first response arrives during this call
		require.NoError(t, err)
		require.Equal(t, 2, length)
	})
}

func TestSession_AppliesWritesExactlyOnce(t *testing.T) {
	rule.Is(t, "no write is applied twice despite lost messages, duplicates and leader changes (§8)")

	const clients, appends, keys = 32, 10, 4
	m := newReplica()
	var mu sync.Mutex
	chance := rand.New(rand.NewPCG(1, 0))
	leader := "n1"

	// For each request, a random number below 100 determines the delay and which fault, if any, to inject.
	unreliable := func(name string) handler {
		return func(r api.Request) *api.Response {
			mu.Lock()
			n := chance.IntN(100)
			current := leader
			if n == 0 {
				leader = names[chance.IntN(len(names))]
			}
			mu.Unlock()

			time.Sleep(time.Duration(n) * time.Millisecond / 10)
			switch {
			case r.Kind() == api.Write && current != name:
				return redirectTo(current)(r)
			case n < 5:
				return nil // the request is lost
			case n < 8:
				return closeConn
			case n < 13:
				return m.loseResponse(r)
			case n < 16:
				m.leader(r)
				return closeConn
			case n < 20:
				m.leader(r)
				return delayed(time.Second, m.leader)(r) // the request is duplicated and the response is late
			}
			return m.leader(r)
		}
	}
	var handlers []handler
	for _, name := range names {
		handlers = append(handlers, unreliable(name))
	}

	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Random = seeded(1)
		ctx := within(t, time.Hour)

		var all sync.WaitGroup
		for i := range clients {
			all.Go(func() {
				key := string('a' + rune(i%keys))
				for range appends {
					before, _, err := c.Get(ctx, key)
					require.NoError(t, err)
					length, err := c.Append(ctx, key, "x")
					require.NoError(t, err)
					require.Greater(t, length, len(before))

					after, _, err := c.Get(ctx, key)
					require.NoError(t, err)
					require.GreaterOrEqual(t, len(after), length)
				}
			})
		}
		all.Wait()

		for i := range keys {
			require.Equal(t, strings.Repeat("x", clients/keys*appends), m.value(string('a'+rune(i))))
		}
		require.Greater(t, len(c.requests(api.Append)), clients*appends*11/10, "a tenth must have been retried")
	})
}

// Whether a write that was retried may have had an effect.

func TestSession_LostWriteStaysUnknown(t *testing.T) {
	rule.Is(t, "a write that runs out of time returns a definite error only if every attempt was rejected or not sent")

	for _, tc := range []struct {
		name     string
		handlers []handler
		code     string
	}{
		{"lost then rejected", []handler{inSequence(noResponse, failWith(api.Unavailable))}, api.Timeout},
		{"rejected then lost", []handler{inSequence(failWith(api.Unavailable), disconnect, failWith(api.Unavailable))},
			api.Timeout},
		{"unknown error then rejected", []handler{inSequence(failWith("new"), failWith(api.Unavailable))}, api.Timeout},
		{"always rejected", []handler{inSequence(failWith(api.Unavailable))}, api.Unavailable},
		{"always redirected", []handler{inSequence(failWith(api.NotLeader))}, api.NotLeader},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withCluster(t, tc.handlers, func(t *testing.T, c *fakeCluster) {
				err := c.Put(t.Context(), "k", "v")

				requireError(t, tc.code, err)
				require.ErrorIs(t, err, context.DeadlineExceeded)
			})
		})
	}
}

// A retry can be rejected even though the first attempt was accepted: the second server may run a different version, or
// the retry may encode to a longer line.
func TestSession_FinalErrorAfterLostWriteIsUnknown(t *testing.T) {
	rule.Is(t, "after a lost response, a write's outcome stays unknown even if the retry gets a permanent error")

	for _, code := range []string{api.BadRequest, api.UnknownOp, api.TooLarge, api.Unavailable} {
		requireFailedPut(t, "a write that was only ever rejected has definitely failed",
			code, code, failWith(code))
		requireFailedPut(t, "after a lost response, the outcome is unknown even if later attempts fail (§8)",
			"no response, then "+code, api.Timeout, disconnect, failWith(code))
	}
	requireFailedPut(t, "an error that isn't definite is returned with its original code, "+
		"because it doesn't claim that the write had no effect",
		"no response, then session_expired", api.SessionExpired, disconnect, failWith(api.SessionExpired))
}

// The two writes share a session, so one may learn that it has expired and replace it while the other still uses it.
func TestSession_ConcurrentWritesReportWhatHappened(t *testing.T) {
	rule.Is(t, "whatever happens to the attempts of two concurrent writes, each takes effect once if it succeeds, "+
		"never if it definitely fails, and otherwise at most once (§8)")

	// A fate describes what happens to one attempt. Once a write has used up its fates, the server behaves normally.
	type fate struct {
		name    string
		applied bool
		respond handler
	}
	fates := []fate{
		{"applied without a response", true, noResponse},
		{"applied before a disconnect", true, disconnect},
		{"applied despite a timeout", true, failWith(api.Timeout)},
		{"applied with a late response", true, delayed(maxHedgeDelay, acceptAll)},
		{"rejected for now", false, failWith(api.Unavailable)},
		{"rejected as too large", false, failWith(api.TooLarge)},
		{"told that the session has expired", false, failWith(api.SessionExpired)},
	}

	for _, first := range fates {
		for _, second := range fates {
			for _, third := range fates {
				name := fmt.Sprintf("%s, then %s, then %s", first.name, second.name, third.name)
				rule.Try(t, name, func(t *testing.T) {
					m := newReplica()
					suffer := func(f fate) handler {
						return func(r api.Request) *api.Response {
							if f.applied {
								m.leader(r)
							}
							return delayed(time.Millisecond, f.respond)(r) // so that both writes are in flight
						}
					}
					byKey := map[string]handler{
						"":  m.leader, // opens the sessions
						"x": inSequence(suffer(first), suffer(second), suffer(third), m.leader),
						"y": inSequence(suffer(second), suffer(third), m.leader), // one step ahead of x
					}
					server := func(r api.Request) *api.Response { return byKey[r.Key](r) }

					withCluster(t, []handler{server}, func(t *testing.T, c *fakeCluster) {
						var errs [2]error
						var writes sync.WaitGroup
						writes.Go(func() { _, errs[0] = c.Append(t.Context(), "x", "a") })
						writes.Go(func() { _, errs[1] = c.Append(t.Context(), "y", "a") })
						writes.Wait()

						for i, key := range []string{"x", "y"} {
							allowed := []string{"", "a"} // if the outcome is unknown, either value is correct
							if errs[i] == nil {
								allowed = []string{"a"}
							} else if e, ok := errors.AsType[*api.Error](errs[i]); ok && e.Definite() {
								allowed = []string{""}
							}
							require.Contains(t, allowed, m.value(key), "%s after its append returned %v", key, errs[i])
						}
					})
				})
			}
		}
	}
}

// The model is a second store that executes each request exactly once, and so provides the correct results.
func TestSession_OverlappingCallsAreIndependent(t *testing.T) {
	must := rule.New(t, "if a client makes two identical calls concurrently, each takes effect at most once, and "+
		"neither gets the other's result (§8)")
	write, remove := api.Request{Op: api.Append, Key: "k", Value: new("a")}, api.Request{Op: api.Delete, Key: "k"}

	for _, r := range []api.Request{write, remove, {Op: api.Put, Key: "k", Value: new("b")}, {Op: api.List},
		{Op: api.Get, Key: "k"}, {Op: api.Get, Key: "k", MaxStalenessMS: new(uint64(1))}} {
		for _, event := range []string{"both wait", "call 1 gives up", "call 2 gives up", "the session expires"} {
			m, model, expires := newReplica(), newReplica(), event == "the session expires"
			withCluster(t, []handler{m.leader, nil}, func(t *testing.T, c *fakeCluster) {
				must := must.In(t).Given("calls 1 and 2", "%s", r.Op).Given("then", "%s", event)
				do := func(ctx context.Context, name string, r api.Request, want api.Response, mayFail bool) {
					got, err := c.Do(ctx, r)
					want.ID, want.Index = got.ID, got.Index
					if e, failed := errors.AsType[*api.Error](err); failed && mayFail {
						require.False(must, r.Kind() == api.Write && e.Definite(), "%s ran, but got %v", name, e)
						return
					}
					require.Equal(must, want, got, "the response to %s, whose error is %v", name, err)
				}
				do(t.Context(), "the write that opens the session", remove, *model.leader(remove), false)

				c.set("n1", m.answerLate)
				for _, name := range []string{"call 1", "call 2"} {
					ctx, mayFail := t.Context(), r.Kind() == api.Write && expires
					if event == name+" gives up" {
						ctx, mayFail = within(t, maxHedgeDelay/8), true
					}
					go do(ctx, name, r, *model.leader(r), mayFail)
					synctest.Wait()
					m.leader(write) // as another client
					model.leader(write)
				}
				for i := 0; expires && i < 4096; i++ { // fill the store with newer sessions; it holds this many
					m.leader(api.Request{Op: api.Register})
				}
				c.set("n1", m.leader)
				time.Sleep(maxHedgeDelay / 4)
				do(t.Context(), "a write during the calls", write, *model.leader(write), false)

				time.Sleep(callTimeout) // let the calls finish
				rule.Equal(must, "k", model.value("k"), m.value("k"))
				rule.Equal(must, "whether the session was replaced", expires, len(c.requests(api.Register)) > 1)
			})
		}
	}
}

func TestOutcome_KeepsOtherErrors(t *testing.T) {
	rule.Is(t,
		"outcome returns an error unchanged, unless the error is definite and another attempt may have been applied")

	for _, tc := range []struct {
		code    string
		unknown bool
	}{{api.NotLeader, false}, {api.Timeout, false}, {api.Timeout, true}} {
		must := rule.New(t, "an attempt's error is returned with all of its fields intact, unless it's definite and "+
			"an earlier attempt may have been applied").
			Given("err.Code", "%s", tc.code).
			Given("c.unknown", "%t", tc.unknown)
		err := api.Error{Code: tc.code, Message: "injected error", Leader: "n2:7000", Cause: context.Canceled}

		got := (&call{unknown: tc.unknown}).outcome(new(err))
		require.NotNil(must, got, "the result is nil; it must be err")
		rule.Equal(must, "the result's Code", err.Code, got.Code)
		rule.Equal(must, "the result's Message", err.Message, got.Message)
		rule.Equal(must, "the result's Leader", err.Leader, got.Leader)
		require.True(must, got.Cause == err.Cause, "the result's Cause is %v; it must be %v", got.Cause, err.Cause)
	}
}

func TestSession_WriteWithoutSessionIsDefinite(t *testing.T) {
	rule.Is(t, "if no session can be opened, the write isn't sent and returns a definite error")

	failures := []handler{
		noResponse,
		disconnect,
		nil,
		failWith(api.Timeout),
		failWith(api.Unavailable),
		failWith(api.UnknownOp),
	}
	for _, h := range failures {
		withCluster(t, []handler{h}, func(t *testing.T, c *fakeCluster) {
			requireError(t, api.Unavailable, c.Put(t.Context(), "k", "v"))
			require.Empty(t, c.requests(api.Put), "the write must not be sent")
		})
	}
}

func TestSession_LostRegisterIsDefinite(t *testing.T) {
	rule.Is(t, "an unanswered register request returns a definite error, because an unused session is harmless")

	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Do(t.Context(), api.Request{Op: api.Register})

		requireError(t, api.Unavailable, err)
		require.NotEmpty(t, c.requests(api.Register), "the request must have been sent")
	})
}

// When several writes wait for a session.

func TestSession_RegistrationOutlivesFirstWrite(t *testing.T) {
	rule.Is(t, "if the write that started a registration gives up, the other writes still get the session from it")

	const commitTime = time.Second / 2
	withCluster(t, []handler{delayed(commitTime, acceptAll), nil}, func(t *testing.T, c *fakeCluster) {
		defer time.Sleep(commitTime) // let the server finish
		first, interrupt := context.WithCancel(t.Context())
		go c.Put(first, "k", "v")
		synctest.Wait()

		time.AfterFunc(commitTime/2, interrupt)
		ctx, end := c.begin(t.Context())
		defer end()
		s, err := c.openSession(ctx) // not Put, which would crash if it got neither a session nor an error

		require.Nil(t, err)
		require.NotNil(t, s, "the second write must get a session")
		require.Error(t, first.Err(), "the first write must have given up by then")
		require.Len(t, c.requests(api.Register), 1, "the first write's request must serve both")
	})
}

func TestSession_LaterWriteExtendsRegistration(t *testing.T) {
	rule.Is(t, "a write with enough time gets a session, even if it joins the registration of a write with too little")

	const commitTime = time.Second / 2
	withCluster(t, []handler{slowLeader(commitTime), nil}, func(t *testing.T, c *fakeCluster) {
		hasty := async(func() (string, error) { return "", c.Put(within(t, commitTime/2), "k", "v") })
		synctest.Wait()

		err := c.Put(t.Context(), "k", "v")

		require.NoError(t, err)
		requireError(t, api.Unavailable, (<-hasty).err)
	})
}

func TestSession_HastyWriteDoesntShortenRegistration(t *testing.T) {
	rule.Is(t, "a write with a short deadline doesn't shorten the registration that it shares with other writes")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		patient := async(func() (string, error) { return "", c.Put(within(t, 2*readTimeout), "k", "v") })
		synctest.Wait()
		requireError(t, api.Unavailable, c.Put(within(t, time.Second), "k", "v"))

		time.Sleep(readTimeout) // the registration's first call ends, and the next one looks at the deadline again
		c.set("n1", acceptAll)

		require.NoError(t, (<-patient).err)
	})
}

func TestSession_StoppedRegistrationIsntJoined(t *testing.T) {
	rule.Is(t, "a write doesn't join a registration that has been stopped, even if its goroutine is still running")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		stopped := &registration{done: make(chan struct{})}
		stopped.ctx, stopped.stop = context.WithCancelCause(t.Context())
		stopped.stop(nil)
		c.registration = stopped
		time.AfterFunc(time.Second, func() { close(stopped.done) }) // as its goroutine would

		ctx, end := c.begin(t.Context())
		defer end()
		s, err := c.openSession(ctx) // not Put, which would crash if it got neither a session nor an error

		require.Nil(t, err)
		require.NotNil(t, s, "the write must get a session from a new registration")
	})
}

func TestSession_LastWriteStopsRegistration(t *testing.T) {
	rule.Is(t, "once the last waiting write has given up, the client stops asking for a session")

	withCluster(t, []handler{failWith(api.Unavailable), nil}, func(t *testing.T, c *fakeCluster) {
		ctx, interrupt := context.WithCancel(t.Context())
		go c.Put(ctx, "k", "v")
		go c.Put(ctx, "k", "v")
		synctest.Wait()
		require.Len(t, c.requests(api.Register), 1, "the registration must be waiting to try again")

		interrupt()
		c.set("n1", acceptAll) // so that a registration that wrongly continues still ends
		time.Sleep(callTimeout)

		require.Len(t, c.requests(api.Register), 1, "no request may follow")
	})
}

func TestSession_UnansweredRegisterIsReplaced(t *testing.T) {
	rule.Is(t, "if a register request is never answered, the client sends another, even if the write that started it "+
		"had a distant deadline")

	ignoresRegister := func(r api.Request) *api.Response {
		if r.Op == api.Register {
			return nil
		}
		return acceptAll(r)
	}

	withCluster(t, []handler{ignoresRegister, nil}, func(t *testing.T, c *fakeCluster) {
		first, interrupt := context.WithCancel(within(t, time.Hour))
		go c.Put(first, "k", "v")
		synctest.Wait()
		second := async(func() (string, error) { return "", c.Put(within(t, 2*readTimeout), "k", "v") })
		synctest.Wait()

		interrupt()
		c.set("n1", acceptAll)
		for len(second) == 0 { // these responses keep the connection from timing out
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
			time.Sleep(time.Second)
		}

		require.NoError(t, (<-second).err)
		require.Len(t, c.requests(api.Register), 2)
	})
}

func TestSession_RefusalFailsEveryWaitingWrite(t *testing.T) {
	rule.Is(t, "if opening a session fails with an error that isn't worth a retry, each waiting write fails with its "+
		"own copy of the error")

	refuses := delayed(time.Second/2, failWith(api.UnknownOp))
	withCluster(t, []handler{refuses, nil}, func(t *testing.T, c *fakeCluster) {
		first, second := c.asyncPut(t, "k"), c.asyncPut(t, "k")

		one, other := (<-first).err, (<-second).err

		require.EqualError(t, one, "unavailable: not sent, because no session could be opened: injected error")
		require.Equal(t, one, other)
		require.NotSame(t, one, other, "a caller may modify its error")
		require.Len(t, c.requests(api.Register), 1)
	})
}

func TestSession_WaitForSessionIsBounded(t *testing.T) {
	rule.Is(t, "a write that is waiting for a session along with other writes still honors its own deadline")

	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		c.asyncPut(t, "k")
		time.Sleep(time.Second)

		ctx := within(t, time.Second)
		err := c.Put(ctx, "k", "v")

		requireError(t, api.Unavailable, err)
		require.ErrorContains(t, err, "unavailable: not sent, because no session could be opened (gave up after 1s); "+
			"no server has responded")
		require.Equal(t, 2*time.Second, time.Since(c.started))
	})
}

func TestSession_OpensAfterOutageUnderLoad(t *testing.T) {
	rule.Is(t, "writes that have queued up for a session during an outage don't keep the client from getting one")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.Random = seeded(1)
		const gap = 100 * time.Millisecond // so the oldest waiting write never has time for a whole commit
		const outage = callTimeout + time.Second
		time.AfterFunc(outage, func() { c.set("n1", slowLeader(2*gap)) })

		var last <-chan result
		for time.Since(c.started) < outage+time.Second {
			last = c.asyncPut(t, "k")
			time.Sleep(gap)
		}
		for time.Since(c.started) < outage+2*callTimeout && len(last) == 0 { // keep up the load until it has returned
			c.asyncPut(t, "k")
			time.Sleep(gap)
		}

		require.NoError(t, (<-last).err)
		time.Sleep(callTimeout) // let the other writes and the servers finish
	})
}

// When a client's session has expired (D§6.3).

func TestSession_ExpiredSessionIsReplaced(t *testing.T) {
	rule.Is(t, "a write whose only attempt finds its session expired is sent again in a new session")

	withCluster(t, []handler{failWith(api.Unavailable), expireSessions(), nil}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		require.Equal(t, []tag{{1, 1, 1}, {2, 1, 1}}, tags(c.requests(api.Put)))

		require.NoError(t, c.Put(t.Context(), "k", "v"))
		require.Equal(t, tag{2, 2, 2}, tags(c.requests(api.Put))[2])
		require.LessOrEqual(t, time.Since(c.started), 2*firstBackoff) // the client backed off only briefly
	})
}

func TestSession_ExpiredRetryIsUnknown(t *testing.T) {
	rule.Is(t, "if the session expires after a lost response, the write isn't sent again in a new session, and its "+
		"outcome is unknown")

	for _, lost := range []handler{noResponse, disconnect, failWith(api.Timeout)} {
		handlers := []handler{inSequence(lost, failWith(api.SessionExpired), acceptAll)} // shared by all servers
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			err := c.Put(t.Context(), "k", "v")

			var e *api.Error
			require.ErrorAs(t, err, &e)
			require.Equal(t, api.SessionExpired, e.Code)
			require.False(t, e.Definite(), "the outcome must be unknown")
			require.ErrorContains(t, e, "the outcome of an earlier attempt is unknown")
			require.Len(t, c.requests(api.Put), 2)

			require.NoError(t, c.Put(t.Context(), "k", "v"))
			require.Len(t, c.requests(api.Register), 2)
			require.Equal(t, uint64(1), c.requests(api.Put)[2].Seq)
		})
	}
}

// If the write combined its old session's sequence number with the new session's ID, the servers could mistake it for a
// retry of another write, and acknowledge it without applying it.
func TestSession_WaitingWriteSurvivesReplacement(t *testing.T) {
	rule.Is(t, "a write that waits for room in the window while its session is replaced is still applied (D§6.3)")

	m := newReplica()
	var expired atomic.Bool
	server := func(r api.Request) *api.Response {
		const oldSession = 1
		switch {
		case r.Key == "stuck", r.Key == "renews" && !expired.Load():
			return failWith(api.Unavailable)(r)
		case r.Session == oldSession && expired.Load():
			return failWith(api.SessionExpired)(r)
		}
		return m.leader(r)
	}

	withCluster(t, []handler{server}, func(t *testing.T, c *fakeCluster) {
		putMany := func(count int) {
			for range count {
				require.NoError(t, c.Put(t.Context(), "k", "v"))
			}
		}

		// Writes 1 and 2 keep being retried, and the window fills up behind them.
		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		stuck := async(func() (string, error) { return "", c.Put(ctx, "stuck", "v") })
		synctest.Wait()
		renews := c.asyncPut(t, "renews")
		synctest.Wait()
		putMany(window - 2)
		waiting := c.asyncPut(t, "waiting")
		synctest.Wait()

		// Write 2 finds that the session has expired, and becomes write 1 of a new one.
		expired.Store(true)
		require.NoError(t, (<-renews).err)
		putMany(window) // the last of these is write window+1 of the new session
		require.Len(t, c.requests(api.Register), 2, "the session must have been replaced")
		require.Empty(t, waiting, "the write must still be waiting")

		// The stuck write gives up, so the waiting one becomes write window+1 of the old session.
		giveUp()
		require.Error(t, (<-stuck).err)

		require.NoError(t, (<-waiting).err)
		require.Equal(t, "v", m.value("waiting"), "the put was acknowledged, so it must be in the store")
	})
}

func TestSession_RepeatedExpiryEndsInTime(t *testing.T) {
	rule.Is(t, "if every new session expires immediately, the write backs off and gives up at its deadline")

	withCluster(t, []handler{inSequence(failWith(api.SessionExpired))}, func(t *testing.T, c *fakeCluster) {
		requireError(t, api.Unavailable, c.Put(t.Context(), "k", "v"))
		require.Equal(t, callTimeout, time.Since(c.started))

		const maxRequests = 100 // one register and one put per session, with backoffs of up to half a second
		require.Less(t, len(c.requests("")), maxRequests)
	})
}

// A tag holds the session fields of a request.
type tag struct{ session, seq, done uint64 }

func tags(all []received) (tags []tag) {
	for _, r := range all {
		tags = append(tags, tag{r.Session, r.Seq, r.Done})
	}
	return tags
}

// withFullWindow runs test in virtual time, with a session in which writes 1 to window are pending.
func withFullWindow(t *testing.T, test func(t *testing.T, s *session)) {
	synctest.Test(t, func(t *testing.T) {
		s := &session{}
		require.Equal(t, window, countReturned(startWaiters(t.Context(), s, window)))
		defer func() { // admit the remaining writes, so that they end even if they wrongly ignore their contexts
			for len(s.pending) > 0 {
				s.finish(s.pending[0])
				synctest.Wait()
			}
		}()

		test(t, s)
	})
}

// startWaiters calls nextSeq in count goroutines, and waits until each call has either returned or blocked.
func startWaiters(ctx context.Context, s *session, count int) (writes []<-chan result) {
	ctx = context.WithValue(ctx, startedKey{}, time.Now()) // as Client.begin does
	for range count {
		writes = append(writes, async(func() (string, error) {
			seq, _, err := s.nextSeq(ctx)
			if err != nil {
				return "", err
			}
			return fmt.Sprint(seq), nil
		}))
	}
	synctest.Wait()
	return writes
}

// countReturned lets the writes run until they block, and counts how many have returned.
func countReturned(writes []<-chan result) (count int) {
	synctest.Wait()
	for _, write := range writes {
		count += len(write)
	}
	return count
}

// finishRange finishes the writes from first to last, inclusive.
func finishRange(s *session, first, last uint64) {
	for seq := first; seq <= last; seq++ {
		s.finish(seq)
	}
}

// requireFailedPut answers the attempts of a put with the given handlers, and checks that the put fails with code and
// the server's message.
func requireFailedPut(t *testing.T, because, situation, code string, attempts ...handler) {
	withCluster(t, []handler{inSequence(attempts...), nil}, func(t *testing.T, c *fakeCluster) {
		must := rule.New(t, because).Given("attempts", "%s", situation)

		err, failed := errors.AsType[*api.Error](c.Put(t.Context(), "k", "v"))
		require.True(must, failed, "the put succeeded; it must fail with %s", code)
		rule.Equal(must, "the code of the call's error", code, err.Code)
		require.Contains(must, err.Message, "injected error", "the call's error must include the server's message")
	})
}

// expireSessions returns a handler that opens sessions 1, 2, 3 and so on. Session 1 expires immediately, and each later
// session expires when the next one is opened.
func expireSessions() handler {
	var mu sync.Mutex
	last := uint64(0)
	return func(r api.Request) *api.Response {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case r.Op == api.Register:
			last++
			return &api.Response{Session: last}
		case last == 1, r.Session != 0 && r.Session != last:
			return failWith(api.SessionExpired)(r)
		}
		return acceptAll(r)
	}
}
