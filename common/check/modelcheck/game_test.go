package modelcheck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func play(t *testing.T, g Game, moves ...string) Game {
	t.Helper()
	for _, text := range moves {
		m, possible := g.Find(text)
		require.True(t, possible, text)
		g = g.Play(m)
	}
	return g
}

func TestGame_RemembersLeaderThatHasGone(t *testing.T) {
	g := play(t, NewGame(newVoters(true), 3, nil),
		"timeout n1", "timeout n2", "deliver n1 n3", "deliver n3 n1", "restart n1", "deliver n2 n3")
	require.Empty(t, g.Violation)

	g = play(t, g, "deliver n3 n2")
	require.Equal(t, "Election Safety (§5.2): n1 and n2 were both elected in term 1.", g.Violation)
	require.Empty(t, g.Moves())
}

func TestGame_MessagesCanOvertake(t *testing.T) {
	waiting := play(t, NewGame(newVoters(false), 2, nil), "timeout n1", "timeout n1")
	termOfN2 := func(moves ...string) uint64 { return play(t, waiting, moves...).Board().Nodes[1].Memory.Term }

	require.EqualValues(t, 2, termOfN2("deliver n1 n2 2"))
	require.EqualValues(t, 2, termOfN2("drop n1 n2", "deliver n1 n2"))
	require.EqualValues(t, 1, termOfN2("deliver n1 n2"))
}

func TestGame_SolveFindsFewestMoves(t *testing.T) {
	g := NewGame(newVoters(true), 3, nil)
	solution := g.Solve(100_000)
	require.Len(t, solution, 6)
	require.NotEmpty(t, play(t, g, solution...).Violation)
}
