package storage

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// What Open repairs after a crash.

func TestOpen_TruncatesTornRecord(t *testing.T) {
	rule.Is(t, "Open drops a last record that a crash has cut off at any byte, and keeps everything before it")

	text, ends, want := threeRecords(t)

	for size := ends[0]; size <= len(text); size++ {
		lines, _ := slices.BinarySearch(ends, size+1)
		end := ends[lines-1]
		disk := diskWithLog(t, []byte(withSynced(text[:size], end)))

		_, got := mustOpen(t, disk)
		requireContents(t, want[lines-1], got)
		require.Equal(t, withSynced(text[:end], end), string(readFile(t, disk, logPath)))
	}
}

func TestOpen_TruncatesRecordOfZeros(t *testing.T) {
	rule.Is(t, "Open drops the zeros left by a crash after the file grew but before its data was written")

	file := logFile(`{"term":1,"entries":[]}`)
	// Only the file's new size reached the disk, so the new part is all zeros.
	disk := diskWithLog(t, append(bytes.Clone(file), make([]byte, 3*files.GrowBy)...))

	_, c := mustOpen(t, disk)

	require.Equal(t, raft.Term(1), c.hard.Term)
	require.Equal(t, withSynced(string(file), len(file)), string(readFile(t, disk, logPath)))
}

// The record spans three sectors, and the test tries every subset of them. It begins and ends close to a sector
// boundary, so that an unwritten part can be as small as a single newline.
func TestOpen_ToleratesTornRecord(t *testing.T) {
	rule.Is(t, "a node starts no matter which sectors of its last, unsynced record reached the disk")

	const sector = 512
	sized := func(term, size int) string { // size includes the checksum and the newline
		return fmt.Sprintf(`{"term":%*d}`, size-len(files.NoChecksum+`{"term":}`+"\n"), term)
	}

	for _, overhang := range []int{1, 2} {
		start := sector - overhang
		whole := logFile(sized(1, start-len(logFile())), sized(2, sector+2*overhang))
		borders := []int{start, sector, 2 * sector, len(whole)}
		for _, unwritten := range []string{"\n", "\x00"} {
			for missing := range 1 << 3 { // try every combination; bit i means that sector i wasn't written
				file := bytes.Clone(whole)
				for i := range 3 {
					if missing&(1<<i) != 0 {
						copy(file[borders[i]:borders[i+1]], strings.Repeat(unwritten, sector))
					}
				}

				text := withSynced(string(file), start)
				for _, text := range []string{text, withTornFirstLine(text)} {
					got, err := openText(t, text)
					require.NoError(t, err)
					require.NotZero(t, got.hard.Term, "the node must find its term")
				}
			}
		}
	}
}

func TestOpen_TornFirstLineExcusesOnlyDamageAtEnd(t *testing.T) {
	rule.Is(t, "if the log file's first line is torn, Open drops a damaged last record, but fails if the line was "+
		"written for a record that is damaged")

	text, ends, want := threeRecords(t)
	text = withTornFirstLine(withSynced(text, ends[2])) // the power failed during the third record's fsync

	got, err := openText(t, flip(text, ends[3]-6, 1)) // this byte is inside the record's last command
	require.NoError(t, err)
	requireContents(t, want[2], got)

	_, err = openText(t, flip(text, ends[2]-6, 1))
	require.EqualError(t, err, badFirstLine)

	_, err = openText(t, flip(text, ends[0]-6, 1)[:ends[0]])
	require.EqualError(t, err, badHeader)
}

func TestOpen_DamagedFirstLineHidesNoLoss(t *testing.T) {
	rule.Is(t, "Open fails if a bit of the first line has flipped and the synced records at the end are missing")

	text, ends, _ := threeRecords(t)

	for _, size := range []int{ends[1], ends[2], ends[3] - 5} {
		for at := range syncedSize {
			for bit := range 8 {
				_, err := openText(t, flip(text[:size], at, 1<<bit))
				require.EqualError(t, err, badFirstLine, "%d bytes are left, and byte %d is damaged", size, at)
			}
		}
	}
}

