package storage

import (
	"path/filepath"

	"raftworkbook/common/node/files"
	"raftworkbook/stage6-compaction/raft"
)

// logNames are the names of the log's files with even and with odd numbers. The first records go to file 1.
var logNames = [2]string{"raft2.log", "raft.log"}

// A logHeader is the first line of a log file. It says what came before the file.
type logHeader struct {
	header
	Number         uint64     `json:"file"`               // one more than that of the previous file
	PreviousSize   int64      `json:"previous_size"`      // of that file, without the unused part
	NeededSnapshot raft.Index `json:"snapshot,omitempty"` // the last index of the snapshot with which this file began

	// The rest repeats what earlier files have saved, because they get replaced.
	raft.HardState
}

// path returns the path of the log file with this number.
func (w *WAL) path(number uint64) string { return filepath.Join(w.dir, logNames[number%2]) }

// remember keeps what startFile must know about a record.
func (w *WAL) remember(hard *raft.HardState, entries []raft.Entry) {
	if hard != nil {
		w.hardState = *hard
	}
	if len(entries) > 0 {
		w.lastIndex = entries[len(entries)-1].Index
	}
}

// startFile continues the log in a new file, which replaces the older of the two. While it writes the new file, an
// error leaves the log as it is. Later errors are permanent.
func (w *WAL) startFile(snapshot raft.Index) error {
	text := encodeLine(logHeader{
		header:         w.header,
		Number:         w.number + 1,
		PreviousSize:   w.end,
		NeededSnapshot: snapshot,
		HardState:      w.hardState,
	})
	temporary := filepath.Join(w.dir, newLogName)
	if err := writeFile(w.sys, temporary, text); err != nil {
		return err
	}

	w.number++
	w.end = int64(len(text))
	w.size = w.end
	w.previousIndex = w.lastIndex
	w.err = w.switchFile(temporary, w.path(w.number))
	return w.err
}

// switchFile renames a file, and makes it the one to which Save appends.
func (w *WAL) switchFile(from, to string) (err error) {
	if err := w.sys.Rename(from, to); err != nil {
		return err
	}
	if err := w.sys.SyncDir(w.dir); err != nil {
		return err
	}

	w.file.Close()
	w.file, err = w.sys.Open(to)
	return err
}

// readLogs reads both files of the log, and checks that the newer one begins where the older one ends.
func (w *WAL) readLogs() (older, newer parsedLog, err error) {
	newer, err = readLog(w.sys, w.path(1))
	if err != nil {
		return older, newer, err
	}
	older, err = readLog(w.sys, w.path(0))
	if err != nil {
		return older, newer, err
	}
	if older.Number > newer.Number {
		older, newer = newer, older
	}

	switch {
	case older.header != newer.header, older.Number+1 != newer.Number:
		err = damaged(older.path, "it doesn't belong to the log file beside it")
	case newer.path != w.path(newer.Number):
		err = damaged(newer.path, "it has the name of the other log file")
	case older.torn, older.end != newer.PreviousSize: // all of it was synced before the newer file began
		err = damaged(older.path, "damaged at byte %d, before the last record", older.end)
	}
	return older, newer, err
}

// replay merges the records of both files, and remembers what the next file will need.
func (w *WAL) replay(older, newer parsedLog) (record, error) {
	saved := record{HardState: &older.HardState, NeededSnapshot: newer.NeededSnapshot}
	if err := saved.addAll(older); err != nil {
		return saved, err
	}
	w.remember(saved.HardState, saved.Entries)
	w.previousIndex = w.lastIndex

	if err := saved.addAll(newer); err != nil {
		return saved, err
	}
	w.remember(saved.HardState, saved.Entries)

	w.number = newer.Number
	return saved, nil
}

// isUsed reports whether a directory has more than a crash in create can leave, which is the header of file 1.
func isUsed(sys files.System, dir string) (bool, error) {
	for _, name := range []string{logNames[0], snapshotName} {
		if found, err := exists(sys, filepath.Join(dir, name)); err != nil || found {
			return found, err
		}
	}

	path := filepath.Join(dir, logNames[1])
	if found, err := exists(sys, path); err != nil || !found {
		return false, err
	}

	text, err := readAll(sys, path)
	if err != nil {
		return false, err
	}
	h, err := parseHeader(path, text)
	if err != nil {
		return false, err
	}
	hasRecords := len(text) > len(firstLine(text))
	return h.Number != 1 || hasRecords, nil
}
