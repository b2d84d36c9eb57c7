package linear

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCheck_AcceptsLinearizableHistories(t *testing.T) {
	for _, c := range []struct {
		name string
		ops  []testOp
	}{
		{"empty history", nil},
		{"absent key", []testOp{getAbsent(1, 10, 20), del(1, 30, 40, false)}},
		{"concurrent read sees old value", []testOp{put(1, 10, 20, "1"), put(1, 30, 60, "2"), get(2, 40, 50, "1")}},
		{"concurrent read sees new value", []testOp{put(1, 10, 20, "1"), put(1, 30, 60, "2"), get(2, 40, 50, "2")}},
		{"concurrent writes seen one after the other", []testOp{
			put(1, 10, 60, "1"), put(2, 10, 60, "2"), get(3, 20, 30, "1"), get(3, 40, 50, "2")}},
		{"one of two cas wins", []testOp{
			cas(1, 10, 50, nil, "c1", value("c2")), cas(2, 20, 60, nil, "c2", swapped), get(1, 70, 80, "c2")}},
		{"empty value is not absent", []testOp{put(1, 10, 20, ""), get(1, 30, 40, ""), del(1, 50, 60, true)}},
		{"keys are independent", []testOp{put(1, 10, 20, "1"), onKey("y", getAbsent(1, 30, 40)), get(2, 50, 60, "1")}},

		{"unknown write took effect", []testOp{unknown(put(1, 10, 20, "1")), get(2, 30, 40, "1")}},
		{"unknown write did not take effect", []testOp{unknown(put(1, 10, 20, "1")), getAbsent(2, 30, 40)}},
		{"unknown write took effect late", []testOp{
			unknown(put(1, 10, 20, "1")), put(1, 30, 40, "2"), get(2, 50, 60, "2"), get(2, 70, 80, "1")}},
		{"unknown append took effect",
			[]testOp{unknown(add(1, 10, 20, "a", 0)), add(1, 30, 40, "b", 2), get(1, 50, 60, "ab")}},
		{"unknown append did not take effect", []testOp{unknown(add(1, 10, 20, "a", 0)), add(1, 30, 40, "b", 1)}},
		{"unknown delete took effect",
			[]testOp{put(1, 10, 20, "1"), unknown(del(1, 30, 40, true)), getAbsent(1, 50, 60)}},
		{"unknown cas on unknown cas", []testOp{
			unknown(cas(1, 10, 20, nil, "1", swapped)), unknown(cas(2, 12, 22, new("1"), "2", swapped)),
			get(1, 30, 40, "2")}},
		{"unknown read", []testOp{put(1, 10, 20, "1"), unknown(get(2, 30, 40, "9"))}},
		{"failed write is not there", []testOp{failed(put(1, 10, 20, "1")), getAbsent(2, 30, 40)}},
		{"meaningless fields are ignored", []testOp{
			{Op{Kind: Put, Key: "x", Value: "1"}, 10, 20, returns(Response{Found: true, Value: "old", Length: 7})},
			cas(1, 30, 40, new("1"), "2", Response{Swapped: true, Found: true, Value: "1"}),
			del(1, 50, 60, true),
			{Op{Kind: Get, Key: "x"}, 70, 80, returns(Response{Value: "2", Length: 1})}}},

		{"stale read within its bound", []testOp{
			put(1, 100, 200, "1"), put(1, 250, 300, "2"), staleGet(110, 2, 405, 412, value("1"))}},
		{"stale read exactly at its bound", []testOp{
			put(1, 100, 200, "1"), put(1, 250, 300, "2"), staleGet(105, 2, 405, 412, value("1"))}},
		{"stale read of the latest value", []testOp{
			put(1, 100, 200, "1"), put(1, 250, 300, "2"), staleGet(110, 2, 405, 412, value("2"))}},
		{"stale read from before the history",
			[]testOp{put(1, 100, 200, "1"), staleGet(1000, 2, 405, 412, Response{})}},
		{"stale read after a fresh one", []testOp{
			put(1, 100, 200, "1"), put(1, 250, 300, "2"), get(2, 310, 320, "2"),
			staleGet(110, 2, 405, 412, value("1"))}},
		{"stale read misses a write at the same time", []testOp{
			put(1, 10, 20, "1"), put(1, 20, 30, "2"), staleGet(0, 2, 30, 40, value("1"))}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := record(c.ops...).Check(10 * time.Second)
			require.Equal(t, Linearizable, r.Verdict, r.Reason)
			require.Empty(t, r.Reason)
		})
	}
}