// The process dies during an fsync, so the record is only in the page cache, where the next Open finds it. The test
// then cuts the power at each step of that Open, and after it.
func TestOpen_MakesLastRecordDurable(t *testing.T) {
	rule.Is(t, "if Open finds a record only in the page cache, it makes the record durable before returning it")

	// Combined with Restart(Memory), ErrPowerFailure simulates a killed process.
	for _, end := range []error{memdisk.ErrPowerFailure, syscall.EIO} {
		for nth := 1; nth <= 10; nth++ { // more than the number of times that Open modifies the disk
			for seed := range uint64(8) {
				c := newCrashTest(t, []walStep{saveTerm(1, 1, 10), saveEntries(1, 2, 1500)}, seed)
				require.ErrorIs(t, c.run(memdisk.Nth(4, end, memdisk.Sync)), end) // fail the second step's fsync
				require.Equal(t, 1, c.done)
				c.disk.Restart(memdisk.Memory)

				if err := c.run(memdisk.Nth(nth, memdisk.ErrPowerFailure)); err != nil {
					require.ErrorIs(t, err, memdisk.ErrPowerFailure)
				}
				c.disk.Restart(memdisk.Some)
				require.NoError(t, c.run(nil))
			}
		}
	}
}

// Once Open has returned a record, the node may acknowledge it.
func TestOpen_MarksKeptRecordsAsSynced(t *testing.T) {
	rule.Is(t, "Open marks every record that it keeps as synced, so that later damage to it is detected")

	text, ends, _ := threeRecords(t)
	for _, before := range []string{withSynced(text, ends[2]), withTornFirstLine(text)} {
		disk := diskWithLog(t, []byte(before))
		mustOpen(t, disk)
		require.Equal(t, text, readLines(t, disk, logPath))
	}
}

func TestOpen_ReportsEachRepairOnce(t *testing.T) {
	rule.Is(t, "Open reports each repair that it makes, and has nothing to report the next time")

	text, ends, _ := threeRecords(t)
	disk := diskWithLog(t, []byte(withTornFirstLine(withSynced(text[:len(text)-5], ends[2])))) // and a torn record

	w, _ := mustOpen(t, disk)
	const check = "; if the node didn't crash, check its disk"
	require.Equal(t, []string{
		"n1/raft.log: rewrote its torn first line" + check,
		fmt.Sprintf("n1/raft.log: dropped an incomplete last record at byte %d", ends[2]) + check,
	}, w.Repairs())

	disk.Restart(memdisk.Memory)
	w, _ = mustOpen(t, disk)
	require.Empty(t, w.Repairs(), "Open must have nothing to repair")
}

func TestOpen_RepairsNothingWithoutCrash(t *testing.T) {
	rule.Is(t, "there is nothing to repair after a clean shutdown")

	for name, steps := range histories {
		disk := memdisk.New(1)
		for _, s := range steps {
			runSteps(t, disk, s)
			w, _ := mustOpen(t, disk)
			require.Empty(t, w.Repairs(), "%s: Open must have nothing to repair", name)
			require.NoError(t, w.Close())
		}
	}
}

// A node doesn't start with a damaged log.

func TestOpen_RejectsDamageToSyncedRecord(t *testing.T) {
	rule.Is(t,
		"Open fails on damage to any record that is marked as synced, even the last, and reports the record's offset")

	text, ends, _ := threeRecords(t)

	for i, start := range ends[:3] {
		// Damage a byte inside a command, where only the checksum can detect it.
		_, err := openText(t, flip(text, ends[i+1]-6, 1))
		require.EqualError(t, err, fmt.Sprintf("n1/raft.log: damaged at byte %d, in data that was already synced",
			start)+lost)
	}
}

