package trace

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
)

func exampleEvent() Event {
	received := Message{From: "n1", To: "n2", Text: "t1 append prev=1@1 [2@1] commit=1"}
	return Event{
		Node:    "n2",
		Inputs:  []Input{Received(received), {Kind: "tick"}, {Kind: "tick"}},
		Before:  State{"n2", "follower", 1, "", 1, 1, 0, 0},
		After:   State{"n2", "follower", 1, "n1", 2, 1, 1, 1},
		Because: []Reason{{Text: "commitIndex rises from 0 to 1"}},
		Persist: `2@1 "x=1"`,
		Send: []Message{
			{From: "n2", To: "n1", Text: "t1 appended 2", Fate: "LOST"},
			{From: "n2", To: "n3", Text: "t1 nothing"},
		},
		Commit: Positions([]Position{{1, 1}}),
		Log:    Positions([]Position{{1, 1}, {2, 1}}),
	}
}

func TestEvent_TextIsAligned(t *testing.T) {
	require.Equal(t, `n2   recv      n1 t1 append prev=1@1 [2@1] commit=1
     tick      (2 times)
     before    follower t1           last=1@1 commit=0 applied=0
     after     follower t1 leader=n1 last=2@1 commit=1 applied=1
     because   commitIndex rises from 0 to 1
     persist   2@1 "x=1"
     send      n1 t1 appended 2 LOST
     send      n3 t1 nothing
     commit    1@1
     log       1..2@1
`, exampleEvent().String())
}

func TestEvent_JSONIsOneLine(t *testing.T) {
	line := exampleEvent().Line()
	require.Equal(t, `{"node":"n2","inputs":[{"kind":"recv",`+
		`"message":{"from":"n1","to":"n2","text":"t1 append prev=1@1 [2@1] commit=1"}},`+
		`{"kind":"tick"},{"kind":"tick"}],`+
		`"before":{"node":"n2","role":"follower","term":1,"last_index":1,"last_term":1,"commit_index":0,`+
		`"applied_index":0},`+
		`"after":{"node":"n2","role":"follower","term":1,"leader":"n1","last_index":2,"last_term":1,`+
		`"commit_index":1,"applied_index":1},`+
		`"because":[{"text":"commitIndex rises from 0 to 1"}],`+
		`"send":[{"from":"n2","to":"n1","text":"t1 appended 2","fate":"LOST"},`+
		`{"from":"n2","to":"n3","text":"t1 nothing"}],`+
		`"persist":"2@1 \"x=1\"","commit":"1@1","log":"1..2@1"}`+"\n", string(line))
	var back Event
	require.NoError(t, json.Unmarshal(line, &back))
	require.Empty(t, cmp.Diff(exampleEvent(), back))
}

func TestEvent_OmitsEmptyFields(t *testing.T) {
	require.Equal(t, "n1   crash\n", Event{Node: "n1", Inputs: []Input{{Kind: "crash"}}}.String())
	require.Equal(t, `{"node":"n1","inputs":[{"kind":"crash"}]}`+"\n",
		string(Event{Node: "n1", Inputs: []Input{{Kind: "crash"}}}.Line()))
	require.Empty(t, Event{Node: "n1"}.String())
}

func TestEvent_PrintsUnchangedStateOnce(t *testing.T) {
	s := State{"leader", "leader", 3, "leader", 7, 2, 5, 4}
	require.Equal(t, `leader time      1s
       tick
       unchanged leader t3 leader=leader last=7@2 commit=5 applied=4
`, Event{Uptime: new(time.Second), Node: "leader", Inputs: []Input{{Kind: "tick"}}, Before: s, After: s}.String())
}

func TestEvent_PrintsSingleState(t *testing.T) {
	s := State{Node: "n1", Role: "follower"}
	require.Equal(t, "n1   after     follower t0 last=0@0 commit=0 applied=0\n", Event{Node: "n1", After: s}.String())
	require.Equal(t, "n1   before    follower t0 last=0@0 commit=0 applied=0\n", Event{Node: "n1", Before: s}.String())
}

