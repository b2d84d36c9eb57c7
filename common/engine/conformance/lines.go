package conformance

import (
	"encoding/json"
	"io"
	"net"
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

// exchange sends text as it is to the next node, and returns the outcomes of all responses.
func (c *client) exchange(text string) (outcomes []outcome) {
	c.t.Helper()
	for _, resp := range c.exchangeWith(c.next(""), text) {
		o := outcome{ID: resp.ID}
		if resp.Error != nil {
			o.Code = resp.Error.Code
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

// exchangeWith sends text as it is to a node, and then ends its half of the connection. It returns all responses.
func (c *client) exchangeWith(addr, text string) (responses []wire.Response) {
	c.t.Helper()
	conn, err := net.DialTimeout("tcp", addr, patience)
	require.NoError(c.t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))

	io.WriteString(conn, text) // the node needn't read all of it
	conn.(*net.TCPConn).CloseWrite()

	for decoder := json.NewDecoder(conn); decoder.More(); {
		var resp wire.Response
		require.NoError(c.t, decoder.Decode(&resp))
		require.Equal(c.t, resp.Error == nil, resp.OK, `"ok" must be false exactly if there's an "error"`)
		responses = append(responses, resp)
	}
	return responses
}

// badRequests get an error, with their ID if it can be read. The connection remains usable.
func badRequests(c *client) {
	for line, want := range map[string]outcome{
		`garbage`:                                                       {0, api.BadRequest},
		`{"op":"get","key":"x"}`:                                        {0, api.BadRequest},
		`{"id":1,"op":"frob"}`:                                          {1, api.UnknownOp},
		`{"id":1,"op":"get"}`:                                           {1, api.BadRequest},
		`{"id":1,"op":"put","key":"x"}`:                                 {1, api.BadRequest},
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

// unusedFields are rejected, because the client relies on what they mean.
func unusedFields(c *client) {
	c.do(put("lock", "mine"))
	for _, fields := range []string{
		`"op":"delete","key":"lock","expect":"yours"`,
		`"op":"put","key":"lock","value":"yours","expect":null`,
		`"op":"delete","key":"lock","value":"yours"`,
		`"op":"delete","key":"lock","prefix":"l"`,
		`"op":"delete","key":"lock","min_index":1`,
		`"op":"delete","key":"lock","max_staleness_ms":0`,
		`"op":"get","key":"lock","limit":1`,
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

// badStreams get one error, and then the node closes the connection.
func badStreams(c *client) {
	longest := strings.Repeat(" ", api.MaxLine-len(statusLine)) + statusLine
	require.Equal(c.t, []outcome{{ID: 9}}, c.exchange(longest), "a line at the limit")
	tooLong := " " + longest
	require.Equal(c.t, []outcome{{0, api.TooLarge}}, c.exchange(tooLong+statusLine), "a line beyond the limit")

	unfinished := strings.TrimSpace(statusLine)
	require.Equal(c.t, []outcome{{0, api.BadRequest}}, c.exchange(unfinished), "a line without a newline")

	browser := "POST / HTTP/1.1\r\n\r\n" + statusLine
	require.Equal(c.t, []outcome{{0, api.BadRequest}}, c.exchange(browser), "a request that a web page could send")
}