func TestDamage_SeveralLastRecords(t *testing.T) {
	rule.Is(t, "if the first line is intact, damage to the last two synced records isn't mistaken for a torn write, "+
		"even after a power failure")

	text, ends, _ := threeRecords(t)
	text = withSynced(text, ends[2]) // a power failure can lose the last update of the synced length

	_, err := openText(t, flip(flip(text, ends[1]+12, 1), ends[2]+12, 1)) // damage each just after its checksum

	require.EqualError(t, err, fmt.Sprintf("n1/raft.log: damaged at byte %d, in data that was already synced",
		ends[1])+lost)
}

func TestDamage_EachByteFlipped(t *testing.T) {
	rule.Is(t, "if one byte of the log is corrupted after a clean shutdown, the node either recovers everything or "+
		"refuses to start")

	for name, steps := range histories {
		text, all := smallLog(t, steps...)
		for at := range len(text) {
			// Flip one bit, turn the byte into zero, and turn it into a newline.
			for _, bits := range []byte{1, text[at], cmp.Or(text[at]^'\n', 128)} {
				if got, err := openText(t, flip(text, at, bits)); err == nil {
					require.True(t, all.equal(got), "%s, byte %d: want %+v, got %+v", name, at, all, got)
				}
			}
		}
	}
}

func TestDamage_CutAtEachByte(t *testing.T) {
	rule.Is(t, "a node refuses to start if its log was truncated anywhere in the part that is marked as synced")

	for name, steps := range histories {
		text, _ := smallLog(t, steps...)
		for size := range len(strings.TrimRight(text, "\n")) {
			_, err := openText(t, text[:size])
			require.Error(t, err, "%s, cut at byte %d", name, size)
		}
	}
}

// After a power failure, the first line may not cover the last record.
func TestDamage_EachBlock(t *testing.T) {
	rule.Is(t,
		"if the first line is intact, a damaged disk block loses no entry unnoticed, except for those in the last "+
			"record saved before a power failure")

	steps := []walStep{saveTerm(1, 0)}
	for i := range raft.Index(40) {
		steps = append(steps, saveEntries(1, i+1, 70)) // enough for more than one block of 4096 bytes
	}

	testBlocks(t, steps)
	testBlocks(t, slices.Insert(steps, 30, takeSnapshot(20)))
}

func TestOpen_RejectsInvalidLog(t *testing.T) {
	rule.Is(t,
		"a node refuses to start if its log has a gap between entries, an impossible term or an undecodable record")

	const first = `{"term":2,"entries":[{"index":1,"term":1},{"index":2,"term":2}]}`
	for _, c := range []struct {
		name    string
		records []string
	}{
		{"gap between entries", []string{first, `{"entries":[{"index":4,"term":2}]}`}},
		{"gap within record", []string{first, `{"entries":[{"index":3,"term":2},{"index":5,"term":2}]}`}},
		{"index 0", []string{first, `{"entries":[{"index":0,"term":2}]}`}},
		{"term 0", []string{"{}", `{"term":1,"entries":[{"index":1,"term":0}]}`}},
		{"entry of lower term", []string{first, `{"entries":[{"index":3,"term":1}]}`}},
		{"entry of future term", []string{first, `{"entries":[{"index":3,"term":3}]}`}},
		{"lower term", []string{first, `{"term":1,"entries":[]}`}},
		{"invalid JSON", []string{first, `{"term":`}},
		{"field of wrong type", []string{first, `{"entries":"none"}`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := diskWithLog(t, logFile(c.records...))
			for range 2 { // try twice, to check that a failed Open unlocks the directory
				_, _, err := open(disk)
				offset := len(logFile(c.records[0]))
				require.ErrorContains(t, err, fmt.Sprintf("n1/raft.log: record at byte %d: ", offset))
			}
		})
	}

	_, _, err := open(diskWithLog(t, logFile(first, `{"entries":[{"index":4,"term":2}]}`)))
	require.ErrorContains(t, err, "entry 4@2 can't follow 2@2", "the error must say where the gap is")
}