func TestEvent_PrintsIdenticalReasonsOnce(t *testing.T) {
	e := Event{Node: "n1", Because: Reasons([]string{"a", "b", "a", "a"})}
	require.Equal(t, "n1   because   a\n     because   b\n", e.String())
	require.Len(t, e.Because, 4, "the event itself is left alone")
}

func TestPositions_FormatsRangesPerTerm(t *testing.T) {
	for _, c := range []struct {
		positions []Position
		want      string
	}{
		{nil, ""},
		{[]Position{{1, 1}}, "1@1"},
		{[]Position{{1, 1}, {2, 1}, {3, 1}, {4, 4}, {5, 5}, {6, 5}}, "1..3@1 4@4 5..6@5"},
		{[]Position{{3, 1}, {5, 1}, {6, 1}}, "3@1 5..6@1"}, // gaps are visible
		{[]Position{{3, 1}, {3, 1}}, "3@1 3@1"},
	} {
		require.Equal(t, c.want, Positions(c.positions))
	}
}

// hostile returns an event whose string fields are filled with s.
func hostile(s string) Event {
	e := Event{
		Node:    s,
		Before:  State{s, s, 1, s, 1, 1, 1, 1},
		After:   State{s, s, 2, s, 1, 1, 1, 1},
		Persist: s,
		Commit:  s,
		Log:     s,
		Detail:  &Detail{Config: Config{Voters: []string{s}}, VotedFor: s, Progress: []Progress{{Node: s}}},
		Entries: []Content{{Text: s, Config: &Config{Next: []string{s}}}},
		Store:   new(NewStore(map[string]string{s: s}, false)),
	}
	for i := range 100 {
		m := Message{From: s, To: s, Text: fmt.Sprint(i) + s, Fate: s}
		e.Inputs = append(e.Inputs, Input{Kind: s, Message: &m})
		e.Because = append(e.Because, Reason{Text: m.Text})
		e.Send = append(e.Send, m)
	}
	return e
}

// A peer can put arbitrary text into a trace, so that text must not be able to control the terminal or inject lines.
func TestEvent_EscapesControlCharacters(t *testing.T) {
	for _, s := range []string{
		"\n", "\r", "\t", "\x00", "\x1b[2J", "\u009b2J", // U+009B is the single-character form of ESC [
		"\u2028", "\u202e", "\u200b", "\ufeff", "\xff\xfe", "\x7f",
	} {
		e := hostile("a" + s + "b")
		for _, printed := range []string{e.String(), string(e.Line())} {
			for line := range strings.Lines(printed) {
				line, ended := strings.CutSuffix(line, "\n")
				require.True(t, ended)
				require.True(t, utf8.ValidString(line))
				for _, r := range line {
					require.True(t, strconv.IsPrint(r), "%q has %q", line, r)
				}
			}
		}
		require.Equal(t, 1, strings.Count(string(e.Line()), "\n"))
		require.Equal(t, strings.Count(hostile("ab").String(), "\n"), strings.Count(e.String(), "\n"))
	}
}

func TestEvent_EscapesLikeGoStrings(t *testing.T) {
	require.Equal(t, `n1   persist   "\x1b[2J\xff\u202e" é`+"\n",
		Event{Node: "n1", Persist: "\"\x1b[2J\xff\u202e\" é"}.String())
}

func TestEvent_LengthIsBounded(t *testing.T) {
	for _, s := range []string{strings.Repeat("a", 1<<14), strings.Repeat("\x00", 1<<14), strings.Repeat("語", 1<<14)} {
		e := hostile(s)
		lines := 0
		for line := range strings.Lines(e.String()) {
			lines++
			require.LessOrEqual(t, utf8.RuneCountInString(line), 300)
		}
		require.LessOrEqual(t, lines, 110)
		require.Less(t, len(e.Line()), 96<<10)
	}
}

