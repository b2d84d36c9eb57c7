package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// An outcome is the ID of a response, and its error code if it has one.
type outcome struct {
	ID   uint64
	Code string
}

const statusLine = `{"id":9,"op":"status","timeout_ms":10000}` + "\n"

// exchange sends text verbatim to the next node and returns the outcome of each response.
func (c *client) exchange(text string) []outcome {
	c.t.Helper()
	return outcomesOf(c.exchangeWith(c.next(""), text))
}

func outcomesOf(responses []wire.Response) (outcomes []outcome) {
	for _, resp := range responses {
		o := outcome{ID: resp.ID}
		if resp.Error != nil {
			o.Code = resp.Error.Code
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

// exchangeWith sends text verbatim to a node, half-closes the connection and returns all responses.
func (c *client) exchangeWith(addr, text string) []wire.Response {
	c.t.Helper()
	conn := c.sendText(addr, text)
	defer conn.Close()
	conn.CloseWrite()
	return c.readAll(conn)
}

// sendText sends text verbatim on a new connection, which the caller must close.
func (c *client) sendText(addr, text string) *net.TCPConn {
	c.t.Helper()
	conn, err := net.DialTimeout("tcp", addr, patience)
	require.NoError(c.t, err)
	conn.SetDeadline(time.Now().Add(patience))

	c.request = text
	io.WriteString(conn, text) // ignore errors, because the node may close the connection early
	return conn.(*net.TCPConn)
}

// readAll returns the responses that arrive until the connection ends or its deadline passes.
func (c *client) readAll(conn net.Conn) (responses []wire.Response) {
	c.t.Helper()
	c.response = ""

	for decoder := json.NewDecoder(conn); decoder.More(); {
		var resp wire.Response
		require.NoError(c.t, decoder.Decode(&resp))
		c.response += encode(resp) + "\n"
		require.Equal(c.t, resp.Error == nil, resp.OK, `"ok" must be false if and only if "error" is set`)
		responses = append(responses, resp)
	}
	return responses
}

func idComesBack(c *client) {
	c.promise = `a response echoes the request's "id", and IDs may come in any order`
	for _, id := range []uint64{7, 1, 1 << 53} {
		line := fmt.Sprintf(`{"id":%d,"op":"status","timeout_ms":10000}`, id)
		require.Equal(c.t, []outcome{{ID: 9}, {ID: id}}, c.exchange(statusLine+line+"\n"))
	}

	for _, addr := range c.Addrs { // the leader executes these requests, while a follower may reject them
		text := `{"id":8,"op":"delete","key":"id"}` + "\n" + `{"id":5,"op":"get","key":"id"}` + "\n"
		require.Equal(c.t, []uint64{8, 5}, ids(c.exchangeWith(addr, text)))
	}
}

func badRequests(c *client) {
	c.promise = `a bad request gets an error, with its "id" if readable, and the connection remains usable`
	for line, want := range map[string]outcome{
		`garbage`:                                                       {0, api.BadRequest},
		`{"op":"get","key":"x"}`:                                        {0, api.BadRequest},
		`{"id":1,"op":"frob"}`:                                          {1, api.UnknownOp},
		`{"id":1,"op":"get"}`:                                           {1, api.BadRequest},
		`{"id":1,"op":"put","key":"x"}`:                                 {1, api.BadRequest},
		`{"id":0,"op":"get","key":"x"}`:                                 {0, api.BadRequest},
		`{"id":1,"op":"put","key":"","value":""}`:                       {1, api.BadRequest},
		`{"id":1,"op":"cas","value":""}`:                                {1, api.BadRequest},
		`{"id":1,"op":"cas","key":"x"}`:                                 {1, api.BadRequest},
		`{"id":1,"op":"append","value":""}`:                             {1, api.BadRequest},
		`{"id":1,"op":"append","key":"x"}`:                              {1, api.BadRequest},
		`{"id":1,"op":"delete"}`:                                        {1, api.BadRequest},
		`{"id":1,"op":"delete","key":"x","session":1}`:                  {1, api.BadRequest},
		`{"id":1,"op":"get","key":7}`:                                   {1, api.BadRequest},
		`{"id":1,"op":"get","key":"x","kye":"x"}`:                       {1, api.BadRequest},
		`{"id":1,"op":"get","key":"x","key":"y"}`:                       {1, api.BadRequest},
		`{"id":1,"op":"get","key":"` + "\xff" + `"}`:                    {1, api.BadRequest},
		`{"id":1,"op":"delete","key":"x","seq":1}`:                      {1, api.BadRequest},
		`{"id":1,"op":"delete","key":"x","session":1,"seq":1,"done":2}`: {1, api.BadRequest},
	} {
		require.Equal(c.t, []outcome{want, {ID: 9}}, c.exchange(line+"\n"+statusLine), line)
	}
}

func unusedFields(c *client) {
	c.promise = "a request is rejected if it sets a field that its operation doesn't use"
	c.do(put("lock", "mine"))
	for _, fields := range []string{
		`"op":"delete","key":"lock","expect":"yours"`,
		`"op":"put","key":"lock","value":"yours","expect":null`,
		`"op":"delete","key":"lock","value":"yours"`,
		`"op":"delete","key":"lock","prefix":"l"`,
		`"op":"delete","key":"lock","min_index":1`,
		`"op":"delete","key":"lock","max_staleness_ms":0`,
		`"op":"get","key":"lock","limit":1`,
		`"op":"get","key":"lock","delimiter":"/"`,
		`"op":"get","key":"lock","after":"a"`,
		`"op":"get","key":"lock","linearizable":true`,
		`"op":"get","key":"lock","members":[{"id":"n1"}]`,
		`"op":"get","key":"lock","add":[{"id":"n1"}]`,
		`"op":"get","key":"lock","remove":["n1"]`,
		`"op":"get","key":"lock","to":"n1"`,
		`"op":"get","key":"lock","session":1,"seq":1`,
		`"op":"list","key":"lock"`,
		`"op":"register","session":1`,
		`"op":"status","key":"lock"`,
	} {
		line := `{"id":1,` + fields + `}`
		for range c.Addrs {
			require.Equal(c.t, []outcome{{1, api.BadRequest}}, c.exchange(line+"\n"), line)
		}
	}
	c.expect(get("lock"), found("mine"))
}

func zeroValuesAreAllowed(c *client) {
	c.promise = `a field set to its zero value counts as omitted, and "expect":null requires an absent key`
	for _, fields := range []string{
		`"op":"put","key":"zero","value":"","session":0,"seq":0,"done":0,"limit":0,"prefix":"","concurrent":false`,
		`"op":"register","key":"","delimiter":"","after":"","min_index":0`,
		`"op":"cas","key":"null","value":"","expect":null,"timeout_ms":0`,
		`"op":"cas","key":"null","value":"set again","expect":null`,
	} {
		await(c.t, "a node executes the request", func() bool {
			outcomes := c.exchange(`{"id":1,` + fields + "}\n")
			require.NotContains(c.t, outcomes, outcome{1, api.BadRequest})
			return slices.Contains(outcomes, outcome{ID: 1})
		})
	}
	c.do(put("after null", "")) // advance c.index, so that the next read sees the cas
	c.expect(get("null"), found(""))
}

func badStreams(c *client) {
	c.promise = "after a line that's too long, unfinished or HTTP, a node sends one error and closes the connection"
	longest := strings.Repeat(" ", api.MaxLine-len(statusLine)) + statusLine
	require.Equal(c.t, []outcome{{ID: 9}}, c.exchange(longest), "a line at the limit")
	tooLong := " " + longest
	c.expectHangUp(tooLong+statusLine, api.TooLarge, "a line beyond the limit")

	unfinished := strings.TrimSpace(statusLine)
	require.Equal(c.t, []outcome{{0, api.BadRequest}}, c.exchange(unfinished), "a line without a newline")

	browser := "POST / HTTP/1.1\r\n\r\n" + statusLine
	c.expectHangUp(browser, api.BadRequest, "a request that a web page could send")
}

// expectHangUp checks that a node responds to text with one error, and then closes the connection even though the
// client keeps its end open.
func (c *client) expectHangUp(text, code, what string) {
	c.t.Helper()
	conn := c.sendText(c.next(""), text)
	defer conn.Close()
	require.Equal(c.t, []outcome{{0, code}}, outcomesOf(c.readAll(conn)), what)

	_, err := conn.Read(make([]byte, 1))
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded, "the connection is still open after %s", what)
}
