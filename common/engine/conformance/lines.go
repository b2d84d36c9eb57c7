package conformance

import (
	"encoding/json"
	"fmt"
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

// exchange sends text as it is to the next node, and then ends its half of the connection. It returns all responses.
func (c *client) exchange(text string) (outcomes []outcome) {
	c.t.Helper()
	conn, err := net.DialTimeout("tcp", c.next(""), patience)
	require.NoError(c.t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))

	io.WriteString(conn, text) // the node needn't read all of it
	conn.(*net.TCPConn).CloseWrite()

	for responses := json.NewDecoder(conn); responses.More(); {
		var resp wire.Response
		require.NoError(c.t, responses.Decode(&resp))
		require.Equal(c.t, resp.Error == nil, resp.OK, `"ok" must be false exactly if there's an "error"`)

		o := outcome{ID: resp.ID}
		if resp.Error != nil {
			o.Code = resp.Error.Code
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

// pipelining sends more requests at once than a node takes in. Each must get one response, in any order.
func pipelining(c *client) {
	var text string
	var want []uint64
	for id := uint64(1); id <= 300; id++ {
		text += fmt.Sprintf(`{"id":%d,"op":"get","key":"x"}`+"\n", id)
		want = append(want, id)
	}

	for range c.Addrs { // only the leader makes requests wait
		var got []uint64
		for _, o := range c.exchange(text) {
			got = append(got, o.ID)
		}
		require.ElementsMatch(c.t, want, got)
	}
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
		require.ElementsMatch(c.t, []outcome{want, {ID: 9}}, c.exchange(line+"\n"+statusLine), line)
	}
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