func TestCheck_ExplainsViolationInOneSentence(t *testing.T) {
	const noOrder = "but no order of the operations sent by then explains that result"
	long := strings.Repeat("v", 100)
	for _, c := range []struct {
		name string
		ops  []testOp
		want string
	}{
		{"stale read",
			[]testOp{put(1, 100, 200, "1"), put(1, 250, 300, "2"), put(1, 310, 320, "3"), get(2, 405, 412, "1")},
			`c2 read x = "1" at 412 ms, but c1's write x = "2" had been acknowledged at 300 ms`},
		{"stale read between two writes of its value",
			[]testOp{put(1, 10, 11, "1"), get(2, 12, 13, "1"), put(1, 14, 15, "2"), get(2, 16, 17, "1"),
				put(1, 18, 19, "1"), get(2, 20, 21, "1")},
			`c2 read x = "1" at 17 ms, but c1's write x = "2" had been acknowledged at 15 ms`},
		{"lost write that is deleted later",
			[]testOp{getAbsent(2, 10, 11), put(1, 12, 13, "1"), getAbsent(2, 14, 15), del(1, 16, 17, true),
				getAbsent(2, 18, 19)},
			`c2 read x = absent at 15 ms, but c1's write x = "1" had been acknowledged at 13 ms`},
		{"stale read of a value that an append restores",
			[]testOp{put(1, 10, 11, "ab"), get(2, 12, 13, "ab"), put(1, 14, 15, "a"), get(2, 16, 17, "ab"),
				add(1, 18, 19, "b", 2), get(2, 20, 21, "ab")},
			`c2 read x = "ab" at 17 ms, but c1's write x = "a" had been acknowledged at 15 ms`},
		{"reads go back in time",
			[]testOp{put(1, 10, 20, "1"), unknown(put(1, 30, 90, "2")), get(3, 40, 50, "2"), get(2, 60, 70, "1")},
			`c2 read x = "1" at 70 ms, but c3 read x = "2" at 50 ms`},
		{"lost write",
			[]testOp{put(1, 10, 20, "1"), getAbsent(2, 30, 40)},
			`c2 read x = absent at 40 ms, but c1's write x = "1" had been acknowledged at 20 ms`},
		{"deleted value returns",
			[]testOp{put(1, 10, 20, "1"), del(1, 30, 40, true), get(2, 50, 60, "1")},
			`c2 read x = "1" at 60 ms, but c1's delete of x returned found=true at 40 ms`},
		{"lost append",
			[]testOp{add(1, 10, 20, "a", 1), add(1, 30, 40, "b", 2), add(1, 50, 60, "c", 3), get(2, 70, 80, "ac")},
			`c2 read x = "ac" at 80 ms, but c1's append of "b" to x returned length 2 at 40 ms`},
		{"append applied twice",
			[]testOp{add(1, 10, 20, "a", 1), add(1, 30, 40, "bc", 5)},
			`c1's append of "bc" to x returned length 5 at 40 ms, ` + noOrder},
		{"lock held by two clients",
			[]testOp{cas(1, 10, 50, nil, "c1", swapped), cas(2, 20, 60, nil, "c2", swapped)},
			`c2's cas replaced x = absent with "c2" at 60 ms, but c1's cas replaced x = absent with "c1" at 50 ms`},
		{"cas failed on the expected value",
			[]testOp{put(1, 10, 20, "1"), cas(2, 30, 40, new("1"), "2", value("1"))},
			`c2's cas found x = "1" instead of "1" at 40 ms, ` + noOrder},
		{"cas failed on the expected value between two reads",
			[]testOp{put(1, 10, 20, "1"), get(1, 22, 24, "1"), cas(2, 30, 40, new("1"), "2", value("1")),
				get(1, 50, 60, "1")},
			`c2's cas found x = "1" instead of "1" at 40 ms, ` + noOrder},
		{"value from the future",
			[]testOp{get(2, 30, 40, "7"), put(1, 50, 60, "7")},
			`c2 read x = "7" at 40 ms, ` + noOrder},
		{"failed write is seen",
			[]testOp{failed(put(1, 10, 20, "7")), get(2, 30, 40, "7")},
			`c2 read x = "7" at 40 ms, ` + noOrder},
		{"first of two violations",
			[]testOp{put(1, 10, 20, "1"), get(2, 30, 40, "7"), get(3, 50, 60, "8")},
			`c2 read x = "7" at 40 ms, ` + noOrder},
		{"long value",
			[]testOp{get(2, 30, 40, long)},
			`c2 read x = "vvvvvvvvvvvvvvvvvvvv"…"vvvvvvvvvvvvvvvvvvvv" at 40 ms, ` + noOrder},
		{"violation on another key",
			[]testOp{onKey("a", put(1, 10, 20, "7")), get(2, 30, 40, "7"), onKey("z", getAbsent(3, 50, 60))},
			`c2 read x = "7" at 40 ms, ` + noOrder},

		{"read more stale than its bound",
			[]testOp{put(1, 100, 200, "1"), put(1, 250, 300, "2"), staleGet(104, 2, 405, 412, value("1"))},
			`c2 read x = "1" at 412 ms (at most 104 ms stale), but c1's write x = "2" had been acknowledged at 300 ms`},
		{"stale read misses a value that was read before",
			[]testOp{put(1, 100, 200, "1"), put(1, 250, 900, "2"), staleGet(0, 3, 290, 300, value("2")),
				staleGet(104, 2, 405, 412, value("1"))},
			`c2 read x = "1" at 412 ms (at most 104 ms stale), but c3 read x = "2" at 300 ms (at most 0 ms stale)`},
		{"stale read from the future",
			[]testOp{staleGet(100, 2, 405, 412, value("1")), put(1, 413, 420, "1")},
			`c2 read x = "1" at 412 ms (at most 100 ms stale), ` + noOrder},
		{"fresh read beside a stale one",
			[]testOp{put(1, 100, 200, "1"), put(1, 250, 300, "2"), staleGet(110, 2, 405, 412, value("1")),
				get(3, 405, 412, "1")},
			`c3 read x = "1" at 412 ms, but c1's write x = "2" had been acknowledged at 300 ms`},
	} {
		t.Run(c.name, func(t *testing.T) { requireViolation(t, record(c.ops...), c.want) })
	}
}