func TestOpen_RejectsBadHeader(t *testing.T) {
	rule.Is(t, "a node doesn't start with a log whose header is missing or damaged")

	noNewline := files.AddChecksum([]byte(strings.TrimSuffix(headerLine, "\n")))
	noHeader := files.EncodeLine([]byte("1"))
	wrongType := files.EncodeLine(fmt.Appendf(nil, `{"version":%d,"node":1}`, LogVersion))
	for _, text := range []string{"", "hello\n", string(noNewline), string(noHeader), string(wrongType)} {
		for _, firstLine := range []string{string(encodeSynced(0)), strings.Repeat("x", syncedSize)} {
			_, err := openText(t, firstLine+text)
			require.EqualError(t, err, badHeader, "%q", firstLine+text)
		}
	}

	_, err := openText(t, "")
	require.EqualError(t, err, badHeader)
}

// Which directory a node may use.

func TestOpen_RejectsOtherFormat(t *testing.T) {
	rule.Is(t, "a log in another format is rejected and left untouched, and the error names both formats")

	other := append(encodeSynced(0), files.EncodeLine([]byte(`{"version":99,"node":{"name":"n1"},"more":[]}`))...)
	disk := diskWithLog(t, other)

	_, _, err := open(disk)
	require.EqualError(t, err, fmt.Sprintf("n1/raft.log: the log uses format 99, but this program reads format %d; "+
		"use the program that wrote it, or choose another -data directory (in the lab, another -dir); "+
		"in a new directory, the node starts empty and belongs to no cluster", LogVersion))
	require.Equal(t, other, readFile(t, disk, logPath), "a refused file stays as it is")
}

func TestOpen_RejectsOtherNodesDirectory(t *testing.T) {
	rule.Is(t, "a node refuses to open another node's directory, and the owner can still use it afterwards")

	disk := diskWithLog(t, logFile())

	_, _, err := Open(disk, "n1", "n2", "n2#1")
	require.EqualError(t, err, "n1/raft.log: the log belongs to node n1, not to n2; "+
		"if this is n1's current log and n1 isn't running elsewhere, use -id n1; otherwise use another -data directory")

	mustOpen(t, disk)
}

func TestOpen_RejectsLogOfAnotherProgram(t *testing.T) {
	rule.Is(t, "a node rejects a directory that holds a hashicorp/raft log instead of treating it as empty")

	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	putFile(t, disk, "n1/wal-meta.db", []byte("another log"))

	_, _, err := open(disk)
	require.ErrorContains(t, err, "contains a log written by hashicorp/raft")
	require.ErrorContains(t, err, "or choose another -data directory")
}

