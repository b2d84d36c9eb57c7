package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/kv"
	"raftworkbook/stage2-naive-replication/naive"
)

// testWrites are those of n1, the leader of three nodes. The test takes the place of the event loop.
type testWrites struct {
	*writes
	core *naive.Naive
}

func newTestWrites() testWrites {
	return testWrites{
		writes: newWrites(Config{Logf: func(string, ...any) {}}, kv.New(), nil),
		core:   naive.New("n1", "n1", []string{"n1", "n2", "n3"}),
	}
}

var appendX = api.Request{ID: 7, Op: api.Append, Key: "log", Value: new("x")}

// startAppend starts appendX for a client, and returns where its responses arrive.
func (w testWrites) startAppend(deadline time.Time) <-chan *pendingRequest {
	finished := make(chan *pendingRequest, 2) // so that a response too many doesn't block
	w.start(w.core, &pendingRequest{
		request:  appendX,
		command:  encodeCommand(appendX),
		deadline: deadline,
		finished: finished,
	})
	return finished
}

func TestApply_AnswersWaitingClientOnce(t *testing.T) {
	must := rule.New(t, "the client of a committed write gets the store's response, once").
		Given("waiting", "writes 1 and 2, each an append log x with the request ID 7").
		Given("committed", "entry 2")
	w := newTestWrites()
	first := w.startAppend(time.Time{})
	second := w.startAppend(time.Time{})

	w.apply(naive.Entry{Number: 2, Command: encodeCommand(appendX)})
	rule.Equal(must, "the number of responses to write 1", 0, len(first))
	rule.Equal(must, "the number of responses to write 2", 1, len(second))
	rule.Equal(must, "the response", api.Response{ID: 7, OK: true, Length: new(1)}, (<-second).response)
	require.True(must, w.pending[2] == nil, "write 2 is still in w.pending, where it will time out; it must leave")
}

func TestApply_NeedsNoWaitingClient(t *testing.T) {
	must := rule.New(t, "every node applies a write, although its client waits at only one (§2)").
		Given("waiting", "no client, as on a follower").
		Given("committed", "entry 1: append log x")
	w := newTestWrites()

	e := naive.Entry{Number: 1, Command: encodeCommand(appendX)}
	require.NotPanics(must, func() { w.apply(e) }, "apply must work without a client")
	require.True(must, w.store.Len() == 1, "the store is still empty; apply must execute the write")
}

func TestApply_IgnoresOtherCommands(t *testing.T) {
	for _, command := range []string{`{"id":1,"op":"put","key":"no value"}`, `{"id":1,"op":"status"}`} {
		must := rule.New(t, "only a valid write may reach the store").Given("command", "%s", command)
		w := newTestWrites()

		e := naive.Entry{Number: 1, Command: []byte(command)}
		require.NotPanics(must, func() { w.apply(e) }, "apply must ignore this command")
		rule.Equal(must, "the number of keys", 0, w.store.Len())
	}
}

func TestExpire_AbandonsOnlyOverdueWrites(t *testing.T) {
	must := rule.New(t, "a write waits until its deadline, and then its outcome is unknown").
		Given("writes 1, 2", "have a deadline 1s before the argument now").
		Given("write 3", "has a deadline 1s after it")
	w := newTestWrites()
	now := time.Unix(100, 0)
	overdue := []<-chan *pendingRequest{w.startAppend(now.Add(-time.Second)), w.startAppend(now.Add(-time.Second))}
	inTime := w.startAppend(now.Add(time.Second))

	w.expire(w.core, now)
	require.True(must, len(inTime) == 0, "expire answered write 3; it must let it wait")
	for i, finished := range overdue {
		require.True(must, len(finished) == 1, "write %d got %d responses; it must get one", i+1, len(finished))
		err := (<-finished).response.Error
		require.True(must, err != nil && err.Code == api.Timeout,
			"the error is %q; its code must be timeout, because followers may have applied the write", err)
	}
	rule.Equal(must, "the number of writes in w.pending", 1, w.count())
}

func TestExpire_MakesCoreForgetWrite(t *testing.T) {
	must := rule.New(t, "the core doesn't keep a write without a majority forever").
		Given("write 1", "has expired").
		Given("then", "a follower's reply to it arrives")
	w := newTestWrites()
	w.startAppend(time.Unix(1, 0))

	w.expire(w.core, time.Unix(2, 0))
	w.core.Step(naive.Message{From: "n2", To: "n1", Done: 1})
	rd, _ := w.core.Ready()
	require.True(must, len(rd.Committed) == 0, "the core was still waiting for replies; expire must Abandon the entry")
}