func TestEvent_KeepsEndOfLongLog(t *testing.T) {
	var all []Position
	for i := range uint64(100) {
		all = append(all, Position{i + 1, i + 1})
	}
	said := Event{Node: "n1", Log: Positions(all)}.String()
	require.Regexp(t, `^n1   log       \.\.\. \d+@\d+ .* 99@99 100@100\n$`, said)
	require.LessOrEqual(t, len(said), 180)
	require.Equal(t, "n1   log       1..100@1\n", Event{Node: "n1", Log: "1..100@1"}.String())
}

func TestClean_ShortensOnlyBeyondLimits(t *testing.T) {
	_, more := first(make([]int, maxItems))
	require.Empty(t, more)
	_, more = first(make([]int, maxItems+1))
	require.Equal(t, "and 1 more", more)

	longest := strings.Repeat("x", maxText)
	require.Equal(t, longest, line(longest))
	require.Equal(t, longest+"...", line(longest+"x"))
	require.Equal(t, longest, tail(longest))
	require.Equal(t, "... y", tail(longest[1:]+" y"))

	shown := strings.Repeat("x", MaxShown)
	require.Equal(t, shown, word(shown))
	require.Equal(t, `"`+shown+`"...`, word(shown+"x"))
}

func TestNewStore_KeepsMaxKeys(t *testing.T) {
	values := map[string]string{}
	for i := range MaxKeys {
		values[strconv.Itoa(i)] = ""
	}
	require.False(t, NewStore(values, false).More)

	values["one too many"] = ""
	require.True(t, NewStore(values, false).More)
	require.Len(t, NewStore(values, false).Pairs, MaxKeys)
}

func TestLastThatFit_CountsEveryByte(t *testing.T) {
	const size = len(`"a","b",`)

	require.Equal(t, []string{"a", "b"}, LastThatFit([]string{"a", "b"}, size))
	require.Equal(t, []string{"b"}, LastThatFit([]string{"a", "b"}, size-1))
}

func TestEvent_CountsOmittedItems(t *testing.T) {
	require.Contains(t, hostile("x").String(), "     because   and 68 more\n")
	require.Contains(t, hostile("x").String(), "     send      ... and 68 more\n")
	require.Contains(t, hostile("x").String(), "     ...       and 68 more\n")
	require.Equal(t, "n1   persist   "+strings.Repeat("é", 160)+"...\n",
		Event{Node: "n1", Persist: strings.Repeat("é", 161)}.String())
}

func TestEvent_TextHasNamesAndJSONHasIDs(t *testing.T) {
	const id = "n1#5f0c9a17e2b4d638"
	e := Event{Node: id, Inputs: []Input{Received(Message{From: id})}, After: State{Node: id, Leader: id},
		Because: []Reason{{Text: "voted for " + id}}, Send: []Message{{From: id, To: id}}}
	require.NotContains(t, e.String(), "#")
	require.Contains(t, e.String(), "leader=n1")
	require.Equal(t, 6, strings.Count(string(e.Line()), `"`+id+`"`))
}

func TestReasons_HaveRuleAndSection(t *testing.T) {
	for text, want := range map[string]Reason{
		"commitIndex rises":        {Text: "commitIndex rises"},
		"§5.4.2: too old":          {Section: "§5.4.2", Text: "too old"},
		"2. (§5.3) no entry":       {Rule: "2.", Section: "§5.3", Text: "no entry"},
		"7. 8. (§7) replaced":      {Rule: "7. 8.", Section: "§7", Text: "replaced"},
		"ignored: late":            {Rule: "ignored", Text: "late"},
		"ignored (D§4.2.3): alive": {Rule: "ignored", Section: "D§4.2.3", Text: "alive"},
		"refused: committed":       {Rule: "refused", Text: "committed"},
		"§5 says so":               {Text: "§5 says so"},
	} {
		require.Equal(t, []Reason{want}, Reasons([]string{text}))
		require.Equal(t, text, want.String())
	}
}

func TestNewStore_LongValuesStillDiffer(t *testing.T) {
	long := strings.Repeat("x", 1000)
	pairs := NewStore(map[string]string{"a": long + "1", "b": long + "2"}, false).Pairs
	require.NotEqual(t, pairs[0].Value, pairs[1].Value)
	require.Less(t, len(pairs[0].Value), 2*MaxShown)
}
