package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
)

// A DraftName says where a draft comes from. Drafts with different names can be written at the same time.
type DraftName string

// These are the names of a log file until it's complete.
const (
	firstLog         DraftName = "raft.log.new"
	TakenSnapshot    DraftName = "snapshot.taken"    // it begins with a snapshot that this node took
	ReceivedSnapshot DraftName = "snapshot.received" // it begins with one that the leader sent
)

// maxUnsynced is how many bytes a draft takes before it syncs them. A draft can be long. With one fsync for all of it,
// the log's own fsync could wait so long that heartbeats are late.
const maxUnsynced = 16 << 20

// ErrLogKept marks an error of Replace after which the old log is still in use, and unchanged.
var ErrLogKept = errors.New("the old log stays")

// A Draft is the next log file, while it's being written. It doesn't touch the log, so another goroutine may write it.
// A method that fails discards the draft, because the disk may be full, and the log needs the room.
type Draft struct {
	sys    System
	path   string
	file   File // nil once the draft is discarded or renamed
	size   int64
	synced int64 // size at the last Sync
}

// NewDraft creates a draft in the log's directory, and writes its first parts.
func (l *LogFile) NewDraft(name DraftName, parts ...[]byte) (*Draft, error) {
	path := join(l.dir, string(name))
	file, err := l.sys.Create(path)
	if err != nil {
		return nil, err
	}

	d := &Draft{sys: l.sys, path: path, file: file}
	if name == TakenSnapshot { // this snapshot can wait, so it mustn't fill the disk
		if err := d.discardAfter(d.checkRoom(parts)); err != nil {
			return nil, err
		}
	}

	for _, part := range parts {
		if err := d.append(part); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// checkRoom fails if the disk is known to be too full for parts. Writing them anyway would leave no room for the log.
func (d *Draft) checkRoom(parts [][]byte) error {
	file, ok := d.file.(interface{ Room() (int64, bool) })
	if !ok {
		return nil
	}

	needed := int64(GrowBy)
	for _, part := range parts {
		needed += int64(len(part))
	}
	if room, known := file.Room(); known && room < needed {
		return fmt.Errorf("%s needs %d bytes, and the disk has %d: %w", d.path, needed, room, syscall.ENOSPC)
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

// Copy appends the bytes from start to end of another file.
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

// WriteAt writes at an offset, and leaves Size as it is.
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
	d.sys.Remove(d.path) // if that fails, the next draft or the next start gets rid of it
}

// discardAfter discards the draft if there's an error, and returns the error.
func (d *Draft) discardAfter(err error) error {
	if err != nil {
		d.Discard()
	}
	return err
}

// rename closes the draft, and gives it its final name.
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

// Replace makes a synced draft the log: it renames the draft, and syncs the directory. A crash leaves the old file or
// the new one, and only the new one once Replace has returned nil. A program that's reading the old one can go on,
// but on Windows it makes the rename fail.
//
// After ErrLogKept, the log can be used as before. After any other error, it can only be closed.
func (l *LogFile) Replace(d *Draft) error {
	if err := l.CheckName(); err != nil {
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
	return l.reopen()
}

// keepOld opens the old log again after a rename has failed.
func (l *LogFile) keepOld(cause error) error {
	if l.File.CheckName() != nil {
		return cause // the rename has happened in spite of its error, or the directory is gone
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
	return nil
}

// RemoveDrafts removes the snapshots that a crash has left unfinished, and notes that in Repairs.
func (l *LogFile) RemoveDrafts() error {
	for _, name := range []DraftName{TakenSnapshot, ReceivedSnapshot} {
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
