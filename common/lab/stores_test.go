package lab

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/trace"
)

// alike returns stores that have the same 40 keys, k00 to k39.
func alike(count int) (stores []*store) {
	values := map[string]string{}
	for i := range 40 {
		values[fmt.Sprintf("k%02d", i)] = "1"
	}
	for range count {
		stores = append(stores, &store{values: maps.Clone(values)})
	}
	return stores
}

func TestChooseKeys_ShowsDifferenceOfEveryNode(t *testing.T) {
	stores := alike(4)
	for i := range 2 * trace.MaxKeys { // one node's differences alone would fill the list
		stores[1].values[fmt.Sprintf("k%02d", i)] = "2"
	}
	stores[2].values["k38"] = "2"
	stores[3].values["z"] = ""

	keys := chooseKeys(stores)

	require.Len(t, keys, trace.MaxKeys)
	require.Subset(t, keys, []string{"k00", "k38", "z"})
}

func TestExcerpt_CallsKeyAbsentOnlyIfWholeStoreWasRead(t *testing.T) {
	s := alike(1)[0]
	keys := []string{"k00", "z"}

	require.Equal(t, trace.Store{Pairs: []trace.Pair{{Key: "k00", Value: "1"}}, More: true}, s.excerpt(keys).Store)
	require.Equal(t, []string{"z"}, s.excerpt(keys).Absent)

	s.more = true
	require.Empty(t, s.excerpt(keys).Absent)
}
