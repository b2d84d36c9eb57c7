package storage

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
)

// A directory is the text of each of n1's files, by path.
type directory map[string]string

func readDirectory(disk *memdisk.Disk) directory {
	d := directory{}
	for _, path := range []string{logPath, "n1/" + newLogName} {
		if text, err := readAll(disk, path); err == nil {
			d[path] = string(text)
		}
	}
	return d
}

// with returns a copy in which one file has another text.
func (d directory) with(path, text string) directory {
	d = maps.Clone(d)
	d[path] = text
	return d
}

// without returns a copy that lacks some files.
func (d directory) without(paths ...string) directory {
	d = maps.Clone(d)
	for _, path := range paths {
		delete(d, path)
	}
	return d
}

// open starts a node with these files. If that fails, the error must have the advice, and no file may have changed.
func (d directory) open(t *testing.T) (*WAL, contents, error) {
	t.Helper()
	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	d = d.with("n1/"+newLogName, "left by a crash")
	for path, text := range d {
		putFile(t, disk, path, []byte(text))
	}

	w, c, err := open(disk)
	if err != nil {
		require.ErrorContains(t, err, advice)
		require.Equal(t, d, readDirectory(disk))
	}
	return w, c, err
}

// smallDirectory returns the files after some steps, with only a few bytes of the log's unused part.
func smallDirectory(t *testing.T, steps ...step) (directory, contents) {
	disk := memdisk.New(1)
	saved := runSteps(t, disk, steps...)
	d := readDirectory(disk)
	for path, text := range d {
		if strings.HasSuffix(text, "\n\n") {
			d[path] = strings.TrimRight(text, "\n") + "\n\n\n\n"
		}
	}
	return d, saved
}

// flip returns text with some bits of one byte inverted.
func flip(text string, at int, bits byte) string {
	flipped := []byte(text)
	flipped[at] ^= bits
	return string(flipped)
}

// histories lead to the directories that the tests damage.
var histories = map[string][]step{
	"entries": {saveTerm(1, 1, 0, 3), saveTerm(2, 2, 1), saveEntries(2, 3, 1)},
	"vote":    {saveTerm(1, 1, 0), saveVote(2, "n2"), saveEntries(2, 2, 1)},
}

func TestDamage_EachByteFlipped(t *testing.T) {
	for name, steps := range histories {
		t.Run(name, func(t *testing.T) {
			d, all := smallDirectory(t, steps...)
			before, withoutLast := smallDirectory(t, steps[:len(steps)-1]...)
			_, withoutLastTwo := smallDirectory(t, steps[:len(steps)-2]...)
			for path, text := range d {
				start, end := appended(before[path], text)
				for at := range len(text) {
					want := all
					switch { // the exceptions, which look like a crash
					case at == start-1: // without this newline, the last two records look like one
						want = withoutLastTwo
					case start <= at && at < end:
						want = withoutLast
					}
					for _, bits := range []byte{1, text[at], cmp.Or(text[at]^'\n', 128)} { // also to zero and newline
						if _, got, err := d.with(path, flip(text, at, bits)).open(t); err == nil {
							require.True(t, want.equal(got), "%s, byte %d: want %+v, got %+v", path, at, want, got)
						}
					}
				}
			}
		})
	}
}

// appended returns where the record is that a step has added to a file, or zeros if there is none.
func appended(before, after string) (start, end int) {
	before = strings.TrimRight(before, "\n") + "\n"
	after = strings.TrimRight(after, "\n") + "\n"
	if after == before || !strings.HasPrefix(after, before) {
		return 0, 0
	}
	return len(before), len(after)
}

func TestDamage_EachFileEmptiedOrRemoved(t *testing.T) {
	for name, steps := range histories {
		d, _ := smallDirectory(t, steps...)
		for path := range d {
			_, _, err := d.with(path, "").open(t)
			require.ErrorContains(t, err, path+": its header is damaged", name)
		}

		// The exception: without any file, it looks like a first start.
		_, got, err := d.without(slices.Collect(maps.Keys(d))...).open(t)
		require.NoError(t, err)
		requireContents(t, contents{}, got)
	}
}

func TestDamage_SeveralLastRecords(t *testing.T) {
	file, ends, _ := threeRecords(t)
	twice := flip(flip(string(file), ends[1]+12, 1), ends[2]+12, 1)
	_, _, err := open(diskWithLog(t, []byte(twice)))
	require.EqualError(t, err, fmt.Sprintf("n1/raft.log: damaged at byte %d, before the last record", ends[1])+lost)
}

// Each of a record's three sectors is written or not. The record begins and ends close to a sector's border, where an
// unwritten part can be a single newline.
func TestOpen_TornRecordIsNoDamage(t *testing.T) {
	const sector = 512
	sized := func(term, size int) string { // with its checksum and newline
		return fmt.Sprintf(`{"term":%*d}`, size-len(noChecksum+`{"term":}`+"\n"), term)
	}
	for _, overhang := range []int{1, 2} {
		start := sector - overhang
		whole := logFile(sized(1, start-len(headerLine)), sized(2, sector+2*overhang))
		borders := []int{start, sector, 2 * sector, len(whole)}
		for _, unwritten := range []string{"\n", "\x00"} {
			for missing := range 1 << 3 { // a bit for each sector
				file := bytes.Clone(whole)
				for i := range 3 {
					if missing&(1<<i) != 0 {
						copy(file[borders[i]:borders[i+1]], strings.Repeat(unwritten, sector))
					}
				}
				_, got := mustOpen(t, diskWithLog(t, file))
				require.NotZero(t, got.hard.Term)
			}
		}
	}
}

func TestOpen_ReportsTornRecordOnce(t *testing.T) {
	file, ends, _ := threeRecords(t)
	disk := diskWithLog(t, file[:len(file)-5])
	w, _ := mustOpen(t, disk)
	require.Equal(t, []string{fmt.Sprintf("n1/raft.log: dropped an incomplete last record at byte %d; "+
		"if the node didn't crash, check its disk", ends[2])}, w.Repairs())

	disk.Restart(memdisk.Nothing)
	w, _ = mustOpen(t, disk)
	require.Empty(t, w.Repairs())
}

func TestOpen_RepairsNothingWithoutCrash(t *testing.T) {
	for name, steps := range histories {
		disk := memdisk.New(1)
		for _, s := range steps {
			runSteps(t, disk, s)
			w, _ := mustOpen(t, disk)
			require.Empty(t, w.Repairs(), name)
			require.NoError(t, w.Close())
		}
	}
}

func TestOpen_IgnoresStrayFiles(t *testing.T) {
	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	strays := []string{"n1/.DS_Store", "n1/._raft.log", "n1/raft.log~", "n1/.raft.log.swp"}
	for _, name := range strays {
		putFile(t, disk, name, []byte("stray"))
	}

	want := runSteps(t, disk, saveTerm(1, 1, 10))
	_, got := mustOpen(t, disk)
	requireContents(t, want, got)
	for _, name := range strays {
		require.Equal(t, "stray", string(readFile(t, disk, name)))
	}
}

func TestOpen_RejectsLogOfAnotherProgram(t *testing.T) {
	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	putFile(t, disk, "n1/wal-meta.db", []byte("another log"))

	_, _, err := open(disk)
	require.ErrorContains(t, err, "has the log of the engine hashicorp-raft")
}