// Whichever of its checks times out, the explanation may say less, but must not blame another response.
func TestExplain_SaysLessAfterTimeout(t *testing.T) {
	events := record(put(1, 10, 20, "old"), put(1, 30, 40, "new"), put(1, 50, 60, "newer"), put(1, 70, 80, "newest"),
		get(2, 90, 100, "old"), put(1, 110, 120, "last"), get(3, 130, 140, "last")).byKey()["x"]

	reasons := map[string]bool{}
	for slow := range 10 { // more than there are checks
		checks := 0
		r := explain(events, func(part []event) Verdict {
			checks++
			if checks == slow {
				return Unknown
			}
			return search(part, time.Minute)
		})

		require.False(t, simpleCheck(r.events), "the drawing must show a violation")
		reasons[r.Reason] = true
	}

	const timedOut = ", but the search for the first impossible one timed out"
	require.Equal(t, map[string]bool{
		`c2 read x = "old" at 100 ms, but c1's write x = "new" had been acknowledged at 40 ms`:          true,
		`c2 read x = "old" at 100 ms, but no order of the operations sent by then explains that result`: true,
		`no order explains the responses for x up to 100 ms` + timedOut:                                 true,
		`no order explains the responses for x up to 120 ms` + timedOut:                                 true,
		`no order explains the responses for x up to 140 ms` + timedOut:                                 true,
	}, reasons)
}

func TestCheck_OrdersByRecordingWhenClockStandsStill(t *testing.T) {
	h := NewHistoryWithClock(func() time.Duration { return 0 })
	h.Begin(Op{Client: 1, Kind: Put, Key: "x", Value: "1"}).Return(Response{})
	h.Begin(Op{Client: 2, Kind: Get, Key: "x"}).Return(Response{})
	requireViolation(t, h, `c2 read x = absent at 0 ms, but c1's write x = "1" had been acknowledged at 0 ms`)
}

func TestCheck_WorksWhileHistoryGrows(t *testing.T) {
	h := NewHistory()
	c := h.Begin(Op{Kind: Put, Key: "x", Value: "1"})
	require.Equal(t, Linearizable, h.Check(10*time.Second).Verdict)
	c.Return(Response{})
	h.Begin(Op{Kind: Get, Key: "x"}).Return(Response{})
	require.Equal(t, Violation, h.Check(10*time.Second).Verdict)
}

func TestReturnStale_RecordsBoundBeforeResponse(t *testing.T) {
	var call *Call
	var boundKnown bool
	h := NewHistoryWithClock(func() time.Duration { // the last reading of the clock is for the response
		boundKnown = call != nil && call.event.staleness != nil
		return 0
	})
	call = h.Begin(Op{Kind: Get, Key: "x"})

	call.ReturnStale(Response{}, time.Second)

	require.True(t, boundKnown, "a concurrent check could have seen the response without its bound")
}

