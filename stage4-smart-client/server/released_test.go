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
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
	"raftworkbook/stage4-smart-client/storage"
)

// A log that an earlier release wrote opens whole.

// If this test fails, users would lose data when they update. Fix the code, and leave the file in testdata as it is.
func TestReleased_LogOpensWhole(t *testing.T) {
	rule.Is(t, "everything that a released program has saved is read back with the same meaning")

	cluster, err := members.Parse("n1,n2,n3")
	require.NoError(t, err)

	_, saved, err := storage.Open(diskWith(t, "released.log"), "data", members.Fingerprint(cluster), "n1")
	require.NoError(t, err)

	require.Equal(t, raft.HardState{Term: 3}, saved.HardState)
	require.Equal(t, []decodedEntry{
		{Index: 1, Term: 1},
		{Index: 2, Term: 1, Write: api.Request{Op: api.Register, Session: releasedSession}},
		{Index: 3, Term: 1, Write: numbered(1, api.Request{Op: api.Put, Key: "a", Value: new(releasedValue)})},
		{Index: 4, Term: 1, Write: numbered(2, api.Request{Op: api.Append, Key: "b", Value: new("1")})},
		{Index: 5, Term: 1, Write: numbered(3, api.Request{Op: api.CAS, Key: "b", Expect: new("1"), Value: new("")})},
		{Index: 6, Term: 1, Write: numbered(4, api.Request{Op: api.Delete, Key: "c", TimeoutMS: 900})},
		{Index: 7, Term: 2}, // replaced a put that n1 had saved in term 1
		{Index: 8, Term: 3},
	}, decodeEntries(t, saved.Entries))
}

// releasedValue is a value in the released log.
const releasedValue = "two\nlines, \"quotes\", <é>"

// releasedSession is the ID of the only session in the released log.
const releasedSession = 8586860283044993

// numbered returns r as the write with the given sequence number in that session.
func numbered(seq uint64, r api.Request) api.Request {
	r.Session = releasedSession
	r.Seq = seq
	r.Done = 1
	return r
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
	"released.log": "6e7d1fd28731e5acd9b73e05d742ce0ff18a15e4d1bc7285c021b038c3159a0c",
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
