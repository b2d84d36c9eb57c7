// Package storage keeps a node's term and log on disk.
package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"

	"raftworkbook/common/node/files"
	"raftworkbook/stage3-log-replication/raft"
)

const (
	logName    = "raft.log"
	newLogName = "raft.log.new"
	// logVersion is the version of the file format. Every stage has its own, because it saves more than the one before.
	logVersion = 1
	// The file grows by this many bytes at a time. The unused part is newlines. Most writes don't change the file's
	// size then, which makes their fsync cheaper.
	growBy = 64 << 10
)

// A WAL (write-ahead log) keeps the persistent state of Figure 2 on disk. A node may only act on its state, for example
// reply to a message, once Save has returned.
//
// The log is a text file. Each line is a record: a CRC-32C checksum and JSON. The first one is the header.
//
//	checksum {"version":1,"cluster":"c1","node":"n1"}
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

// A header says which node a file belongs to.
type header struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
}

// A record is what one Save writes. Merged, all records are the saved state.
type record struct {
	*raft.HardState
	Entries []raft.Entry `json:"entries,omitempty"`
}

// writeFile creates and syncs a file. Rename it afterwards: a file that is written under its final name is incomplete
// after a crash.
func writeFile(sys files.System, path string, text []byte) error {
	f, err := sys.Create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		sys.Remove(path) // the disk may be full
	}
	return err
}

// Save makes entries, and hard unless it's nil, durable with one fsync. An error is permanent: after a failed fsync, no
// one knows which part of the file is on disk.
func (w *WAL) Save(hard *raft.HardState, entries []raft.Entry) error {
	if w.err == nil && (hard != nil || len(entries) > 0) {
		w.line = addChecksum(appendRecord(append(w.line[:0], noChecksum...), hard, entries))
		w.err = w.write()
	}
	return w.err
}

// Err returns the first error of a write to the log. Once there is one, the node must stop.
func (w *WAL) Err() error { return w.err }

// write writes w.line at w.end and syncs the file, which grows by growBy. It fails if the file has lost its name.
func (w *WAL) write() error {
	end, text := w.end+int64(len(w.line)), w.line
	if end > w.size {
		w.size = (end + growBy - 1) / growBy * growBy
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
	var errs []error
	for _, c := range []io.Closer{w.file, w.lock} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}

// appendRecord appends a record as JSON. It copies commands as they are, which must be JSON without newlines. That's
// ten times as fast as json.Marshal.
func appendRecord(line []byte, hard *raft.HardState, entries []raft.Entry) []byte {
	line = append(line, '{')
	if hard != nil {
		text, err := json.Marshal(hard)
		if err != nil {
			panic(err)
		}
		line = append(append(line, text[1:len(text)-1]...), ',') // without its braces
	}
	line = append(line, `"entries":[`...)
	for i, e := range entries {
		if i > 0 {
			line = append(line, ',')
		}
		line = strconv.AppendUint(append(line, `{"index":`...), uint64(e.Index), 10)
		line = strconv.AppendUint(append(line, `,"term":`...), uint64(e.Term), 10)
		if len(e.Command) > 0 {
			line = append(append(line, `,"command":`...), e.Command...)
		}
		line = append(line, '}')
	}
	return append(line, "]}\n"...)
}

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	newlines   = bytes.Repeat([]byte("\n"), growBy)
)

// noChecksum reserves the space for a line's checksum.
const noChecksum = "00000000 "

// checksum returns the CRC-32C of text in hexadecimal.
func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// encodeLine returns v as a line with a checksum.
func encodeLine(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return addChecksum(fmt.Appendf(nil, "%s%s\n", noChecksum, text))
}

// addChecksum fills in the checksum of a line that starts with noChecksum.
func addChecksum(line []byte) []byte {
	copy(line, checksum(line[len(noChecksum):]))
	return line
}

// decodeLine returns the text after the checksum, and whether the checksum is right.
func decodeLine(line []byte) (text []byte, ok bool) {
	sum, text, ok := bytes.Cut(line, []byte(" "))
	return text, ok && string(sum) == checksum(text)
}
