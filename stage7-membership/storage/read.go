package storage

import (
	"bytes"
	"fmt"
	"regexp"

	jsonv2 "github.com/go-json-experiment/json" // decodes entries several times as fast as encoding/json
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// advice says what to do with a node that has lost data. An empty directory is safe, because it gets a new ID.
const advice = "keep these files; if the other members are a majority, start this node with an empty directory " +
	"and replace it; otherwise use recover on another node's directory, or on a backup"

// damaged returns the error for a file in a state that no crash explains.
func damaged(path, format string, args ...any) error {
	return fmt.Errorf("%s: %s, so acknowledged data may be lost; %s", path, fmt.Sprintf(format, args...), advice)
}

// A parsedLog is a log file, split into its parts.
type parsedLog struct {
	logHeader
	path  string
	lines [][]byte // the header and the intact records
	end   int64    // of those lines
	torn  bool     // an incomplete record follows them
}

// readLog reads a log file. It returns an error if more than the last record is damaged.
func readLog(sys files.System, path string) (log parsedLog, err error) {
	text, err := readAll(sys, path)
	if err != nil {
		return log, err
	}
	text = append(bytes.TrimRight(text, "\n"), '\n') // drops the unused part

	log.path = path
	log.logHeader, err = parseHeader(path, text)
	if err != nil {
		return log, err
	}

	for line := range bytes.Lines(text) {
		if _, ok := decodeLine(line); !ok {
			log.torn = true
			break
		}
		log.lines = append(log.lines, line)
		log.end += int64(len(line))
	}
	if hasSecondRecord(text[log.end:]) {
		return log, damaged(path, "damaged at byte %d, before the last record", log.end)
	}
	return log, nil
}

// recordBoundary matches a single newline between written bytes.
var recordBoundary = regexp.MustCompile(`[^\n\x00]\n[^\n\x00]`)

// hasSecondRecord reports whether another record follows the damaged one with which text begins. No crash explains
// that, because each record is synced before the next is written.
//
// Counting lines wouldn't do. A crash can leave any sector of a record unwritten, full of newlines or zeros, so one
// torn record can look like many lines.
func hasSecondRecord(text []byte) bool {
	for line := range bytes.Lines(text) {
		if _, ok := decodeLine(line); ok {
			return true
		}
	}
	return recordBoundary.Match(text)
}

// parseHeader decodes the first line of a file and checks its version.
func parseHeader(path string, file []byte) (h logHeader, err error) {
	if err := decodeHeader(path, file, &h); err != nil {
		return h, err
	}
	if h.Version != logVersion {
		return h, fmt.Errorf("%s: it has format %d, and this program reads format %d; "+
			"use the program that wrote it, or another -data directory", path, h.Version, logVersion)
	}
	return h, nil
}

// addAll merges a file's records into the ones before.
func (saved *record) addAll(log parsedLog) error {
	offset := len(log.lines[0])
	for _, line := range log.lines[1:] {
		if err := saved.add(line[len(noChecksum):]); err != nil {
			return damaged(log.path, "record at byte %d: %v", offset, err)
		}
		offset += len(line)
	}
	return nil
}

// anyCommand makes the decoder accept every command that json.Valid accepts.
var anyCommand = jsonv2.JoinOptions(jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))

// add merges the next record into the ones before. It returns an error if no node could have saved it.
func (saved *record) add(text []byte) error {
	var next record
	if err := jsonv2.Unmarshal(text, &next, anyCommand); err != nil {
		return err
	}

	if next.Identity != nil {
		saved.Identity = next.Identity
	}
	if next.HardState != nil {
		if next.Term < saved.Term {
			return fmt.Errorf("term %d after term %d", next.Term, saved.Term)
		}
		saved.HardState = next.HardState
	}
	if next.NeededSnapshot > 0 {
		saved.NeededSnapshot = max(saved.NeededSnapshot, next.NeededSnapshot)
		saved.Entries = nil
	}

	for _, e := range next.Entries {
		if err := saved.addEntry(e); err != nil {
			return err
		}
	}
	return nil
}

// addEntry makes e the last entry. It replaces the entry with its index, and all that follow that one.
func (saved *record) addEntry(e raft.Entry) error {
	kept := saved.Entries
	for len(kept) > 0 && kept[len(kept)-1].Index >= e.Index {
		kept = kept[:len(kept)-1]
	}

	last := raft.Entry{Term: 1} // no entry has a lower term
	if len(kept) > 0 {
		last = kept[len(kept)-1]
	} else if e.Index > 0 {
		last.Index = e.Index - 1 // a compacted log can begin at any index
	}
	follows := e.Index == last.Index+1
	termFits := last.Term <= e.Term && e.Term <= saved.Term
	if !follows || !termFits {
		return fmt.Errorf("entry %v after %v in term %d", e, last, saved.Term)
	}

	saved.Entries = append(kept, e)
	return nil
}
