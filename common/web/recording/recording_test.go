package recording

import (
	"encoding/json"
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
	array, _ := r.JSON(0)
	require.NoError(t, json.Unmarshal(array, &events))
	for i := range events {
		events[i].At = 0
	}
	return events[1:]
}

func TestRecording_ForgetsAllButTheLatestState(t *testing.T) {
	r := New(Cluster{Title: "test"})
	r.Add(Event{Process: &Process{"n1", "running"}})
	r.Add(Event{Process: &Process{"n2", "running"}})
	r.Add(Event{Process: &Process{"n1", "dead"}})
	r.Add(Event{Command: &Command{Line: "old"}})
	_, next, _ := r.Since(0)
	r.Add(Event{Command: &Command{Line: "new"}})
	r.forget(next)
	require.Equal(t, []Event{
		{Process: &Process{"n2", "running"}},
		{Process: &Process{"n1", "dead"}},
		{Command: &Command{Line: "new"}},
	}, all(t, r))
	later, _, _ := r.Since(next)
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
		`{"term":2,"append":{"entries":[{"index":4},{}]}}`:  {Type: "append", Term: 2, Entries: 2},
		`{"term":2,"append":{"prev_index":3}}`:              {Type: "heartbeat", Term: 2},
		`{"term":2,"appended":{"success":false,"index":3}}`: {Type: "appended", Term: 2, Refused: true},
		`{"term":3,"request_vote":{"last_index":3}}`:        {Type: "request_vote", Term: 3},
		`{"term":3,"voted":{"granted":true}}`:               {Type: "voted", Term: 3},
		`{"id":1,"op":"put","key":"x"}`:                     {Type: "put"},
		`{"id":1,"op":"append","key":"x"}`:                  {Type: "append_value"},
		`{"id":1,"ok":false}`:                               {Type: "response", Refused: true},
		"\x16\x03\x01":                                      {},
	} {
		require.Equal(t, want, Parse([]byte(line)), line)
	}
}

func TestSampler_LimitsEachLink(t *testing.T) {
	s := &Sampler{Recording: New(Cluster{})}
	now := time.Now()
	passed := func(from string, after time.Duration) (n int) {
		for range 1000 {
			if s.spend(link{from: from, to: "n2"}, now.Add(after)) {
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
		{Time: "4ms", Node: "n2", After: follower, Inputs: []trace.Input{
			{Kind: "recv", From: "n1", Text: "t1 append prev=0@0 [1@1] commit=0"},
		}},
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
