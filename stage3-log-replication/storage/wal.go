// Package storage keeps a node's term and log on disk.
package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"raftworkbook/common/node/files"
	"raftworkbook/stage3-log-replication/raft"
)

const logName = "raft.log"

// The file grows by this many bytes at a time. The unused part is newlines. Most writes don't change the file's size
// then, which makes their fsync cheaper.
const growBy = 64 << 10

var newlines = bytes.Repeat([]byte("\n"), growBy)

// A WAL (write-ahead log) keeps the persistent state of Figure 2 on disk. A node may only act on its state, for example
// reply to a message, once Save has returned.
//
// The log is a text file. Each line is a record: a CRC-32C checksum and JSON. The first one is the header.
//
//	checksum {"version":N,"cluster":"c1","node":"n1"}
//	checksum {"term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1,"command":"x=1"}]}
//	checksum {"term":2,"entries":[]}
//	checksum {"entries":[{"index":2,"term":2,"command":"x=2"}]}
//
// A record's entries replace all earlier ones from the same index on. Here, 2@2 replaces 2@1. So Save only ever
// appends, and a crash can tear only the last record. That one wasn't acknowledged, and Open drops it.
type WAL struct {
	sys    files.System
	dir    string
	header header
	lock   io.Closer
	file   files.File
	end    int64  // where the next write goes
	size   int64  // of the file, with the newlines after end
	line   []byte // the last record
	err    error  // the first failed write

	repairs []string // what Open has repaired
}

// Save makes entries, and hard unless it's nil, durable with one fsync. An error is permanent: after a failed fsync,
// it's unknown which part of the file is on disk.
//
// A command must be JSON without newlines, which isn't checked. Open returns that JSON value byte for byte.
func (w *WAL) Save(hard *raft.HardState, entries []raft.Entry) error {
	if w.err != nil {
		return w.err
	}
	if hard == nil && len(entries) == 0 {
		return nil
	}

	w.err = w.writeRecord(record{HardState: hard, Entries: entries})
	return w.err
}

// Err returns the first error of a write to the log. Once there is one, the node must stop.
func (w *WAL) Err() error { return w.err }

// writeRecord appends a record to the file, and syncs it.
func (w *WAL) writeRecord(r record) error {
	line := append(w.line[:0], noChecksum...) // reuses the memory of the last record
	line = appendRecord(line, r)
	w.line = addChecksum(line)
	return w.write()
}

// write writes w.line at w.end and syncs the file, which grows by growBy. It fails if the file has lost its name.
func (w *WAL) write() error {
	text := w.line
	end := w.end + int64(len(text))
	if end > w.size {
		w.size = (end + growBy - 1) / growBy * growBy // rounds up
		text = append(text, newlines[:w.size-end]...)
	}

	if _, err := w.file.WriteAt(text, w.end); err != nil {
		return err
	}
	w.end = end
	if err := w.file.Sync(); err != nil {
		return err
	}

	// A deleted file still takes writes, but they're gone once the node stops.
	if err := w.file.CheckName(); err != nil {
		return fmt.Errorf("the log was deleted, moved or replaced while the node was running (%w); "+
			"move it back, or %s", err, advice)
	}
	return nil
}

// Close closes the log and unlocks the directory.
func (w *WAL) Close() error {
	var err error
	if w.file != nil {
		err = w.file.Close()
	}
	if w.lock != nil {
		err = errors.Join(err, w.lock.Close())
	}
	return err
}
