package raft

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func TestLog_RejectsGapsOnDisk(t *testing.T) {
	for _, bad := range [][]Entry{
		entries(2, 1),                              // the first entry is missing
		entries(0, 1, 1),                           // index 0 is reserved
		append(entries(1, 1), entries(3, 1)...),    // gap
		append(entries(1, 1, 1), entries(2, 1)...), // duplicate index
		entries(1, 2, 1),                           // decreasing terms
	} {
		require.Panics(t, func() { newLog(Entry{}, bad) }, "%v", bad)
	}
	l := newLog(Entry{}, entries(1, 1, 1, 3))
	require.EqualValues(t, 3, l.lastIndex())
	require.Empty(t, l.takeUnstable(), "it's on disk")
	l = newLog(Entry{}, nil)
	require.Zero(t, l.lastIndex())
}

func TestLog_KnowsTermAtEachIndex(t *testing.T) {
	l := newLog(Entry{}, entries(1, 1, 1, 3))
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
	l := newLog(Entry{},
		[]Entry{entry(1, 1, "a"), entry(2, 1, "a"), noop(3, 2), entry(4, 2, "a"), entry(5, 2, "aaaaaaaa")})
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

func TestLog_ConfigurationsCountTowardsLimit(t *testing.T) {
	config := func(index Index) Entry {
		return Entry{
			Index: index,
			Term:  1,
			Config: &Configuration{
				Voters: []Member{{ID: "n1", Peer: "a:1", Client: "b:1"}},
				Next:   []Member{{ID: "n2"}},
			},
		}
	}
	size := 64 + 2 + 3 + 3 + 64 + 2
	l := newLog(Entry{}, []Entry{config(1), config(2), config(3)})
	require.Len(t, l.slice(1, 3, 2*(entryOverhead+size)), 2)
	require.Len(t, l.slice(1, 3, 2*(entryOverhead+size)-1), 1)
	require.EqualValues(t, 1, l.compactIndex(3, 2*size))
	require.EqualValues(t, 2, l.compactIndex(3, 2*size-1))
}

func TestLog_EachEntryIsUnstableOnce(t *testing.T) {
	l := newLog(Entry{}, entries(1, 1, 1))
	l.append(entries(3, 2, 2)...)
	require.Equal(t, entries(3, 2, 2), l.takeUnstable())
	require.Empty(t, l.takeUnstable())

	l.append(entries(5, 2)...) // truncated before it was saved
	l.truncate(4)
	l.append(entries(4, 3)...)
	require.Equal(t, entries(4, 3), l.takeUnstable())
	require.Equal(t, entries(1, 1, 1, 2, 3), l.entries[1:])

	l.truncate(1)
	l.append(entries(1, 4)...)
	require.Equal(t, entries(1, 4), l.takeUnstable())
}

// Messages, the disk and the state machine may still use the entries that the log has returned.
func TestLog_NeverOverwritesReturnedEntries(t *testing.T) {
	disk := append([]Entry{{}}, append(entries(1, 1, 1), entries(3, 9)...)...) // longer than what newLog gets
	l := newLog(Entry{}, disk[:3])
	l.append(entries(3, 2)...)
	require.Equal(t, append([]Entry{{}}, append(entries(1, 1, 1), entries(3, 9)...)...), disk)

	l.append(entries(4, 2, 2, 2)...)
	out := [][]Entry{l.slice(1, 4, 1000), l.slice(2, 6, 16), l.takeUnstable()} // 3 entries
	before := [][]Entry{slices.Clone(out[0]), slices.Clone(out[1]), slices.Clone(out[2])}
	for _, o := range out { // appending to them must not change the log either
		_ = append(o, entries(99, 99)...)
	}
	require.Equal(t, entries(1, 1, 1, 2, 2, 2, 2), l.entries[1:])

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
		l := newLog(Entry{}, entries(1, tt.log...))
		index, term := l.findConflictByTerm(tt.index, tt.term)
		require.Equal(t, tt.want, index, "%+v", tt)
		require.Equal(t, tt.wantsTerm, term, "%+v", tt)
	}
}

// A log that begins after an index behaves like a complete one, however it was created.
func TestLog_CompactionKeepsTheRest(t *testing.T) {
	all := entries(1, 1, 1, 2, 2, 4, 4)
	whole := newLog(Entry{}, all)
	for base := Index(0); base <= 6; base++ {
		position := Entry{Index: base}
		position.Term, _ = whole.term(base)
		compacted := newLog(Entry{}, all)
		compacted.compact(base)
		twice := newLog(Entry{}, all)
		twice.compact(base / 2)
		twice.compact(base)
		restarted := newLog(Entry{}, entries(1, 1, 1))
		restarted.restore(position)
		restarted.append(all[base:]...)
		for name, l := range map[string]log{
			"from disk":               newLog(position, all[base:]),
			"from disk with position": newLog(position, append([]Entry{position}, all[base:]...)),
			"compacted":               compacted,
			"compacted twice":         twice,
			"restarted":               restarted,
		} {
			at := name + ", after " + position.String()
			require.Equal(t, base, l.base(), at)
			require.EqualValues(t, 6, l.lastIndex(), at)
			require.Equal(t, position, l.entries[0], at)

			for index := base; index <= 7; index++ {
				want, wantOK := whole.term(index)
				term, ok := l.term(index)
				require.Equal(t, want, term, at)
				require.Equal(t, wantOK, ok, at)
				for term := range Term(6) {
					require.Equal(t, whole.has(index, term), l.has(index, term), "%s: %d@%d", at, index, term)
				}
				if index > 6 {
					continue
				}
				for last := index; last <= 7; last++ {
					for _, limit := range []int{0, 5, 12, 100} {
						requireSame(t, whole.slice(index+1, last, limit), l.slice(index+1, last, limit),
							"%s: after %d to %d, %d bytes", at, index, last, limit)
					}
				}
			}
			require.True(t, l.upToDate(6, 4), at)
			require.False(t, l.upToDate(5, 4) && base < 6, at)

			first := max(base, 4) + 1
			l.takeUnstable()
			l.truncate(first)
			require.Equal(t, first-1, l.lastIndex(), at)

			l.append(entries(first, 5, 5)...)
			requireSame(t, entries(first, 5, 5), l.takeUnstable(), at)
			require.Empty(t, l.takeUnstable(), at)
			requireSame(t, append(all[base:first-1:first-1], entries(first, 5, 5)...), l.after(base, l.lastIndex()), at)
		}
	}
}

