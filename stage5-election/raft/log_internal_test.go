package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLog_RejectsGapsOnDisk(t *testing.T) {
	for _, bad := range [][]Entry{
		entries(2, 1),                              // the first entry is missing
		entries(0, 1, 1),                           // index 0 is reserved
		append(entries(1, 1), entries(3, 1)...),    // gap
		append(entries(1, 1, 1), entries(2, 1)...), // duplicate index
		entries(1, 2, 1),                           // decreasing terms
	} {
		require.Panics(t, func() { newLog(bad) }, "%v", bad)
	}
	l := newLog(entries(1, 1, 1, 3))
	require.EqualValues(t, 3, l.lastIndex())
	require.Empty(t, l.takeUnstable(), "it's on disk")
	l = newLog(nil)
	require.Zero(t, l.lastIndex())
}

func TestLog_KnowsTermAtEachIndex(t *testing.T) {
	l := newLog(entries(1, 1, 1, 3))
	for index, want := range []Term{0, 1, 1, 3} {
		term, ok := l.term(Index(index))
		require.True(t, ok)
		require.Equal(t, want, term)
		require.True(t, l.has(Index(index), want))
		require.False(t, l.has(Index(index), want+1))
	}
	_, ok := l.term(4)
	require.False(t, ok)
	require.False(t, l.has(4, 0), "a missing entry doesn't have term 0")
}

func TestLog_SliceIsLimitedInBytes(t *testing.T) {
	l := newLog([]Entry{entry(1, 1, "a"), entry(2, 1, "a"), noop(3, 2), entry(4, 2, "a"), entry(5, 2, "aaaaaaaa")})
	for _, tt := range []struct {
		first, last Index
		limit       int
		want        []Index
	}{
		{1, 5, 1000, []Index{1, 2, 3, 4, 5}},
		{2, 4, 1000, []Index{2, 3, 4}},
		{1, 5, 3*entryOverhead + 6, []Index{1, 2, 3}}, // exactly full
		{1, 5, 3*entryOverhead + 5, []Index{1, 2}},
		{1, 5, 0, []Index{1}},
		{5, 5, 3, []Index{5}}, // longer than the limit
		{4, 9, 3, []Index{4}},
		{4, 9, 1000, []Index{4, 5}},
		{6, 9, 1000, nil},
		{3, 2, 1000, nil},
	} {
		var got []Index
		for _, e := range l.slice(tt.first, tt.last, tt.limit) {
			got = append(got, e.Index)
		}
		require.Equal(t, tt.want, got, "%d to %d, %d bytes", tt.first, tt.last, tt.limit)
	}
}

func TestLog_EachEntryIsUnstableOnce(t *testing.T) {
	l := newLog(entries(1, 1, 1))
	l.append(entries(3, 2, 2)...)
	require.Equal(t, entries(3, 2, 2), l.takeUnstable())
	require.Empty(t, l.takeUnstable())

	l.append(entries(5, 2)...) // truncated before it was saved
	l.truncate(4)
	l.append(entries(4, 3)...)
	require.Equal(t, entries(4, 3), l.takeUnstable())
	require.Equal(t, entries(1, 1, 1, 2, 3), l.entries)

	l.truncate(1)
	l.append(entries(1, 4)...)
	require.Equal(t, entries(1, 4), l.takeUnstable())
}

// Messages, the disk and the state machine may still use the entries that the log has returned.
func TestLog_NeverOverwritesReturnedEntries(t *testing.T) {
	disk := append(entries(1, 1, 1), entries(3, 9)...) // longer than what newLog gets
	l := newLog(disk[:2])
	l.append(entries(3, 2)...)
	require.Equal(t, append(entries(1, 1, 1), entries(3, 9)...), disk)

	l.append(entries(4, 2, 2, 2)...)
	out := [][]Entry{l.slice(1, 4, 1000), l.slice(2, 6, 16), l.takeUnstable()} // 3 entries
	before := [][]Entry{slices.Clone(out[0]), slices.Clone(out[1]), slices.Clone(out[2])}
	for _, o := range out { // appending to them must not change the log either
		_ = append(o, entries(99, 99)...)
	}
	require.Equal(t, entries(1, 1, 1, 2, 2, 2, 2), l.entries)

	l.truncate(4)
	l.append(entries(4, 3)...)
	l.append(entries(5, 3, 3, 3)...)
	require.Equal(t, before, out)
}

func TestFindConflict_SkipsNewerTerms(t *testing.T) {
	for _, tt := range []struct {
		log       []Term
		index     Index // and term, in the other log
		term      Term
		want      Index
		wantsTerm Term
	}{
		{nil, 7, 3, 0, 0},
		{[]Term{1, 1, 1}, 7, 3, 3, 1},       // shorter log
		{[]Term{1, 1, 4, 4}, 4, 3, 2, 1},    // the other log has no entry of term 4
		{[]Term{1, 1, 4, 4}, 4, 4, 4, 4},    // match
		{[]Term{1, 1, 4, 4}, 4, 9, 4, 4},    // older log
		{[]Term{1, 1, 4, 4}, 3, 5, 3, 4},    // not after index
		{[]Term{3, 3, 3}, 3, 2, 0, 0},       // only index 0 can match
		{[]Term{1, 2, 2, 3, 5}, 5, 4, 4, 3}, // no entry of term 4
		{[]Term{1, 2, 2, 3, 5}, 1 << 63, 1, 1, 1},
		{[]Term{1, 2, 2, 3, 5}, 0, 9, 0, 0},
	} {
		l := newLog(entries(1, tt.log...))
		index, term := l.findConflictByTerm(tt.index, tt.term)
		require.Equal(t, tt.want, index, "%+v", tt)
		require.Equal(t, tt.wantsTerm, term, "%+v", tt)
	}
}
