package storage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage7-membership/raft"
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

func TestSaveIdentity_KeepsBytesOfCommands(t *testing.T) {
	rule.Is(t, "commands that are saved together with the node's identity come back byte for byte too")

	disk := memdisk.New(1)
	w, _ := mustOpen(t, disk)
	require.NoError(t, w.SaveIdentity(w.Identity(), raft.HardState{Term: 1}, oddEntries()))
	require.NoError(t, w.Close())

	_, got := mustOpen(t, disk)
	require.Equal(t, oddEntries(), got.entries)
}

func TestSave_KeepsConfiguration(t *testing.T) {
	rule.Is(t, "a configuration survives a restart, both in an entry and in a snapshot")

	disk := diskWithLog(t, logFile())
	config := &raft.Configuration{
		Voters: []raft.Member{{ID: "n1"}},
		Next:   []raft.Member{{ID: "n2", Peer: "p", Client: "c"}},
		Joint:  true,
	}

	runSteps(t, disk, save(&raft.HardState{Term: 2}, raft.Entry{Index: 1, Term: 2, Config: config}))
	require.Contains(t, readLines(t, disk, logPath), `"config":{"voters":[{"id":"n1"}],`+
		`"next":[{"id":"n2","peer":"p","client":"c"}],"joint":true}`)

	w, c := mustOpen(t, disk)
	require.Equal(t, config, c.entries[0].Config)

	snapshot := raft.Snapshot{LastIncludedIndex: 1, LastIncludedTerm: 2, Config: *config}
	require.NoError(t, w.Install(snapshot, nil, nil))
	require.NoError(t, w.Close())

	_, state, err := openState(disk)
	require.NoError(t, err)
	require.Equal(t, *config, state.Snapshot.Config)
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