func TestLog_CompactedEntriesMatch(t *testing.T) {
	l := newLog(Entry{Index: 3, Term: 2}, entries(4, 2))
	require.True(t, l.has(0, 0))
	require.True(t, l.has(2, 1))
	require.True(t, l.has(2, 9), "compacted entries are committed, so they match in every term")
	require.False(t, l.has(3, 1), "the term of the last compacted entry is known")
	_, ok := l.term(2)
	require.False(t, ok)
}

func TestLog_OnDiskContinuesSnapshot(t *testing.T) {
	position := Entry{Index: 3, Term: 2}
	for name, bad := range map[string][]Entry{
		"gap":                      entries(5, 2),
		"ends before the snapshot": entries(1, 1, 1),
		"conflicts with snapshot":  entries(1, 1, 1, 3, 3),
		"older term than snapshot": entries(4, 1),
		"gap after the snapshot":   append(entries(2, 2, 2), entries(5, 2)...),
	} {
		require.Panics(t, func() { newLog(position, bad) }, name)
	}
	for _, tt := range []struct {
		log  []Entry
		base Index
	}{
		{nil, 3},
		{entries(4, 2, 5), 3},
		{entries(3, 2, 2, 5), 3},
		{entries(1, 1, 1, 2), 1}, // not compacted yet
		{append([]Entry{{}}, entries(1, 1, 1, 2, 2, 5)...), 0},
	} {
		l := newLog(position, tt.log)
		require.Equal(t, tt.base, l.base(), "%v", tt.log)
		require.Equal(t, max(3, lastEntry(tt.log).Index), l.lastIndex())
		require.Empty(t, l.entries[0].Command)
		require.Empty(t, l.takeUnstable())
	}
}

func TestFindConflict_StopsAtCompactedEntries(t *testing.T) {
	for _, tt := range []struct {
		index     Index
		term      Term
		want      Index
		wantsTerm Term
	}{
		{6, 3, 6, 3},
		{6, 2, 5, 2},
		{5, 9, 5, 2},
		{4, 2, 4, 2}, // the last compacted entry
		{6, 1, 3, 1}, // all entries are newer: retry at 3 or before
		{4, 1, 3, 1},
		{3, 1, 3, 1},
		{2, 9, 2, 9},
		{0, 0, 0, 0},
	} {
		l := newLog(Entry{Index: 4, Term: 2}, entries(5, 2, 3))
		index, term := l.findConflictByTerm(tt.index, tt.term)
		require.Equal(t, tt.want, index, "%+v", tt)
		require.Equal(t, tt.wantsTerm, term, "%+v", tt)
	}
}

func TestLog_TailIsLimitedInBytes(t *testing.T) {
	for _, tt := range []struct {
		index Index
		limit int
		want  Index
	}{
		{7, 0, 6}, // 7 has no command
		{6, 0, 6},
		{6, 4, 6},
		{6, 5, 5},
		{6, 9, 5},
		{6, 10, 4},
		{7, 10, 4},
		{6, 14, 4},
		{6, 15, 3}, // all entries
		{6, 1000, 3},
		{3, 1000, 3},
		{4, 0, 4},
		{4, 5, 3},
	} {
		l := newLog(Entry{Index: 3, Term: 1}, append(entries(4, 1, 1, 1), noop(7, 1)))
		require.Equal(t, tt.want, l.compactIndex(tt.index, tt.limit), "%+v", tt)
	}
}

func TestLog_CompactionKeepsLastPosition(t *testing.T) {
	all := entries(1, 1, 1, 2, 2, 3, 3)
	l := newLog(Entry{}, all)
	for _, index := range []Index{2, 3, 3, 6} {
		must := rule.New(t, "a compacted log begins with the position of the last entry that it has removed (§7)").
			Given("l.entries", "%v", l.entries).
			Given("compact", "up to index %d", index)

		l.compact(index)
		rule.Equal(must, "l.entries", positions(all[index-1:]), positions(l.entries))
		require.True(must, len(l.entries[0].Command) == 0, "l.entries[0] has a command; only its position must stay")
		requireSame(must, all[index:], l.entries[1:], "the entries after it must keep their commands:")
	}
}

func TestLog_CompactionFreesMemory(t *testing.T) {
	must := rule.New(t, "compaction copies the rest of the log, and changes nothing else").
		Given("log", "1 1 1 1 1 1, saved up to 5").
		Given("compact", "up to index 3")
	l := newLog(Entry{}, entries(1, 1, 1, 1, 1, 1))
	l.append(entries(6, 1)...)
	old := l.entries
	before := slices.Clone(old)

	l.compact(3)
	require.False(must, &old[3] == &l.entries[0], "the log still uses its old array, so that can never be freed")
	require.True(must, cmp.Equal(before, old), "compact changed the old array, which messages may still use")
	require.True(must, cap(l.entries) <= 8, "the new array has room for %d entries; it needs 4", cap(l.entries))
	rule.Equal(must, "what remains to be saved", entries(6, 1), l.takeUnstable())
}
