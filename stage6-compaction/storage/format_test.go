package storage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage6-compaction/raft"
)

// What a node saves on disk (Figure 2, persistent state).

func TestSave_KeepsBytesOfCommands(t *testing.T) {
	rule.Is(t, "a one-line JSON command is read back from the disk byte for byte, even if a JSON encoder would "+
		"format it differently")

	disk := memdisk.New(1)
	runSteps(t, disk, save(&raft.HardState{Term: 1}, oddEntries()...))

	_, got := mustOpen(t, disk)
	require.Equal(t, oddEntries(), got.entries)
}

// oddEntries returns entries whose commands a JSON library might rewrite or reject.
func oddEntries() (entries []raft.Entry) {
	for i, command := range []string{
		"{ \"a\" :\t[1 ,\r2] }",
		`"\u0041\/\n\u00E9"`,
		"\"<&>\u2028\"",
		"\"\xff\xc0\"",
		`"\ud800"`,
		`{"b":1,"a":2,"a":3}`,
		`[1.0,-0,1E+400]`,
		`null`,
		`""`,
		`{}`,
		`7`, // the shortest possible command
	} {
		entries = append(entries, raft.Entry{Index: raft.Index(i + 1), Term: 1, Command: []byte(command)})
	}
	return entries
}