// hardHistory returns a non-linearizable history that is very slow to check. It contains many appends with unknown
// outcomes, and a read that no ordering of them explains.
func hardHistory() *History {
	ops := []testOp{put(1, 10, 20, "")}
	for i := range 20 {
		ops = append(ops, unknown(add(i, 30, 40, fmt.Sprint(i), 0)))
	}
	return record(append(ops, get(2, 50, 60, "00"))...)
}

func TestCheck_TimeoutIsNoPass(t *testing.T) {
	for _, timeout := range []time.Duration{20 * time.Millisecond, 0, -1} {
		r := hardHistory().Check(timeout)
		require.Equal(t, Unknown, r.Verdict)
		require.Equal(t,
			fmt.Sprintf("the check of x, with 22 operations, timed out after %v; spread the operations over more keys",
				timeout), r.Reason)
	}
}

// A fakeT records the failure of a test.
type fakeT struct {
	testing.TB
	message string
}

func (t *fakeT) Helper()                           {}
func (t *fakeT) Fatalf(format string, args ...any) { t.message = fmt.Sprintf(format, args...) }

func TestRequire_PassesLinearizableHistory(t *testing.T) {
	ft := &fakeT{}
	Require(ft, record(put(1, 10, 20, "1"), get(2, 30, 40, "1")))
	require.Empty(t, ft.message)
}

func TestRequire_NeedsCompletedOperations(t *testing.T) {
	unanswered := NewHistory()
	unanswered.Begin(putK).Unknown()
	unanswered.Begin(putK).Failed()
	unanswered.Begin(getK).Return(Response{})
	unread := record(put(1, 10, 30, "1"), get(2, 20, 40, "1"))
	unread.Begin(Op{Kind: Get, Key: "x"}).Unknown()

	for h, want := range map[*History]string{
		NewHistory(): "no write was acknowledged",
		unanswered:   "no write was acknowledged",
		unread:       "x wasn't read after its last acknowledged write",
	} {
		ft := &fakeT{}
		Require(ft, h)
		require.Equal(t, "linearizability check is inconclusive: "+want, ft.message)
	}
}

func TestRequire_FailsWithSentenceAndDrawing(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	ft := &fakeT{}
	Require(ft, record(put(1, 10, 20, "1"), getAbsent(2, 30, 40)))
	want := regexp.MustCompile(`^
✗ linearizability check failed
  c2 read x = absent at 40 ms,
  but c1's write .* at 20 ms
  To see the history: \S+ (.*)$`)
	m := want.FindStringSubmatch(ft.message)
	require.NotNil(t, m, ft.message)
	require.Equal(t, temp, filepath.Dir(m[1]))
	page, err := os.ReadFile(m[1])
	require.NoError(t, err)
	require.Contains(t, string(page), "<html")
	require.Contains(t, string(page), "c2 read x = absent")
}

// Porcupine marks the operations that could come next after each order in the drawing, so no order may stop short of a
// write with an unknown outcome.
func TestRequire_DrawingMarksOnlyTheWrongResponse(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	ft := &fakeT{}

	Require(ft, record(put(1, 10, 20, "old"), unknown(put(1, 30, 40, "a")), unknown(put(2, 30, 40, "b")),
		put(1, 50, 60, "new"), get(3, 70, 80, "old")))

	page, err := os.ReadFile(regexp.MustCompile(`history: \S+ (.*)$`).FindStringSubmatch(ft.message)[1])
	require.NoError(t, err)
	var drawing struct {
		Partitions []struct {
			History               []struct{ Description string }
			PartialLinearizations [][]struct{ Index int }
		}
	}
	data := regexp.MustCompile(`(?s)\{"Partitions".*`).FindString(string(page))
	require.NoError(t, json.NewDecoder(strings.NewReader(data)).Decode(&drawing))
	key := drawing.Partitions[0]

	require.NotEmpty(t, key.PartialLinearizations)
	for _, order := range key.PartialLinearizations {
		var unplaced []string
		for i, op := range key.History {
			if !slices.Contains(order, struct{ Index int }{i}) {
				unplaced = append(unplaced, op.Description)
			}
		}
		require.Equal(t, []string{`c3 read x = "old"`}, unplaced)
	}
}

func TestRequire_FailsAfterTimeout(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	ft := &fakeT{}
	defer func(before time.Duration) { requireTimeout = before }(requireTimeout)
	requireTimeout = 20 * time.Millisecond
	Require(ft, hardHistory())
	require.Contains(t, ft.message, "timed out after 20ms")
	require.Contains(t, ft.message, "its red marks may be on correct responses")
	require.Contains(t, ft.message, ".html")
}
