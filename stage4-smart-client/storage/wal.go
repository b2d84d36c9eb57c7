// Package storage keeps a node's term and log on disk, in one file.
//
// # Starting after a crash
//
// The file is text, and you can read it: "lab -dir DIR" keeps that of n1 in DIR/n1/raft.log. [WAL] shows its lines. It
// ends with empty ones, because an fsync is cheaper if the file needn't grow.
//
// Each Save adds one record with a checksum, takes one fsync, and changes no earlier record. So a crash can tear only
// the last one. The node never acknowledged it, and [Open] drops it.
//
// Disks also damage what they have saved. A node that dropped such a record would count in majorities without entries
// that it has acknowledged. So after each fsync, the first line notes how many bytes are synced. A wrong checksum
// beyond those bytes is a torn write. One within them is damage, and Open fails.
//
// The first line needs no fsync, because an older number is true too. If a crash tears that line, Open accepts a bad
// record only at the very end.
//
// # Losses that go unnoticed
//
// Three losses look like a crash or a first start: an old copy of the file, an empty directory, and damage to the last
// record together with a power failure.
//
// The leader sends such a node the missing entries again. But until then, an entry that was on a majority may not be.
// Suppose that n1 and n2 of three nodes have committed an entry. n1 dies, and n2 comes back empty. Now n2 and n3 are a
// majority that knows nothing of the entry. So never start a node that has lost data under its old name.
package storage

import (
	"raftworkbook/common/node/files"
	"raftworkbook/stage4-smart-client/raft"
)

// A WAL (write-ahead log) keeps the persistent state of Figure 2 on disk. A node may only act on its state, for example
// reply to a message, once Save has returned.
//
// The log is a text file, and each line has a checksum. The first line says how many bytes are synced. The second is
// the header, and each further one is the record of one Save.
//
//	checksum 317 synced
//	checksum {"version":N,"cluster":"c1","node":"n1"}
//	checksum {"term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1,"command":"x=1"}]}
//	checksum {"term":2,"entries":[]}
//	checksum {"entries":[{"index":2,"term":2,"command":"x=2"}]}
//
// A record's entries replace all earlier ones from the same index on. Here, 2@2 replaces 2@1. So Save never changes a
// record, and a crash can tear only the last one. That one wasn't acknowledged, and Open drops it.
type WAL struct {
	file *files.LogFile
	end  int64  // the offset where the last record ends
	line []byte // the last record, whose memory the next one reuses
	err  error  // the error of the first write that failed; every later Save returns it
}

// Save makes entries, and hard unless it's nil, durable with one fsync. An error is permanent: after a failed fsync,
// it's unknown which part of the file is on disk.
//
// A command must be JSON without newlines, which isn't checked. Open returns that JSON value byte for byte.
func (w *WAL) Save(hard *raft.HardState, entries []raft.Entry) error {
	isEmpty := hard == nil && len(entries) == 0
	if isEmpty || w.err != nil {
		return w.err
	}

	r := record{HardState: hard, Entries: entries}
	w.line = appendRecord(w.line[:0], r)
	w.err = w.write(w.line, w.end)
	return w.err
}

// write writes the file's last record and syncs it. Only then may the first line count it as synced.
func (w *WAL) write(line []byte, offset int64) error {
	if err := w.file.WritePadded(line, offset); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.end = offset + int64(len(line))

	// This needs no fsync of its own. If a crash undoes it, the older number is true too.
	_, err := w.file.WriteAt(encodeSynced(w.end), 0)
	return err
}

// Repairs describes what Open has repaired, with one line for each repair.
func (w *WAL) Repairs() []string { return w.file.Repairs() }

// Close closes the log and unlocks the directory.
func (w *WAL) Close() error { return w.file.Close() }
