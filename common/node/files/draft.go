package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
)

// A DraftName is the temporary file name of a Draft. Drafts with different names can be written concurrently.
type DraftName string

// A new log file uses one of these names until it is complete.
const (
	newLog           DraftName = "raft.log.new"      // a node's first log, or a copy of its log
	TakenSnapshot    DraftName = "snapshot.taken"    // starts with a snapshot that this node took
	ReceivedSnapshot DraftName = "snapshot.received" // starts with a snapshot from the leader
)

// maxUnsynced is the number of unsynced bytes at which a draft syncs. Syncing a large draft in one go could stall the
// log's own fsync long enough to delay heartbeats.
const maxUnsynced = 16 << 20

// ErrLogKept is wrapped in the error from Replace if the old log is unchanged and still usable.
var ErrLogKept = errors.New("keeping the old log")

// A Draft is a temporary file that will become the log once it is complete. It is independent of the current log, so
// another goroutine may write it. Any method that fails discards the draft, because the disk may be full and the log
// needs the space.
type Draft struct {
	sys    System
	name   DraftName
	path   string
	file   File // nil once the draft is discarded or renamed
	size   int64
	synced int64 // size at the last Sync

	snapshot Extent
}

// NewDraft creates a draft in the log's directory and writes parts to it.
func (l *LogFile) NewDraft(name DraftName, parts ...[]byte) (*Draft, error) {
	path := join(l.dir, string(name))
	file, err := l.sys.Create(path)
	if err != nil {
		return nil, err
	}

	d := &Draft{sys: l.sys, name: name, path: path, file: file}
	for _, part := range parts {
		if err := d.append(part); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// checkRoom fails if the disk is known to be too full for size more bytes of a snapshot that this node has taken. Such
// a snapshot can be postponed, and writing it anyway would leave no room for the log.
func (d *Draft) checkRoom(size int64) error {
	file, ok := d.file.(interface{ Room() (int64, bool) })
	if !ok || d.name != TakenSnapshot {
		return nil
	}

	needed := size + GrowBy
	if room, known := file.Room(); known && room < needed {
		return fmt.Errorf("%s needs %d bytes, but only %d are free: %w", d.path, needed, room, syscall.ENOSPC)
	}
	return nil
}

func (d *Draft) append(text []byte) error {
	for piece := range slices.Chunk(text, maxUnsynced) {
		if err := d.WriteAt(piece, d.size); err != nil {
			return err
		}
		d.size += int64(len(piece))

		if d.size-d.synced >= maxUnsynced {
			if err := d.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Write appends text to the draft.
func (d *Draft) Write(text []byte) (int, error) {
	if err := d.append(text); err != nil {
		return 0, err
	}
	return len(text), nil
}

// Copy appends the byte range [start, end) of another file to the draft.
func (d *Draft) Copy(from io.ReaderAt, start, end int64) error {
	const maxPiece = 1 << 20
	for start < end {
		piece := make([]byte, min(end-start, maxPiece))
		if _, err := from.ReadAt(piece, start); err != nil {
			return d.discardAfter(fmt.Errorf("copy to %s: %w", d.path, err))
		}
		if err := d.append(piece); err != nil {
			return err
		}
		start += int64(len(piece))
	}
	return nil
}

// WriteAt writes text at the given offset without changing Size.
func (d *Draft) WriteAt(text []byte, offset int64) error {
	_, err := d.file.WriteAt(text, offset)
	return d.discardAfter(err)
}

// Sync makes the draft's content durable.
func (d *Draft) Sync() error {
	d.synced = d.size
	return d.discardAfter(d.file.Sync())
}

// Size returns the draft's length in bytes.
func (d *Draft) Size() int64 { return d.size }

// Discard removes the draft. It does nothing if d is nil, or has been discarded or renamed already.
func (d *Draft) Discard() {
	if d == nil || d.file == nil {
		return
	}

	d.file.Close()
	d.file = nil
	d.sys.Remove(d.path) // on failure, the next draft or the next startup cleans it up
}

// discardAfter discards the draft if err is not nil. It returns err.
func (d *Draft) discardAfter(err error) error {
	if err != nil {
		d.Discard()
	}
	return err
}

// rename closes the draft and renames it to path.
func (d *Draft) rename(path string) error {
	err := d.file.Close()
	if err == nil {
		err = d.sys.Rename(d.path, path)
	}
	if err != nil {
		return d.discardAfter(err)
	}

	d.file = nil
	return nil
}

// Replace atomically replaces the log with a synced draft, by renaming the draft and syncing the directory. A crash
// leaves either the old file or the new one, and always the new one once Replace has returned nil. Another program can
// keep reading the old file, except on Windows, where an open file makes the rename fail.
//
// After ErrLogKept, the log can be used as before. After any other error, it can only be closed.
func (l *LogFile) Replace(d *Draft) error {
	if err := l.checkUntouched(); err != nil {
		return d.discardAfter(err)
	}

	// Windows can't rename or replace an open file.
	l.File.Close()
	if err := d.rename(l.Path()); err != nil {
		return l.keepOld(err)
	}
	if err := l.SyncDir(); err != nil {
		return err
	}

	l.size = d.size
	l.Snapshot = d.snapshot
	l.written = witness{}
	l.synced = witness{}
	return l.reopen()
}

// keepOld reopens the old log after a failed rename.
func (l *LogFile) keepOld(cause error) error {
	if l.File.CheckName() != nil {
		return cause // the rename took effect despite the error, or the directory is gone
	}
	if err := l.reopen(); err != nil {
		return fmt.Errorf("%w; then %w", cause, err)
	}
	return fmt.Errorf("%w; %w", cause, ErrLogKept)
}

func (l *LogFile) reopen() error {
	file, err := l.sys.Open(l.Path())
	if err != nil {
		return err
	}

	l.File = file
	l.header, err = l.readWitness(FirstLineSize)
	return err
}

// RemoveDrafts removes unfinished files left behind by a crash and records each removal in Repairs.
func (l *LogFile) RemoveDrafts() error {
	for _, name := range []DraftName{newLog, TakenSnapshot, ReceivedSnapshot} {
		path := join(l.dir, string(name))
		err := l.sys.Remove(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		l.repairs = append(l.repairs, path+": removed this leftover temporary file")
	}
	return nil
}
