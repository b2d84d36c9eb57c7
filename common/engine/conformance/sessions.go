package conformance

import (
	"fmt"
	"math"
	"strings"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// window is the maximum number of writes in flight per session.
const window = 128

// sessionIDFitsJavaScript checks that session IDs survive conversion to float64, which JavaScript uses for JSON
// numbers.
func sessionIDFitsJavaScript(c *client) {
	c.promise = `register returns a "session" that a float64 can hold`
	var session uint64
	for range 12 { // IDs may be random, so one that fits proves little
		session = c.register()
		require.LessOrEqual(c.t, session, uint64(1<<53))
	}
	c.expect(in(uint64(float64(session)), 1, 1, put("js", "")), ok)
}

func retryGetsFirstResponse(c *client) {
	c.promise = "a write in a session is applied only once, and a retry gets the saved response"
	session := c.register()
	writes := []struct {
		request  wire.Request
		response wire.Response
	}{
		{in(session, 1, 1, appendTo("retry", "a")), length(1)},
		{in(session, 2, 1, cas("retry", new("b"), "c")), notSwapped(found("a"))},
		{in(session, 4, 1, cas("retry", new("a"), "b")), swapped}, // writes may arrive out of order
		{in(session, 3, 1, remove("retry")), deleted},
		{in(session, 5, 1, put("retry", "d")), ok},
	}
	for _, w := range writes {
		c.expect(w.request, w.response)
	}

	for _, value := range []string{"a", "b"} { // each cas would swap one of these if it were applied again
		c.do(put("retry", value))
		for _, w := range writes {
			c.expect(w.request, w.response)
			c.expect(get("retry"), found(value))
		}
	}
}

// retryGetsFirstRefusal checks that a rejected write is rejected again on retry, because "too_large" promises the
// client that the write will never be applied.
func retryGetsFirstRefusal(c *client) {
	c.promise = "if a write in a session is rejected, its retries are rejected too"
	refused := in(c.register(), 1, 1, appendTo("full", "b"))
	c.do(put("full", strings.Repeat("a", api.MaxValue)))
	c.expect(refused, refusal(api.TooLarge))

	c.do(put("full", "a"))
	c.expect(refused, refusal(api.TooLarge))
	c.expect(get("full"), found("a"))
}

// lateWriteIsRejected sends writes that the client has already given up on, as indicated by "done".
func lateWriteIsRejected(c *client) {
	c.promise = `a write whose "seq" is below the session's "done" isn't applied`
	session := c.register()
	c.expect(in(session, 1, 1, put("late", "applied before")), ok)
	c.expect(in(session, 3, 3, put("late", "new")), ok)
	c.expect(in(session, 4, 1, put("late too", "")), ok) // "done" never decreases

	c.expect(in(session, 2, 2, put("late", "delayed")), refusal(api.SessionExpired))
	c.expect(in(session, 1, 1, put("late", "applied before")), refusal(api.SessionExpired))
	c.expect(get("late"), found("new"))

	c.expect(in(session, 6, 5, put("late", "newer")), ok)
	c.expect(in(session, 6, 6, put("late", "newer")), ok) // a retry can advance "done" too
	c.expect(in(session, 5, 5, put("late", "delayed")), refusal(api.SessionExpired))
}

func sessionLimits(c *client) {
	c.promise = fmt.Sprintf(`a write needs a known "session", and a "seq" less than %d above "done"`, window)
	session := c.register()
	c.expect(in(session^1<<40, 1, 1, appendTo("window", "unknown session")), refusal(api.SessionExpired))
	c.expect(in(session, 1+window, 1, appendTo("window", "too far ahead")), refusal(api.Unavailable))
	c.expect(in(session, math.MaxUint64, 1, appendTo("window", "much too far")), refusal(api.Unavailable))

	c.expect(in(session, window, 1, appendTo("window", "a")), length(1))
	c.expect(in(session, 1+window, 2, appendTo("window", "b")), length(2))
	c.expect(in(session, math.MaxUint64, math.MaxUint64, appendTo("window", "c")), length(3))
}
