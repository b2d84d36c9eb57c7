package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"

	"raftworkbook/common/node/files"
	"raftworkbook/stage5-election/api"
)

// These tests open directories that an earlier release wrote. If one fails, users would lose data when they update. Fix
// the code, and leave the files in testdata as they are.

const shortCluster = "n1,n2,n3"

// short is what the released directory of that name holds.
var short = contents{term: 3, vote: "n3", commit: 9, entries: []string{
	"1@1 no-op",
	"2@1 register",
	`3@1 put a "two\nlines, \"quotes\", <é>"`,
	"4@1 append b 1",
	`5@1 cas b 1 ""`,
	"6@1 cas a no x",
	"7@1 delete c",
	"8@2 no-op", // replaced a put that n1 had saved in term 1
	"9@3 no-op",
	"10@3 put last 1",
}}

func TestConvert_ReleasedDirectoryOpensWhole(t *testing.T) {
	dir := released(t, "short")

	for _, start := range []string{"the first start", "a restart"} {
		got, err := reopen(t, files.OS{}, dir, shortCluster)
		require.NoError(t, err, start)
		require.Equal(t, short, got, start)
		require.NoFileExists(t, filepath.Join(dir, "wal", firstSegment), "the old program must not find its log")
	}
}

func TestConvert_ReadsEverySegment(t *testing.T) {
	const puts = 70
	n := unopened(t, released(t, "long"), "n1")
	require.NoError(t, n.openLog(files.OS{}))
	defer n.disk.Close()

	sole := newNode(t, "n1")
	sole.log, sole.disk, sole.core = n.log, n.disk, newCore(t, n.log)
	require.NoError(t, sole.handleReady())
	require.NoError(t, sole.core.Campaign())
	require.NoError(t, sole.handleReady())

	for i := range puts {
		got := sole.store.Do(api.Request{Op: api.Get, Key: fmt.Sprint("k", i)})
		require.True(t, *got.Found, i)
		require.Len(t, *got.Value, api.MaxValue, i)
	}
}

func TestConvert_SurvivesAKillAtEveryStep(t *testing.T) {
	log := shortSegment(t)
	for killAt := 1; ; killAt++ {
		dir := dirWith(t, log)
		if _, err := reopen(t, &watchedSystem{killAt: killAt}, dir, shortCluster); err == nil {
			require.Greater(t, killAt, 5, "the conversion must have gone through the watched file system")
			return
		}

		hasOld := !isMissing(filepath.Join(dir, "wal", firstSegment))
		hasNew := !isMissing(filepath.Join(dir, "wal/raft.log"))
		require.False(t, hasOld && hasNew, "killed at step %d, both programs would find a log", killAt)
		got, err := reopen(t, files.OS{}, dir, shortCluster)
		require.NoError(t, err, killAt)
		require.Equal(t, short, got, killAt)
	}
}

func TestConvert_RefusesAndChangesNothing(t *testing.T) {
	intact := shortSegment(t)
	zeroed := slices.Clone(intact)
	clear(zeroed[512:1024])

	for why, c := range map[string]struct {
		log   []byte
		flags []string
	}{
		"acknowledged data may be lost":           {log: zeroed},
		"damaged at byte 0":                       {log: nil},
		"belongs to node n1, not to n2":           {log: intact, flags: []string{"-id", "n2"}},
		"created with -cluster n1=127.0.0.1:7101": {log: intact, flags: []string{"-cluster", "n1"}},
	} {
		dir := dirWith(t, c.log)

		requireRefusal(t, why, dir, append([]string{"-cluster", shortCluster}, c.flags...)...)

		left, err := filepath.Glob(filepath.Join(dir, "wal/*"))
		require.NoError(t, err)
		require.Equal(t, []string{filepath.Join(dir, "wal", firstSegment)}, left)
		text, err := os.ReadFile(left[0])
		require.NoError(t, err)
		require.True(t, bytes.Equal(c.log, text))
	}
}

// Someone has unpacked a backup over a directory that was converted.
func TestConvert_RefusesTwoLogs(t *testing.T) {
	log := shortSegment(t)
	dir := dirWith(t, log)
	_, err := reopen(t, files.OS{}, dir, shortCluster)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", firstSegment), log, 0o600))

	_, err = reopen(t, files.OS{}, dir, shortCluster)

	require.ErrorContains(t, err, "contains two logs")
}

