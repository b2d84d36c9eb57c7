package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"regexp"

	jsonv2 "github.com/go-json-experiment/json" // decodes entries several times as fast as encoding/json

	"raftworkbook/common/node/files"
	"raftworkbook/stage4-smart-client/raft"
)

// advice says what to do with a node that has lost data. It must not come back without what it has acknowledged.
const advice = "run the cluster without this node, because an empty directory or an old copy isn't safe either"

// damaged returns the error for a file in a state that no crash explains.
func damaged(path, format string, args ...any) error {
	return fmt.Errorf("%s: %s, so acknowledged data may be lost; %s", path, fmt.Sprintf(format, args...), advice)
}

// Open locks a node's directory and returns what was saved there. It creates the directory if its parent exists.
//
// Open repairs only what a crash can explain. Other damage is an error, and the files stay as they are. It can't notice
// a loss that looks like a crash or a first start: damage to the last record or the newline before it, a log that was
// cut short, or an empty directory.
func Open(sys files.System, dir, cluster, node string) (*WAL, raft.HardState, []raft.Entry, error) {
	w := &WAL{sys: sys, dir: dir, header: header{logVersion, cluster, node}}
	saved, err := w.open()
	if err != nil {
		w.Close()
		return nil, raft.HardState{}, nil, err
	}
	return w, *saved.HardState, saved.Entries, nil
}

// Repairs describes what Open has repaired, with one line for each repair.
func (w *WAL) Repairs() []string { return w.repairs }

func (w *WAL) noteRepair(path, format string, args ...any) {
	w.repairs = append(w.repairs, path+": "+fmt.Sprintf(format, args...))
}

// open checks everything before it repairs anything.
func (w *WAL) open() (record, error) {
	if err := w.prepareDirectory(); err != nil {
		return record{}, err
	}
	log, err := readLog(w.sys, filepath.Join(w.dir, logName))
	if err != nil {
		return record{}, err
	}
	if err := w.checkOwner(log); err != nil {
		return record{}, err
	}
	saved := record{HardState: new(raft.HardState)}
	if err := saved.addAll(log); err != nil {
		return record{}, err
	}

	return saved, w.resume(log)
}

// prepareDirectory locks the directory. On a node's first start, it creates the directory and the log.
func (w *WAL) prepareDirectory() (err error) {
	if err := w.sys.Mkdir(w.dir); err != nil {
		return err
	}
	if w.lock, err = w.sys.Lock(w.dir); err != nil {
		return err
	}
	used, err := exists(w.sys, filepath.Join(w.dir, logName))
	if err != nil || used {
		return err
	}
	return w.create()
}

// create creates a log with only a header.
func (w *WAL) create() error {
	// The directory may be new too, and a power failure could take its name.
	if err := w.sys.SyncDir(filepath.Dir(w.dir)); err != nil {
		return err
	}
	return w.createFile(filepath.Join(w.dir, logName), encodeLine(w.header))
}

// createFile creates a file of which a crash leaves all or nothing.
func (w *WAL) createFile(path string, text []byte) error {
	temporary := filepath.Join(w.dir, newLogName)
	if err := writeFile(w.sys, temporary, text); err != nil {
		return err
	}
	return w.sys.Rename(temporary, path)
}

// A parsedLog is a log file, split into its parts.
type parsedLog struct {
	header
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
	if log.header, err = parseHeader(path, text); err != nil {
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
func parseHeader(path string, file []byte) (h header, err error) {
	text, ok := decodeLine(firstLine(file))
	if !ok || json.Unmarshal(text, &h) != nil {
		return h, damaged(path, "its header is damaged")
	}
	if h.Version != logVersion {
		return h, fmt.Errorf("%s: it has format %d, and this program reads format %d; "+
			"use the program that wrote it, or another -data directory", path, h.Version, logVersion)
	}
	return h, nil
}

// checkOwner returns an error if the log is another node's.
func (w *WAL) checkOwner(log parsedLog) error {
	if log.header != w.header {
		return fmt.Errorf("%s: it belongs to node %s of cluster %s, not to %s of %s; "+
			"use the -id and -cluster that it was made with, or another -data directory",
			log.path, log.Node, log.Cluster, w.header.Node, w.header.Cluster)
	}
	return nil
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

// add merges the next record into the ones before. It returns an error if no node could have saved it.
func (saved *record) add(text []byte) error {
	var next record
	if err := jsonv2.Unmarshal(text, &next); err != nil {
		return err
	}
	if next.HardState != nil {
		if next.Term < saved.Term {
			return fmt.Errorf("term %d after term %d", next.Term, saved.Term)
		}
		saved.HardState = next.HardState
	}
	for _, e := range next.Entries { // each replaces the entry with its index, and all that follow it
		kept := saved.Entries
		for len(kept) > 0 && kept[len(kept)-1].Index >= e.Index {
			kept = kept[:len(kept)-1]
		}
		last := raft.Entry{Term: 1}
		if n := len(kept); n > 0 {
			last = kept[n-1]
		}
		if e.Index != last.Index+1 || e.Term < last.Term || e.Term > saved.Term {
			return fmt.Errorf("entry %v after %v in term %d", e, last, saved.Term)
		}
		saved.Entries = append(kept, e)
	}
	return nil
}

// resume opens a log file for Save. It drops a torn record, and makes sure that all others are durable.
func (w *WAL) resume(log parsedLog) (err error) {
	// Without this fsync of the directory, a power failure could lose the file's name. Do it even if the file existed:
	// the process that created it may have been killed before it got here.
	if err := w.sys.SyncDir(w.dir); err != nil {
		return err
	}
	if w.file, err = w.sys.Open(log.path); err != nil {
		return err
	}

	if err := w.file.Truncate(log.end); err != nil {
		return err
	}
	if log.torn {
		w.noteRepair(log.path, "dropped an incomplete last record at byte %d; "+
			"if the node didn't crash, check its disk", log.end)
	}

	// The last record may only be in the system's cache, because its fsync failed or never happened. Another fsync
	// doesn't help after a failed one, so write the record again. Earlier records were synced before it was written.
	w.line = bytes.Clone(log.lines[len(log.lines)-1])
	w.end = log.end - int64(len(w.line))
	return w.write()
}

func exists(sys files.System, path string) (bool, error) {
	f, err := sys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, f.Close()
}

// readAll returns what's in a file that must exist.
func readAll(sys files.System, path string) ([]byte, error) {
	f, err := sys.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	return text, errors.Join(err, f.Close())
}

// firstLine returns the first line of text with its newline, or nothing if there's no newline.
func firstLine(text []byte) []byte { return text[:bytes.IndexByte(text, '\n')+1] }
