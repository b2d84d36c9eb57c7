package wording

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
)

func TestLogTable_ComparesTerms(t *testing.T) {
	commit := func(index uint64) (s wire.Status) {
		s.Role.Value = "follower"
		s.CommitIndex.Value = index
		return s
	}
	leader := commit(2)
	leader.Role.Value = "leader"
	require.Equal(t, strings.TrimPrefix(`
index  1  2  3  4
n1     1  1| 3  3  leader
n2     1| 1
n3                 dead
n4        1  2  2
| marks the last entry that a node knows is committed`, "\n"), LogTable([]Row{
		{"n1", Running, leader, []string{"1@1 no-op", "2@1 put x 1", "3@3 no-op", "4@3 put x 2"}},
		{"n2", Running, commit(1), []string{"1@1 no-op", "2@1 put x 1"}},
		{"n3", "dead", wire.Status{}, nil},
		{"n4", Running, commit(0), []string{"2@1 put x 1", "3@2 no-op", "4@2 put x 3"}},
	}))

	compacted := commit(2)
	compacted.LastIndex.Value = 2
	require.Contains(t, LogTable([]Row{{"n1", Running, compacted, []string{"2@1 put x 1"}}}),
		"\nblanks at the start of a row are entries that a snapshot has replaced")

	var long []string
	for i := 1; i <= 120; i++ {
		long = append(long, fmt.Sprintf("%d@%d put x y", i, i))
	}
	table := LogTable([]Row{{"n1", Running, leader, long}, {"n2", "dead", wire.Status{}, nil}})
	for line := range strings.SplitSeq(table, "\n") {
		require.LessOrEqual(t, len(line), grammar.ScreenWidth)
	}
	require.Contains(t, table, " 119  120\n", "the last entries")
	require.Equal(t, "no node has reported any log entries", LogTable([]Row{{"n1", "dead", wire.Status{}, nil}}))
}

func TestLogTable_SaysThatEntriesAreInSnapshots(t *testing.T) {
	var compacted wire.Status
	compacted.SnapshotIndex.Value = 3

	table := LogTable([]Row{{Node: "n1", State: "dead"}, {Node: "n2", State: Running, Status: compacted}})

	require.Equal(t, `all of the running nodes' entries are in their snapshots; type "log all" to see where those end`,
		table)
}

// A column appears if any node reports its field, even as zero or empty. The other nodes show a dash.
func TestStatus_TellsMissingFromZero(t *testing.T) {
	var reported wire.Status
	reported.Term.Present = true
	reported.Leader.Present = true

	table := Status(5, []Row{{Node: "n1", State: Running, Status: reported}, {Node: "n2", State: "dead"}}, nil)
	require.Equal(t, strings.TrimPrefix(`
node  process  term  leader
n1    running  0     -
n2    dead     -     -`, "\n"), table)
}
