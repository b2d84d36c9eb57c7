package recording

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/trace"
)

// all returns the events of a recording, without the first one and without times.
func all(t *testing.T, r *Recording) (events []Event) {
	t.Helper()
	stored, _, _ := r.after(0)
	require.NoError(t, json.Unmarshal(list(stored[1:]), &events))
	for i := range events {
		events[i].At = 0
	}
	return events
}

func TestRecording_ForgetsAllButTheLatestState(t *testing.T) {
	r := New(Cluster{Title: "test"})
	r.Add(Event{Process: &Process{"n1", "running"}})
	r.Add(Event{Process: &Process{"n2", "running"}})
	r.Add(Event{Process: &Process{"n1", "dead"}})
	r.Add(Event{Command: &Command{Line: "old"}})
	_, next, _ := r.after(0)
	r.Add(Event{Command: &Command{Line: "new"}})
	r.forget(next)
	require.Equal(t, []Event{
		{Process: &Process{"n2", "running"}},
		{Process: &Process{"n1", "dead"}},
		{Command: &Command{Line: "new"}},
	}, all(t, r))
	later, _, _ := r.after(next)
	require.Len(t, later, 1, "a reader goes on where it was")
}

func TestRecording_BoundsItsMemory(t *testing.T) {
	r := New(Cluster{})
	for range 40 {
		r.Add(Event{Command: &Command{Answer: strings.Repeat("x", 1<<20)}})
		require.LessOrEqual(t, r.size, maxSize)
	}
}

func TestParse_TypesOfMessages(t *testing.T) {
	for line, want := range map[string]Message{
		`{"term":2,"append":{"prev_index":3,"entries":[{"index":4},{"index":5}]}}`: {Type: "append", Term: 2, Entries: 2},
		`{"term":2,"append":{"prev_index":3}}`:                                     {Type: "heartbeat", Term: 2},
		`{"term":2,"appended":{"success":false,"index":3}}`:                        {Type: "appended", Term: 2, Refused: true},
		`{"term":3,"request_vote":{"last_index":3}}`:                               {Type: "request_vote", Term: 3},
		`{"term":3,"voted":{"granted":true}}`:                                      {Type: "voted", Term: 3},
		`{"id":1,"op":"put","key":"x"}`:                                            {Type: "put"},
		`{"id":1,"op":"append","key":"x"}`:                                         {Type: "append_value"},
		`{"id":1,"ok":false}`:                                                      {Type: "response", Refused: true},
		"\x16\x03\x01":                                                             {},
	} {
		require.Equal(t, want, Parse([]byte(line)), line)
	}
}

func TestSampler_LimitsEachLink(t *testing.T) {
	s := &Sampler{Recording: New(Cluster{})}
	now := time.Now()
	passed := func(from string, after time.Duration) (n int) {
		for range 1000 {
			if s.spend([2]string{from, "n2"}, now.Add(after)) {
				n++
			}
		}
		return n
	}
	require.Equal(t, linkBurst, passed("n1", 0))
	require.Equal(t, linkBurst, passed("n3", 0))
	require.Equal(t, linkRate/2, passed("n1", time.Second/2))
}

func TestFromTrace_MatchesSentAndReceivedMessages(t *testing.T) {
	follower := trace.State{Node: "n2", Role: "follower", Term: 1}
	r := FromTrace("test", []*trace.Event{
		{Time: "1ms", Node: "n1", After: trace.State{Node: "n1", Role: "leader", Term: 1}, Send: []trace.Message{
			{From: "n1", To: "n2", Text: "t1 append prev=0@0 [1@1] commit=0"},
			{From: "n1", To: "n3", Text: "t1 append prev=0@0 [] commit=0", Fate: "LOST"},
		}},
		{Time: "4ms", Node: "n2", Inputs: []trace.Input{{Kind: "recv", From: "n1", Text: "t1 append prev=0@0 [1@1] commit=0"}}, After: follower},
		{Time: "5ms", Node: "n2", Inputs: []trace.Input{{Kind: "crash"}}},
	})
	var messages []Message
	for _, e := range all(t, r) {
		if e.Message != nil {
			messages = append(messages, *e.Message)
		}
	}
	require.Empty(t, cmp.Diff([]Message{
		{From: "n1", To: "n3", Sent: 1, Lost: true, Type: "heartbeat", Term: 1},
		{From: "n1", To: "n2", Sent: 1, Type: "append", Term: 1, Entries: 1},
	}, messages))
}

func TestWriteHTML_EscapesMarkup(t *testing.T) {
	r := New(Cluster{Title: "</script><script>alert(1)</script>"})
	r.Add(Event{Command: &Command{Line: "put <!--<script> 1"}})
	var page bytes.Buffer
	require.NoError(t, r.WriteHTML(&page))
	require.NotContains(t, page.String(), "alert(1)</script>")
	require.NotContains(t, page.String(), "<!--<script>")
	require.NotContains(t, page.String(), "_HASH")
}

// serve serves a recording, and returns the address.
func serve(t *testing.T, r *Recording) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.Serve(ctx, l, "key", func(_ context.Context, line string) string { return "ran " + line })
	}()
	t.Cleanup(func() { cancel(); <-done })
	return l.Addr().String()
}

func TestServe_RunsLinesFromItsOwnPageOnly(t *testing.T) {
	address := serve(t, New(Cluster{}))
	for _, test := range []struct {
		host, origin string
		status       int
	}{
		{address, "http://" + address, http.StatusOK},
		{address, "https://example.com", http.StatusForbidden},
		{address, "null", http.StatusForbidden},
		{"example.com", "http://example.com", http.StatusForbidden},
	} {
		q, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/key/run", strings.NewReader(`"status"`))
		require.NoError(t, err)
		q.Host = test.host
		q.Header.Set("Origin", test.origin)
		response, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, test.status, response.StatusCode, "%+v", test)
		require.Equal(t, test.status == http.StatusOK, string(body) == `"ran status"`+"\n", "%+v", test)
	}
}

func TestServe_StreamsOldAndNewEvents(t *testing.T) {
	r := New(Cluster{Title: "test"})
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+serve(t, r)+"/key/events", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(q)
	require.NoError(t, err)
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	next := func() (events []Event) {
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				require.NoError(t, json.Unmarshal([]byte(data), &events))
				return events
			}
		}
		require.FailNow(t, "the stream has ended", lines.Err())
		return nil
	}
	require.Equal(t, "test", next()[0].Cluster.Title)
	r.Add(Event{Command: &Command{Line: "new"}})
	for events := next(); events[0].Command == nil; events = next() { // only the time has passed
	}
}
