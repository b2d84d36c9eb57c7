package storage

import (
	"errors"
	"io"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

const (
	// shortTail is the number of bytes of records that Write aims to leave, at most, for Switch to copy. It's small
	// because Switch blocks the node.
	shortTail = 1 << 20
	// maxRounds limits how often Write copies new records, because the log may grow as fast as Write can copy it.
	maxRounds = 8
)

// A Compaction writes a new log file, in which a snapshot replaces the entries that it covers (§7). The node keeps
// saving to the old file until Switch atomically renames the new one over it, so a crash leaves one complete file or
// the other.
type Compaction struct {
	wal    *WAL
	name   files.DraftName
	header header
	first  record // the term, the vote and the entries after the snapshot, as of BeginCompaction

	old    io.ReaderAt
	copied int64 // the old file's records up to this offset are in first or have been copied
	next   *files.Draft
}

// BeginCompaction starts a compaction from the currently saved state. entries must contain every saved entry after the
// snapshot.
func (w *WAL) BeginCompaction(entries []raft.Entry) *Compaction {
	return &Compaction{
		wal:    w,
		name:   files.TakenSnapshot,
		header: w.header,
		first:  record{HardState: new(w.hard), Entries: entries},
		old:    w.file.File,
		copied: w.end.Load(),
	}
}

// Write writes the new log file. This can be slow, so call it in a separate goroutine while the node keeps running. If
// it fails (for example because the disk is full), the new file is removed and the log is unaffected.
//
// encode writes the snapshot's data, which goes straight to the file. It's called twice, because the header comes first
// and holds the data's size and checksum.
func (c *Compaction) Write(s raft.Snapshot, encode func(io.Writer) error) (err error) {
	c.header.Snapshot = s
	c.header.Size, c.header.Checksum, err = files.Measure(encode)
	if err != nil {
		return err
	}

	c.next, err = c.wal.file.NewDraft(c.name, encodeTop(c.header))
	if err != nil {
		return err
	}
	if err := c.next.AppendSnapshot(c.header.Size, c.header.Checksum, encode, appendRecord(nil, c.first)); err != nil {
		return err
	}

	// Copy most of the records that have been saved in the meantime, so that Switch has little left to do.
	for range maxRounds {
		if err := c.catchUp(); err != nil {
			return err
		}
		if c.wal.end.Load()-c.copied <= shortTail {
			break
		}
	}
	return nil
}

// catchUp copies the records that have been added to the old file in the meantime. Afterwards the new file is ready to
// be renamed: it's fully synced, and its first line records that.
func (c *Compaction) catchUp() error {
	end := c.wal.end.Load()
	if err := c.next.Copy(c.old, c.copied, end); err != nil {
		return err
	}
	c.copied = end

	// Here it's safe to update the first line before the fsync, because Open won't read this file until it's renamed.
	if err := c.next.WriteAt(encodeSynced(c.next.Size()), 0); err != nil {
		return err
	}
	return c.next.Sync()
}

// Discard removes the new file, if there is one.
func (c *Compaction) Discard() { c.next.Discard() }

// Switch replaces the log with the file that c has written, plus everything that has been saved since. If it fails
// before the rename, the old log remains usable. If the rename may have happened, the error is permanent (see Err),
// because a restart could open the new file and miss any later records.
func (w *WAL) Switch(c *Compaction) error {
	if w.err != nil {
		c.Discard()
		return w.err
	}
	if err := c.catchUp(); err != nil {
		return err
	}

	err := w.file.Replace(c.next) // renames the new file and syncs the directory
	if errors.Is(err, files.ErrLogKept) {
		return err
	}

	w.err = err // nil or permanent; if it's permanent, the fields below no longer matter
	w.end.Store(c.next.Size())
	w.start = c.next.Size()
	w.snapshotSize = c.header.Size
	return w.err
}

// Err returns the error that has made the log unusable, if any. The node must stop if it isn't nil.
func (w *WAL) Err() error { return w.err }

// Install is like Save, but also replaces all earlier entries with a snapshot from the leader (Figure 13, rules 5 and
// 7). The whole update is atomic, even across a crash. Any Compaction that is already in progress must be discarded.
func (w *WAL) Install(s raft.Snapshot, hard *raft.HardState, entries []raft.Entry) error {
	if w.err != nil {
		return w.err
	}

	w.remember(record{HardState: hard})
	c := w.BeginCompaction(entries)
	c.name = files.ReceivedSnapshot
	err := c.Write(s, dataOf(s))
	if err == nil {
		err = w.Switch(c)
	}

	w.err = err // the error is permanent even if the old file is intact, because the core has dropped that log
	return err
}

// dataOf returns an argument for Write that writes s.Data.
func dataOf(s raft.Snapshot) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(s.Data)
		return err
	}
}

// SnapshotSize returns the length of the saved snapshot's data, in bytes.
func (w *WAL) SnapshotSize() int { return int(w.file.Snapshot.Size) }

// OpenSnapshot returns a reader for the saved snapshot's data. It keeps reading the same snapshot after a Switch.
func (w *WAL) OpenSnapshot() (*files.SnapshotReader, error) { return w.file.OpenSnapshot() }

// NeedsSnapshot reports whether the log's growth since the last snapshot exceeds both limit bytes and the size of that
// snapshot. The second condition bounds the cost of snapshots: they roughly double the number of bytes written, or up
// to triple it while the store is growing (D§5.1.2).
func (w *WAL) NeedsSnapshot(limit int64) bool {
	return w.end.Load()-w.start > max(limit, w.snapshotSize)
}

// Size returns the number of bytes in use in the file, not counting the snapshot.
func (w *WAL) Size() int64 { return w.end.Load() - w.snapshotSize }
