package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfig_MajorityIsMoreThanHalf(t *testing.T) {
	for _, tt := range []struct {
		reached []Index
		want    Index
	}{
		{[]Index{5}, 5},
		{[]Index{5, 3}, 3},
		{[]Index{5, 3, 4}, 4},
		{[]Index{5, 5, 0}, 5},
		{[]Index{5, 5, 3, 3}, 3}, // two of four aren't a majority
		{[]Index{5, 4, 4, 0}, 4},
		{[]Index{9, 8, 3, 2, 1}, 3},
		{[]Index{9, 9, 9, 2, 2, 2}, 2},
		{[]Index{7, 6, 5, 4, 3, 2, 1}, 4},
		{[]Index{11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1}, 6},
	} {
		ids := nodeIDs(len(tt.reached))
		given := slices.Clone(tt.reached)
		for range tt.reached { // in any order
			reached := func(id string) Index { return given[slices.Index(ids, id)] }
			require.Equal(t, tt.want, newConfig(ids).quorumIndex(reached), "%v", given)
			given = append(given[1:], given[0])
		}
	}
}

func TestConfig_OrderOfNodesDoesNotMatter(t *testing.T) {
	given := []string{"n3", "n1", "n2"}
	require.Equal(t, newConfig(nodeIDs(3)), newConfig(given))
	require.Equal(t, []string{"n3", "n1", "n2"}, given, "the argument must stay unsorted")
	require.True(t, newConfig(given).has("n2"))
	require.False(t, newConfig(given).has("n4"))
	require.False(t, newConfig(given).has(None))
}
