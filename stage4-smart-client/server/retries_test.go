package server

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/kv"
)

// Every kind of retry, on every node (§8).

func TestRetry_ChangesNothingOnAnyNode(t *testing.T) {
	must := rule.New(t, "as long as a session remembers a write, a retry gets the original result and changes no key "+
		"on any node, even after other writes or a failover (§8)")

	for _, interlude := range interludes {
		rule.Try(t, "after "+interlude.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(quiet{must.In(t)}, 3)
				session := c.do("n1", api.Request{ID: 1, Op: api.Register}).Session

				// The model executes each write once and never sees a retry, so it gives the expected results.
				model := kv.New()
				var retries []api.Request
				var responses []api.Response
				for i, h := range histories() {
					h.write.Session = session
					h.write.Seq = uint64(i + 1)
					h.write.Done = 1 // so that the session keeps every response
					for _, r := range []api.Request{h.before, h.write, h.after} {
						requireOK(c.t, c.do("n1", r))
					}
					if i == 0 {
						c.waitForHeartbeat()
						c.isolate("n3") // n3 knows the session, but will have to catch up on the other writes
					}

					model.Do(h.before)
					retries = append(retries, h.write)
					responses = append(responses, model.Do(h.write))
					model.Do(h.after)
				}

				leader := interlude.play(c)

				for i, r := range retries {
					resp := c.do(leader, r)
					resp.Index = 0 // the model has no log, so its responses have no index
					require.Equal(c.t, show(responses[i]), show(resp), "the response to the retry of %q", r.Key)
				}
				c.waitForHeartbeat()
				for _, m := range c.members {
					for _, r := range retries {
						got := c.node(m.ID).store.Do(get(r.Key))
						got.Index = 0
						require.Equal(c.t, show(model.Do(get(r.Key))), show(got), "the key %q on %s", r.Key, m.ID)
					}
				}
			})
		})
	}
}

// If only the leader noticed the retry, the nodes would expire different sessions. The next write in one of those
// sessions would then be applied on some nodes and rejected on others.
func TestRetry_PostponesExpiryOnEveryNode(t *testing.T) {
	rule.Is(t, "a retry counts as a use of its session on every node, even where no client is waiting for it (D§6.3)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		newWrite := func() api.Request {
			session := c.do("n1", api.Request{ID: 1, Op: api.Register}).Session
			return api.Request{ID: 2, Op: api.Delete, Key: "x", Session: session, Seq: 1, Done: 1}
		}
		retried, other := newWrite(), newWrite()

		for _, r := range []api.Request{retried, other, retried} {
			requireOK(t, c.do("n1", r))
		}
		c.waitForHeartbeat()

		const maxSessions = 4096 // as in package kv
		for _, m := range c.members {
			store := c.node(m.ID).store
			for id := range uint64(maxSessions - 1) { // this leaves room for only one of the two sessions
				store.Apply(farAhead+id, api.Request{Op: api.Register, Session: 1 + id})
			}
			require.True(t, store.HasResponse(retried.Session, 1), "%s must keep the session with the retry", m.ID)
			require.False(t, store.HasResponse(other.Session, 1), "%s must expire the other session", m.ID)
		}
	})
}

// A keyHistory holds a write that will be retried, and the writes that other clients make to the same key before and
// after it. The key's name describes all three, so a failure shows which history went wrong.
type keyHistory struct{ before, write, after api.Request }

// histories combines each kind of write with each state of its key, before the write and before its retry.
func histories() (all []keyHistory) {
	type named struct {
		name    string
		request api.Request
	}
	writes := []named{
		{"delete", api.Request{ID: 7, Op: api.Delete}},
		{"put an empty value", put("", "")},
		{"put a", put("", "a")},
		{"append b", api.Request{ID: 7, Op: api.Append, Value: new("b")}},
		{"append nothing", api.Request{ID: 7, Op: api.Append, Value: new("")}},
		{"cas from a to b", api.Request{ID: 7, Op: api.CAS, Expect: new("a"), Value: new("b")}},
		{"cas from absent to b", api.Request{ID: 7, Op: api.CAS, Value: new("b")}},
	}
	states := writes[:3] // these leave the key absent, empty or equal to a

	for _, before := range states {
		for _, write := range writes {
			for _, after := range states {
				h := keyHistory{before.request, write.request, after.request}
				h.write.Key = fmt.Sprintf("%s (between %s and %s)", write.name, before.name, after.name)
				h.before.Key = h.write.Key
				h.after.Key = h.write.Key
				all = append(all, h)
			}
		}
	}
	return all
}

// interludes lists what may happen between a write and its retry. Each one reconnects n3 and returns the leader.
var interludes = []struct {
	name string
	play func(c *cluster) (leader string)
}{
	{"other writes", func(c *cluster) string {
		c.heal()
		return "n1"
	}},
	{"a restart and a failover", func(c *cluster) string {
		c.heal()
		c.restart("n2")
		c.lead("n2")
		return "n2"
	}},
}
