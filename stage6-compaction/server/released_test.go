package server

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/members"
	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/kv"
	"raftworkbook/stage6-compaction/raft"
	"raftworkbook/stage6-compaction/storage"
)

// A log that an earlier release wrote opens whole.

// If this test fails, users would lose data when they update. Fix the code, and leave the file in testdata as it is.
func TestReleased_LogOpensWhole(t *testing.T) {
	rule.Is(t, "everything that a released program has saved is read back with the same meaning")

	cluster, err := members.Parse("n1,n2,n3")
	require.NoError(t, err)

	_, saved, err := storage.Open(diskWith(t, "released.log"), "data", members.Fingerprint(cluster), "n1")
	require.NoError(t, err)

	require.EqualValues(t, 8, saved.Snapshot.LastIncludedIndex)
	require.EqualValues(t, 1, saved.Snapshot.LastIncludedTerm)
	requireReleasedStore(t, saved.Snapshot)
	require.Equal(t, raft.HardState{Term: 3, VotedFor: "n3"}, saved.HardState)
	require.Equal(t, []decodedEntry{
		{Index: 9, Term: 1, Write: numbered(6, api.Request{Op: api.Put, Key: "a", Value: new(releasedValue)})},
		{Index: 10, Term: 1, Write: numbered(7, api.Request{Op: api.Append, Key: "b", Value: new("1")})},
		{Index: 11, Term: 1, Write: numbered(8, api.Request{Op: api.CAS, Key: "b", Expect: new("1"), Value: new("")})},
		{Index: 12, Term: 1, Write: numbered(9, api.Request{Op: api.Delete, Key: "c", TimeoutMS: 900})},
		{Index: 13, Term: 2}, // replaced a put that n1 had saved in term 1
		{Index: 14, Term: 3},
	}, decodeEntries(t, saved.Entries))
}

// releasedValue is a value in the released log.
const releasedValue = "two\nlines, \"quotes\", <é>"

// releasedSession is the ID of the only session in the released log.
const releasedSession = 5674527082462656

// numbered returns r as the write with the given sequence number in that session.
func numbered(seq uint64, r api.Request) api.Request {
	r.Session = releasedSession
	r.Seq = seq
	r.Done = 2
	return r
}

// requireReleasedStore checks the keys and the session in the released log's snapshot.
func requireReleasedStore(t *testing.T, snapshot raft.Snapshot) {
	t.Helper()
	store := kv.New()
	require.NoError(t, store.Restore(uint64(snapshot.LastIncludedIndex), snapshot.Data))

	require.Equal(t, 2, store.Len())
	requireFound(t, "", store.Do(get("blank")))
	requireFound(t, releasedValue, store.Do(get("kept")))

	// A retry gets the saved response, whatever it asks for.
	retry := func(seq uint64) api.Response {
		return store.Apply(0, api.Request{Op: api.Delete, Key: "kept", Session: releasedSession, Seq: seq})
	}
	requireError(t, api.SessionExpired, retry(1)) // the client was done with this write
	require.Equal(t, api.Response{OK: true, Length: new(1)}, retry(2))
	require.Equal(t, api.Response{OK: true, Found: new(true), Value: new("1"), Swapped: new(false)}, retry(3))
	require.Equal(t, fail(api.TooLarge, "the value would be 131073 bytes long; the limit is 131072"), retry(4))
	require.Equal(t, api.Response{OK: true, Found: new(true)}, retry(5))
}

// A decodedEntry is a log entry whose command has been decoded.
type decodedEntry struct {
	Index raft.Index
	Term  raft.Term
	Write api.Request
}

// decodeEntries decodes the commands as a node does before it applies them. It leaves out the requests' IDs.
func decodeEntries(t *testing.T, entries []raft.Entry) (all []decodedEntry) {
	t.Helper()
	for _, e := range entries {
		decoded := decodedEntry{Index: e.Index, Term: e.Term}
		if len(e.Command) > 0 {
			r, isWrite := api.DecodeCommand(e.Command)
			require.True(t, isWrite, "a node must be able to apply %s", e.Command)
			r.ID = 0
			decoded.Write = r
		}
		all = append(all, decoded)
	}
	return all
}

// releasedSums holds the SHA-256 of each file in testdata as the released program wrote it.
var releasedSums = map[string]string{
	"released.log": "9c6ff110f30bc669252b38ba7790c5d73b13c713873a314c4a387fcff05f55d0",
}

// diskWith returns a disk whose directory "data" holds the named file from testdata as its log. It restores the empty
// lines with which the program had padded the file.
func diskWith(t *testing.T, name string) *memdisk.Disk {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)

	const releasedSize = 64 << 10
	text = append(text, bytes.Repeat([]byte("\n"), releasedSize-len(text))...)
	require.Equal(t, releasedSums[name], fmt.Sprintf("%x", sha256.Sum256(text)), "%s must not be changed", name)

	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("data"))
	file, err := disk.Create("data/raft.log")
	require.NoError(t, err)
	_, err = file.WriteAt(text, 0)
	require.NoError(t, err)
	return disk
}
