package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"raftworkbook/common/node/files"
	"raftworkbook/stage5-election/api"
	stage5 "raftworkbook/stage5-election/raft"
	"raftworkbook/stage5-election/storage"
)

func TestLog_RestartFindsWhatWasAcknowledged(t *testing.T) {
	n := newSoleLeader(t)
	for _, value := range []string{"1", "2"} {
		resp := begin(n, api.Request{ID: 1, Op: api.Put, Key: "x", Value: &value})
		require.NoError(t, n.handleReady())
		require.True(t, resp.OK)
	}
	require.NoError(t, n.disk.Close())

	got, err := reopen(t, files.OS{}, n.data, "n1")

	require.NoError(t, err)
	want := contents{term: 1, vote: "n1", commit: 2, entries: []string{"1@1 no-op", "2@1 put x 1", "3@1 put x 2"}}
	require.Equal(t, want, got)
}

func TestLog_DamageToAcknowledgedWriteIsRefused(t *testing.T) {
	n := newSoleLeader(t)
	begin(n, api.Request{ID: 1, Op: api.Delete, Key: "x"})
	require.NoError(t, n.handleReady())
	require.NoError(t, n.disk.Close())

	path := filepath.Join(n.data, "wal/raft.log")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	clear(text[bytes.LastIndex(text, []byte(`{"entries"`)):])
	require.NoError(t, os.WriteFile(path, text, 0o600))

	_, err = reopen(t, files.OS{}, n.data, "n1")
	require.ErrorContains(t, err, "in data that was already synced")
}

func TestLog_DeletedLogAcknowledgesNothing(t *testing.T) {
	n := newSoleLeader(t)
	if err := os.RemoveAll(n.data); err != nil {
		t.Skip("this system doesn't delete an open file:", err)
	}

	resp := begin(n, api.Request{ID: 1, Op: api.Delete, Key: "x"})

	require.ErrorContains(t, n.handleReady(), "the log was deleted")
	require.False(t, resp.OK)
}

func TestLog_NameIsSyncedAtStartup(t *testing.T) {
	dir := t.TempDir()
	for _, log := range []string{"a new log", "an existing log"} {
		var sys watchedSystem
		_, err := reopen(t, &sys, dir, "n1")
		require.NoError(t, err)
		require.Subset(t, sys.synced, []string{dir, filepath.Join(dir, "wal")}, log)
	}
}

// If the first case fails, users are locked out of their data.
func TestLog_MarkAndEntriesHaveADefinedFormat(t *testing.T) {
	const mark = "etcd-raft 2 n1=127.0.0.1:7101/127.0.0.1:7001,n2=127.0.0.1:7102/127.0.0.1:7002"
	for _, c := range []struct{ mark, command, refusal string }{
		{mark: mark, command: `{"commit":1,"data":""}`},
		{mark: mark, command: `{"commit":1,"data":"","kind":"secret"}`, refusal: "upgrade this node"},
		{mark: "etcd-raft 3", refusal: "uses format 3, but this program reads format 2"},
		{mark: "0123456789abcdef", refusal: "contains a log written by a stage"},
	} {
		dir := t.TempDir()
		disk, _, err := storage.Open(files.OS{}, filepath.Join(dir, "wal"), c.mark, "n1")
		require.NoError(t, err)
		entry := stage5.Entry{Index: 1, Term: 1, Command: []byte(c.command)}
		require.NoError(t, disk.Save(&stage5.HardState{Term: 1, VotedFor: "n2"}, []stage5.Entry{entry}))
		require.NoError(t, disk.Close())

		got, err := reopen(t, files.OS{}, dir, "n1,n2")

		if c.refusal == "" {
			require.NoError(t, err)
			require.Equal(t, contents{term: 1, vote: "n2", commit: 1, entries: []string{"1@1 no-op"}}, got)
		} else {
			require.ErrorContains(t, err, c.refusal)
			require.NotContains(t, err.Error(), "secret")
		}
	}
}

// newSoleLeader returns the leader of a new cluster of one.
func newSoleLeader(t *testing.T) *etcdRaft {
	n := newNode(t, "n1")
	n.pending = map[uint64]request{}
	require.NoError(t, n.core.Campaign())
	require.NoError(t, n.handleReady())
	return n
}

// contents describes what a node has loaded from its log.
type contents struct {
	term    uint64
	vote    string
	commit  uint64
	entries []string
}

// reopen returns what n1 of the given cluster finds in dir when it starts.
func reopen(t *testing.T, sys files.System, dir, cluster string) (contents, error) {
	n := unopened(t, dir, cluster)
	if err := n.openLog(sys); err != nil {
		return contents{}, err
	}
	require.NoError(t, n.disk.Close())

	hard, _, err := n.log.InitialState()
	require.NoError(t, err)
	var entries []*raftpb.Entry
	if n.lastIndex() > 0 {
		entries, err = n.log.Entries(1, n.lastIndex()+1, math.MaxUint64)
		require.NoError(t, err)
	}
	return n.describe(hard, entries), nil
}

func (c config) describe(hard *raftpb.HardState, entries []*raftpb.Entry) contents {
	found := contents{term: hard.GetTerm(), vote: c.name(hard.GetVote()), commit: hard.GetCommit()}
	for _, e := range entries {
		found.entries = append(found.entries, traceEntry(e).String())
	}
	return found
}

// A watchedSystem records the directories that it syncs. It can also end the program's work at one of its steps, as a
// kill would.
type watchedSystem struct {
	files.OS
	synced []string
	steps  int
	killAt int // the first step that fails, or 0 for none
}

func (s *watchedSystem) step(do func() error) error {
	s.steps++
	if s.killAt > 0 && s.steps >= s.killAt {
		return fmt.Errorf("killed at step %d", s.killAt)
	}
	return do()
}

func (s *watchedSystem) SyncDir(dir string) error {
	s.synced = append(s.synced, filepath.Clean(dir))
	return s.step(func() error { return nil })
}

func (s *watchedSystem) Mkdir(dir string) error {
	return s.step(func() error { return s.OS.Mkdir(dir) })
}

func (s *watchedSystem) Rename(from, to string) error {
	return s.step(func() error { return s.OS.Rename(from, to) })
}

func (s *watchedSystem) Remove(name string) error {
	return s.step(func() error { return s.OS.Remove(name) })
}