func TestSegments_FlippedBitIsRefusedOrHarmless(t *testing.T) {
	log := shortSegment(t)
	dir := dirWith(t, log)
	c := unopened(t, dir, shortCluster).config
	segment, err := os.OpenFile(filepath.Join(dir, "wal", firstSegment), os.O_WRONLY, 0)
	require.NoError(t, err)
	defer segment.Close()

	for at, b := range bytes.TrimRight(log, "\x00") {
		for bit := range 8 {
			_, err := segment.WriteAt([]byte{b ^ 1<<bit}, int64(at))
			require.NoError(t, err)
			if old, err := readSegments(filepath.Join(dir, "wal")); err == nil {
				require.Equal(t, short, c.describe(old.hard, old.entries), "bit %d of byte %d", bit, at)
			}
		}
		_, err := segment.WriteAt([]byte{b}, int64(at))
		require.NoError(t, err)
	}
}

// Wherever a kill cuts the log short, the rest opens.
func TestSegments_TornEndIsDropped(t *testing.T) {
	log := shortSegment(t)
	dir := dirWith(t, log)
	c := unopened(t, dir, shortCluster).config

	const first = 336 // just after the second entry
	for end := first; end < len(bytes.TrimRight(log, "\x00")); end += frameSize {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", firstSegment), log[:end], 0o600))

		old, err := readSegments(filepath.Join(dir, "wal"))

		require.NoError(t, err, end)
		got := c.describe(old.hard, old.entries)
		require.Equal(t, short.entries[:got.commit], got.entries[:got.commit], end)
	}
}

func TestSegments_ZerosAtTheEndOfAnEarlierSegmentAreRefused(t *testing.T) {
	dir := filepath.Join(released(t, "long"), "wal")
	path := filepath.Join(dir, firstSegment)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	clear(text[len(text)-4096:])
	require.NoError(t, os.WriteFile(path, text, 0o600))

	_, err = readSegments(dir)

	require.ErrorContains(t, err, "acknowledged data may be lost")
}

// The third segment's checksum doesn't continue the second's, as if there had been another segment between them.
func TestSegments_GapIsRefused(t *testing.T) {
	dir := filepath.Join(released(t, "long"), "wal")
	second := filepath.Join(dir, "0000000000000001-0000000000000042.wal")
	require.NoError(t, os.Link(second, filepath.Join(dir, "0000000000000003-0000000000000099.wal")))

	_, err := readSegments(dir)

	require.ErrorContains(t, err, "0000000000000099.wal: damaged at byte 0")
}

// A kill came after the entry from a new leader, but before the record with that leader's term.
func TestConvert_AdoptsTheTermOfTheLastEntry(t *testing.T) {
	dir := t.TempDir()
	old, err := wal.Create(nil, filepath.Join(dir, "wal"), []byte("n1 of [{n1 127.0.0.1:7101 127.0.0.1:7001}]"))
	require.NoError(t, err)
	require.NoError(t, old.Save(&raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(1))}, nil))
	require.NoError(t, old.Save(nil, []*raftpb.Entry{{Index: new(uint64(1)), Term: new(uint64(2))}}))
	require.NoError(t, old.Close())

	got, err := reopen(t, files.OS{}, dir, "n1")

	require.NoError(t, err)
	require.Equal(t, contents{term: 2, entries: []string{"1@2 no-op"}}, got)
}

// released unpacks one of the data directories in testdata/format1.zip.
func released(t *testing.T, name string) (dir string) {
	sub, err := fs.Sub(openReleased(t), name)
	require.NoError(t, err)
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, sub))
	return dir
}

// shortSegment returns the only segment of the released directory "short", without most of the zeros at its end.
func shortSegment(t *testing.T) []byte {
	text, err := fs.ReadFile(openReleased(t), "short/wal/"+firstSegment)
	require.NoError(t, err)
	return text[:4096]
}

func openReleased(t *testing.T) fs.FS {
	archive, err := zip.OpenReader("testdata/format1.zip")
	require.NoError(t, err)
	t.Cleanup(func() { archive.Close() })
	return archive
}

// dirWith returns a data directory in format 1 that has the given segment.
func dirWith(t *testing.T, segment []byte) string {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", firstSegment), segment, 0o600))
	return dir
}
