package wording

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
)

func TestLogTable_ComparesTerms(t *testing.T) {
	commit := func(index string) map[string]any {
		return map[string]any{"role": "follower", "commit_index": json.Number(index)}
	}
	leader := commit("2")
	leader["role"] = "leader"
	require.Equal(t, strings.TrimPrefix(`
index  1  2  3  4
n1     1  1| 3  3  leader
n2     1| 1
n3                 dead
n4        1  2  2
| ends the entries that a node knows to be committed`, "\n"), LogTable([]Row{
		{"n1", Running, leader, []string{"1@1 no-op", "2@1 put x 1", "3@3 no-op", "4@3 put x 2"}},
		{"n2", Running, commit("1"), []string{"1@1 no-op", "2@1 put x 1"}},
		{"n3", "dead", nil, nil},
		{"n4", Running, commit("0"), []string{"2@1 put x 1", "3@2 no-op", "4@2 put x 3"}},
	}))

	var long []string
	for i := 1; i <= 120; i++ {
		long = append(long, fmt.Sprintf("%d@%d put x y", i, i))
	}
	table := LogTable([]Row{{"n1", Running, leader, long}, {"n2", "dead", nil, nil}})
	for line := range strings.SplitSeq(table, "\n") {
		require.LessOrEqual(t, len(line), grammar.ScreenWidth)
	}
	require.Contains(t, table, " 119  120\n", "the last entries")
	require.Equal(t, "no node that runs has any entries", LogTable([]Row{{"n1", "dead", nil, nil}}))
}
