package exercise

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

func TestConfirm_SharesOneSolutionUntilClose(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)
	b, err := NewBuild(w.Stages[0])
	require.NoError(t, err)
	var solutions []*Build
	b.withSolution = func() (*Build, error) {
		solution, err := NewBuild(b.stage)
		solutions = append(solutions, solution)
		return solution, err
	}

	broken := buildError{goArgs: []string{"list", "errors"}} // a command that succeeds quickly
	for range 2 {
		require.Equal(t, broken, b.Confirm(t.Context(), broken))
	}

	require.Len(t, solutions, 1)
	require.DirExists(t, solutions[0].temp)
	require.NoError(t, b.Close())
	require.NoDirExists(t, solutions[0].temp)
}