func TestOpen_IgnoresStrayFiles(t *testing.T) {
	rule.Is(t, "stray files that an editor or the OS leaves next to the log are ignored and left untouched")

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

func TestOpen_OneProcessAtATime(t *testing.T) {
	rule.Is(t, "only one process at a time can use a directory, and Close releases it")

	t.Chdir(t.TempDir())
	for _, sys := range []files.System{files.OS{}, memdisk.New(1)} {
		w, _ := mustOpen(t, sys)
		_, _, err := open(sys)
		require.EqualError(t, err, "lock n1: another process is using this directory; stop that process first")

		require.NoError(t, w.Save(&raft.HardState{Term: 1}, nil))
		require.NoError(t, w.Close())

		w, c := mustOpen(t, sys)
		require.Equal(t, raft.Term(1), c.hard.Term)
		require.NoError(t, w.Close())
	}
}

// Starting on a full or failing disk.

func TestOpen_NeedsNoRoom(t *testing.T) {
	rule.Is(t, "a node can restart on a full disk, because it creates no file and doesn't grow its log")

	text, _, _ := threeRecords(t)
	disk := diskWithLog(t, []byte(text))
	disk.Fault = memdisk.Nth(1, syscall.ENOSPC, memdisk.Create)

	mustOpen(t, disk)

	require.Len(t, readFile(t, disk, logPath), len(text))
}

func TestOpen_SucceedsAfterEachFailure(t *testing.T) {
	rule.Is(t, "if any disk operation fails during the first Open, the error names it and a retry succeeds")

	for nth := 1; ; nth++ {
		disk := memdisk.New(1)
		var ops []string
		disk.Fault = func(op memdisk.Op, name string) error {
			ops = append(ops, fmt.Sprint(op, " ", name))
			if len(ops) == nth {
				return syscall.EIO
			}
			return nil
		}

		_, _, err := open(disk)
		if len(ops) < nth { // every operation has had its turn
			require.NoError(t, err)
			return
		}
		cause, _, _ := strings.Cut(fmt.Sprint(err), "; ") // advice may follow
		require.Equal(t, ops[nth-1]+": input/output error", cause)

		_, got := mustOpen(t, disk)
		requireContents(t, contents{}, got)
	}
}

func TestOpen_ReadErrorTruncatesNothing(t *testing.T) {
	rule.Is(t, "a read error makes Open fail, and isn't mistaken for the end of the log")

	disk := memdisk.New(1)
	long := saveTerm(1, 1, slices.Repeat([]int{3000}, 50)...) // too long for one read
	want := runSteps(t, disk, long, takeSnapshot(25), saveEntries(1, 51, 10))
	tearFirstLine(t, disk) // otherwise the synced length alone would prevent truncation

	for n := 1; ; n++ {
		disk.Fault = memdisk.Nth(n, syscall.EIO, memdisk.Read)
		w, _, err := open(disk)
		if err == nil {
			require.Greater(t, n, 3, "several reads must have failed")
			require.NoError(t, w.Close())
			break
		}
		require.EqualError(t, err, "read n1/raft.log: input/output error")
	}

	disk.Fault = nil
	_, got := mustOpen(t, disk)
	requireContents(t, want, got)
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte(nil))
	f.Add(logFile())
	f.Add(logFile(`{"term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1,"command":{"a":[]}}]}`,
		`{"term":2,"entries":[]}`, `{"entries":[{"index":2,"term":2}]}`))
	f.Add(append(logFile(`{"entries":null}`), "\n\n\x00\x00\n00000000 {}"...))
	f.Add(compactedFile(2, 1, `{"term":1,"entries":[{"index":3,"term":1}]}`))

	f.Fuzz(func(t *testing.T, file []byte) {
		for _, text := range [][]byte{file, fixChecksums(file)} {
			disk := diskWithLog(t, text)
			w, want, err := openState(disk)
			if err != nil {
				require.NotContains(t, err.Error(), "\n")
				continue
			}
			if want.HardState.Term == math.MaxUint64 || want.last().Index == math.MaxUint64 {
				continue // the next term or index would overflow
			}

			want.HardState.Term++
			next := entries(want.HardState.Term, want.last().Index+1, 5)
			want.Entries = append(want.Entries, next...)
			require.NoError(t, w.Save(&want.HardState, next))
			disk.Restart(memdisk.Nothing)

			_, got, err := openState(disk)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}

// BenchmarkOpen reads a million entries.
func BenchmarkOpen(b *testing.B) {
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprintf("entries_per_record=%d", n), func(b *testing.B) {
			file := logFile(`{"term":1,"entries":[]}`)
			for i := 0; i < 1_000_000; i += n {
				batch := entries(1, raft.Index(i+1), slices.Repeat([]int{100}, n)...)
				file = append(file, appendRecord(nil, record{Entries: batch})...)
			}
			b.Chdir(b.TempDir())
			require.NoError(b, os.Mkdir("n1", 0o700))
			require.NoError(b, os.WriteFile(logPath, file, 0o600))

			for b.Loop() {
				w, c := mustOpen(b, files.OS{})
				require.Len(b, c.entries, 1_000_000)
				require.NoError(b, w.Close())
			}
		})
	}
}

// histories lists the sequences of steps that produce the logs for the damage tests.
var histories = map[string][]walStep{
	"new":               nil,
	"entries":           {saveTerm(1, 1, 0, 3), saveTerm(2, 2, 1), saveEntries(2, 3, 1)},
	"vote":              {saveTerm(1, 1, 0), saveVote(2, "n2"), saveEntries(2, 2, 1)},
	"one snapshot":      {saveTerm(1, 1, 0, 1), saveTerm(2, 2, 2), takeSnapshot(1), saveTerm(3, 0), saveTerm(4, 0)},
	"two snapshots":     {saveTerm(1, 1, 0), takeSnapshot(1), saveTerm(2, 2, 0, 1), takeSnapshot(2)},
	"leader's snapshot": {saveTerm(1, 1, 0), installSnapshot(2, 0, 1)},
	"copied record":     {saveTerm(1, 1, 0), takeSnapshot(1, saveEntries(1, 2, 1))},
}

// blockFaults lists the ways in which a disk can damage the block between start and end.
var blockFaults = map[string]func(text string, start, end int) string{
	"zeros": func(text string, start, end int) string {
		return text[:start] + strings.Repeat("\x00", end-start) + text[end:]
	},
	"lost write": func(text string, start, end int) string {
		return text[:start] + strings.Repeat("\n", end-start) + text[end:]
	},
	"noise": func(text string, start, end int) string {
		noise := make([]byte, end-start)
		rand.NewChaCha8([32]byte{byte(start >> 9)}).Read(noise)
		return text[:start] + string(noise) + text[end:]
	},
	"cut": func(text string, start, _ int) string { return text[:start] },
}

// testBlocks runs the steps and then applies each of blockFaults to every sector and block of the resulting log.
func testBlocks(t *testing.T, steps []walStep) {
	for keep, mayLose := range map[memdisk.Keep]int{memdisk.Memory: 0, memdisk.Nothing: 1} {
		disk := memdisk.New(1)
		all := runSteps(t, disk, steps...)
		disk.Restart(keep)
		text := readLines(t, disk, logPath)
		used := len(text)
		text += strings.Repeat("\n", 4096)

		for name, fault := range blockFaults {
			for _, size := range []int{512, 4096} {
				for at := 0; at < used; at += size {
					if got, err := openText(t, fault(text, at, at+size)); err == nil {
						require.LessOrEqual(t, len(all.entries)-len(got.entries), mayLose, "%s at byte %d", name, at)
					}
				}
			}
		}
	}
}

// threeRecords returns a log file with three records, the offsets at which the header and each record end, and the
// expected contents up to each of those offsets.
func threeRecords(t *testing.T) (text string, ends []int, want []contents) {
	disk := memdisk.New(1)
	for _, s := range []walStep{save(nil), saveTerm(1, 1, 0, 40), saveTerm(2, 2, 90), saveEntries(2, 3, 1, 2)} {
		want = append(want, runSteps(t, disk, s))
		text = readLines(t, disk, logPath)
		ends = append(ends, len(text))
	}
	return text, ends, want
}

// withSynced returns the log file with the synced length in its first line set to n.
func withSynced(text string, n int) string { return string(encodeSynced(int64(n))) + text[syncedSize:] }

// fixChecksums recomputes each line's checksum, so that fuzzed input gets past the checksum test.
func fixChecksums(file []byte) (fixed []byte) {
	for line := range bytes.Lines(file) {
		_, text, _ := bytes.Cut(line, []byte(" "))
		fixed = append(fixed, files.AddChecksum(append([]byte(files.NoChecksum), text...))...)
	}
	return fixed
}
