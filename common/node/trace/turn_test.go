package trace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// report returns a Report for a node with two log entries and an unchanged status.
func report() Report {
	state := State{Node: "n1", Role: "follower", LastIndex: 2}
	log := []Position{{1, 1}, {2, 1}}
	return Report{
		Before: state,
		After:  state,
		Log:    log,
		Entry:  func(i int) Entry { return Entry{Position: log[i]} },
		Store:  func() Store { return Store{} },
		Detail: func() Detail { return Detail{Progress: []Progress{{Node: "n2", NextIndex: 3}}} },
		Timer:  Timer{Timeout: 300},
	}
}

// end finishes a turn and returns its event, or the zero Event if none was emitted.
func end(turn *Turn, r Report) (event Event) {
	turn.End(r, func(e Event) { event = e })
	return event
}

func TestTurn_ReportsOnlyWhatIsNew(t *testing.T) {
	var turn Turn
	first := end(&turn, report())
	require.Len(t, first.Entries, 2)
	require.NotNil(t, first.Store)
	require.Empty(t, first.String())

	require.Zero(t, end(&turn, report()), "a tick")

	turn.Input(Received(Message{Kind: AppendEntries}))
	heartbeat := end(&turn, report())
	require.Equal(t, Event{Node: "n1", Clock: heartbeat.Clock, Minor: true, Timer: report().Timer}, heartbeat)

	turn.Input(Received(Message{Kind: RequestVoteReply}))
	vote := end(&turn, report())
	require.NotNil(t, vote.Detail, "a vote changes the tally")
	require.Empty(t, vote.Entries)

	turn.Input(Received(Message{From: "n2", Kind: AppendEntriesReply, Fields: Fields{Success: true, Index: 2}}))
	require.NotNil(t, end(&turn, report()).Detail, "a reply raises matchIndex, and the core gives no reason")

	turn.PersistEntries(1, func(int) Entry { return report().Entry(1) })
	require.Equal(t, []Content{{Index: 2, Term: 1, Text: "no-op"}}, end(&turn, report()).Entries, "a replaced entry")
}

func TestTurn_ShowsOnlyFirstEntries(t *testing.T) {
	for extra, note := range map[int]string{0: "", 1: "and 1 more", 3: "and 3 more"} {
		var turn Turn
		turn.PersistEntries(MaxEntries+extra, func(i int) Entry {
			require.Less(t, i, MaxEntries)
			return Entry{Position: Position{Index: uint64(i + 1), Term: 2}}
		})
		require.Regexp(t, `^1@2 no-op .* 8@2 no-op `+note+`$`, end(&turn, report()).Persist)
	}
}

func TestEntry_NamesTheStepOfAChange(t *testing.T) {
	old := []string{"n1", "n2"}
	for want, c := range map[string]Config{
		"members n1 n2":                               {Voters: old},
		"members n1 n2, learners n3":                  {Voters: old, Next: []string{"n1", "n2", "n3"}},
		"members n1 n2, leaving n1":                   {Voters: old, Next: []string{"n2"}},
		"members n1 n2, learners n2, leaving n2":      {Voters: old, Next: []string{"n1", "n2#5f0c9a17e2b4d638"}},
		"joint: old members n1 n2, new members n2 n3": {Voters: old, Next: []string{"n2", "n3"}, Joint: true},
	} {
		require.Equal(t, "7@2 "+want, Entry{Position: Position{Index: 7, Term: 2}, Config: &c}.String())
	}
}

func TestEntry_DescribesItsCommand(t *testing.T) {
	for want, e := range map[string]Entry{
		`7@2 no-op`:          {},
		`7@2 "{}"`:           {Command: []byte("{}")},
		`7@2 register`:       {Request: &Request{Op: "register"}},
		`7@2 cas x absent 5`: {Request: &Request{Op: "cas", Key: "x", Value: new("5")}},
		`7@2 cas x "" "a b"`: {Request: &Request{Op: "cas", Key: "x", Expect: new(""), Value: new("a b")}},
	} {
		e.Position = Position{Index: 7, Term: 2}
		require.Equal(t, want, e.String())
	}
}
