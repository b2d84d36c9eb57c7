package seeded

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFor_DependsOnlyOnSeedAndName(t *testing.T) {
	alone := New(1).For("disk", "n1")
	first := alone.Uint64()
	second := alone.Uint64()

	g := New(1)
	require.Equal(t, first, g.For("disk", "n1").Uint64())
	require.NotEqual(t, first, g.For("disk", "n2").Uint64())
	require.Equal(t, second, g.For("disk", "n1").Uint64())
	require.NotEqual(t, first, New(2).For("disk", "n1").Uint64())
}

func TestIntNFor_KeepsRangesApart(t *testing.T) {
	busy := New(1).IntNFor("n1")
	busy(10)

	require.Equal(t, New(1).IntNFor("n1")(1<<30), busy(1<<30))
}
