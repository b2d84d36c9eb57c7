package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A log in format 1 is etcd's write-ahead log: a series of files, or segments, that end in zeros. Each record has a
// type, data, and a running checksum of all the data so far. It's preceded by its size, and padded to a multiple of
// frameSize. We use etcd's decoder, but not its ReadAll, which accepts some kinds of damage and panics at others.
const frameSize = 8

// An oldLog holds what has been read from a log in format 1.
type oldLog struct {
	owner   string
	hard    *raftpb.HardState
	entries []*raftpb.Entry

	checksum uint32 // of the last intact record
	torn     string // the path of the last segment, if it ends in a torn record
}

// readSegments reads the log in dir without changing it. It accepts only damage that looks like the result of a crash.
// Format 1 doesn't record where the log ends, so that includes a lost last record or last segment.
func readSegments(dir string) (*oldLog, error) {
	names, err := fileutil.ReadDir(dir, fileutil.WithExt(".wal"))
	if err != nil {
		return nil, err
	}

	l := &oldLog{hard: &raftpb.HardState{}}
	for _, name := range names {
		if err := l.readSegment(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	if l.hard.GetCommit() > uint64(len(l.entries)) {
		return nil, fmt.Errorf("%s: committed entries are missing, so acknowledged data may be lost; %s",
			dir, lostLogAdvice)
	}

	// etcd writes entries before the term that arrived with them, so a crash can separate the two. The node can't have
	// voted in a term that it never saved.
	if n := len(l.entries); n > 0 && l.entries[n-1].GetTerm() > l.hard.GetTerm() {
		l.hard = &raftpb.HardState{Term: l.entries[n-1].Term, Commit: l.hard.Commit}
	}
	return l, nil
}

// readSegment adds the records of the next segment to l.
func (l *oldLog) readSegment(path string) error {
	if l.torn != "" {
		return fmt.Errorf("%s is damaged near its end, so acknowledged data may be lost; %s", l.torn, lostLogAdvice)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	// A segment was synced with these records before it got its name.
	header := []int64{wal.CrcType, wal.MetadataType}
	if filepath.Base(path) == firstSegment {
		header = append(header, wal.SnapshotType)
	}

	decoder := wal.NewDecoder(fileutil.NewFileReader(file))
	decoder.UpdateCRC(l.checksum)
	for {
		at := decoder.LastOffset()
		var record walpb.Record
		err := decoder.Decode(&record)
		isEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)

		switch {
		case isEnd && len(header) == 0 && at%frameSize == 0 && !hasWholeRecord(text[at:]):
			if len(bytes.TrimLeft(text[at:], "\x00")) > 0 {
				l.torn = path
			}
			return nil
		case err != nil:
			return damagedError(path, at)
		case len(header) > 0:
			if record.GetType() != header[0] || !l.addHeader(&record) {
				return damagedError(path, at)
			}
			header = header[1:]
		case !l.add(&record):
			return damagedError(path, at)
		}
		l.checksum = record.GetCrc()
	}
}

func damagedError(path string, at int64) error {
	return fmt.Errorf("%s: damaged at byte %d, so acknowledged data may be lost; %s", path, at, lostLogAdvice)
}

// addHeader takes in a record from the start of a segment. It returns false unless the segment continues the log.
func (l *oldLog) addHeader(record *walpb.Record) bool {
	switch record.GetType() {
	case wal.CrcType:
		return record.GetCrc() == l.checksum
	case wal.MetadataType:
		l.owner = string(record.Data)
	}
	return true
}

// add takes in an entry or a state, and returns false if the record is neither.
//
// The checksum doesn't cover a record's type, so one flipped bit can turn a state into an entry, or the reverse. Their
// first field tells them apart: it's a state's term, which is never 0, and an entry's type, which always is.
func (l *oldLog) add(record *walpb.Record) bool {
	switch record.GetType() {
	case wal.StateType:
		l.hard = &raftpb.HardState{}
		return proto.Unmarshal(record.Data, l.hard) == nil && l.hard.GetTerm() > 0
	case wal.EntryType:
		e := &raftpb.Entry{}
		isEntry := proto.Unmarshal(record.Data, e) == nil && e.GetType() == raftpb.EntryNormal
		follows := 1 <= e.GetIndex() && e.GetIndex() <= uint64(len(l.entries))+1
		if !isEntry || !follows {
			return false
		}
		l.entries = append(l.entries[:e.GetIndex()-1], e) // it replaces any entries from its index on
		return true
	}
	return false
}

// hasWholeRecord reports whether the rest of a segment, at which the decoder has stopped, contains a complete record.
// The decoder stops at any zeros, whereas a killed process leaves at most the beginning of one record.
func hasWholeRecord(rest []byte) bool {
	isRecord := func(text []byte) bool {
		var record walpb.Record
		return proto.Unmarshal(text, &record) == nil && len(record.Data) > 0
	}

	// The last record may be whole, and only its size damaged.
	written := bytes.TrimRight(rest, "\x00")
	if len(written) > frameSize && isRecord(written[frameSize:]) {
		return true
	}

	for at := frameSize; at < len(written) && at+frameSize <= len(rest); at += frameSize {
		size := binary.LittleEndian.Uint64(rest[at:]) & (1<<56 - 1) // the top byte describes the padding
		body := rest[at+frameSize:]
		if size <= uint64(len(body)) && isRecord(body[:size]) {
			return true
		}
	}
	return false
}
