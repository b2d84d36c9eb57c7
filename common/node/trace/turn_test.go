package trace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTurn_ShowsOnlyFirstEntries(t *testing.T) {
	var turn Turn
	turn.Input(Input{Kind: "recv", From: "n1"})
	turn.PersistVote("")
	turn.Commit(nil)
	require.False(t, turn.Notable())

	turn.PersistEntries(MaxEntries+3, func(i int) Entry {
		require.Less(t, i, MaxEntries)
		return Entry{Position: Position{Index: uint64(i + 1), Term: 2}}
	})
	require.True(t, turn.Notable())
	require.Regexp(t, `^1@2 no-op .* 8@2 no-op and 3 more$`, turn.Event(0, State{}, State{}, nil).Persist)
}

func TestEntry_DescribesItsCommand(t *testing.T) {
	for want, e := range map[string]Entry{
		`7@2 no-op`:          {},
		`7@2 "{}"`:           {Command: []byte("{}")},
		`7@2 register`:       {Request: &Request{Op: "register"}},
		`7@2 cas x "" "a b"`: {Request: &Request{Op: "cas", Key: "x", Expect: new(""), Value: new("a b")}},
	} {
		e.Position = Position{Index: 7, Term: 2}
		require.Equal(t, want, e.String())
	}
}
