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

// all returns a recording's events with their timestamps cleared, omitting the initial Cluster event.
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
	r.Add(Event{Process: &Process{Node: "n1", State: "running"}})
	r.Add(Event{Process: &Process{Node: "n2", State: "running"}})
	r.Add(Event{Process: &Process{Node: "n1", State: "dead"}})
	r.Add(Event{Command: &Command{Line: "old"}})
	_, next := r.JSON(0)
	r.Add(Event{Command: &Command{Line: "new"}})
	r.forget(next)
	require.Equal(t, []Event{
		{Process: &Process{Node: "n2", State: "running"}},
		{Process: &Process{Node: "n1", State: "dead"}},
		{Command: &Command{Line: "new"}},
	}, all(t, r))
	later, _ := r.Until(next, time.Hour)
	require.Len(t, later, 1, "a reader resumes where it left off")
}

func TestRecording_BoundsItsMemory(t *testing.T) {
	r := New(Cluster{})
	for range 40 {
		r.Add(Event{Command: &Command{Answer: strings.Repeat("x", 1<<20)}})
		require.LessOrEqual(t, r.size, maxSize)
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

func TestSampler_RecordsIDsOfRequestsAndResponses(t *testing.T) {
	s := &Sampler{Recording: New(Cluster{})}
	s.Watch("client", "n1", []byte(`{"id":7,"op":"get","key":"x"}`), time.Now(), false)
	s.Watch("n1", "client", []byte(`{"id":6,"ok":true}`), time.Now(), false)

	events := all(t, s.Recording)
	require.Len(t, events, 2)
	require.EqualValues(t, 7, events[0].Message.ID)
	require.EqualValues(t, 6, events[1].Message.ID)
}

func TestRecording_SortsWhatNobodyHasRead(t *testing.T) {
	r := New(Cluster{})
	r.AddAt(2*time.Second, Event{Caption: "read"})
	r.AddAt(5*time.Second, Event{Caption: "effect"})
	r.Until(0, 3*time.Second)

	r.AddAt(4*time.Second, Event{Caption: "cause"})
	r.AddAt(time.Second, Event{Caption: "late"})
	require.Equal(t, []Event{{Caption: "read"}, {Caption: "late"}, {Caption: "cause"}, {Caption: "effect"}}, all(t, r))
}

func TestRecording_RepeatedAcknowledgmentIsQuiet(t *testing.T) {
	r := New(Cluster{})
	for _, index := range []uint64{1, 1, 2} {
		reply := trace.Message{Kind: trace.AppendEntriesReply, Fields: trace.Fields{Success: true, Index: index}}
		r.AddMessage(0, 0, reply, false)
	}

	for i, e := range all(t, r) {
		require.Equal(t, i == 1, e.Message.Quiet)
	}
}

func TestTranscript_MatchesSentAndReceivedMessages(t *testing.T) {
	arrives := trace.Message{From: "n1", To: "n2", Kind: trace.RequestVote, Key: "a"}
	lost := trace.Message{From: "n1", To: "n3", Kind: trace.RequestVote, Key: "b", Fate: "LOST"}

	r := NewTranscript(Cluster{})
	r.Step(trace.Event{Uptime: new(time.Millisecond), Node: "n1", Send: []trace.Message{arrives, lost}})
	r.Step(trace.Event{Uptime: new(time.Second), Node: "n2", Inputs: []trace.Input{trace.Received(arrives)}})

	var messages []Message
	for _, e := range all(t, r.Recording) {
		if e.Message != nil {
			messages = append(messages, *e.Message)
		}
	}
	require.Empty(t, cmp.Diff([]Message{
		{Message: lost, Sent: 1, Lost: true},
		{Message: arrives, Sent: 1},
	}, messages))
}

// The player begins a new frame at each command, so a command in a figure would split a caption's frame in two.
func TestTranscript_ShowsNotesAsCommandsExceptInFigure(t *testing.T) {
	for _, kind := range []string{"persist", "serve", "heal"} {
		note := trace.Event{Node: "n1", Inputs: []trace.Input{{Kind: kind}}}

		figure := NewTranscript(Cluster{Figure: true})
		figure.Step(note)
		require.Empty(t, all(t, figure.Recording), kind)

		run := NewTranscript(Cluster{})
		run.Step(note)
		require.Equal(t, &Command{Line: "n1: " + kind}, all(t, run.Recording)[0].Command)
	}
}
