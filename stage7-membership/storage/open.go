package storage

import (
	"bytes"
	"encoding/json"
	"fmt"

	jsonv2 "github.com/go-json-experiment/json" // decodes entries several times as fast as encoding/json
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// advice tells the operator what to do with a node that can't use its log. Starting from an empty directory is safe,
// because the node then gets a new ID.
var advice = files.Advice{
	Lost: "keep the remaining files, start the node with an empty directory, and replace it; " +
		"a majority of the members must be running",
	Foreign: "use the program that wrote it, or choose another -data directory (in the lab, another -dir); " +
		"in a new directory, the node starts empty and belongs to no cluster",
}

// A State holds everything that a node recovers from disk when it starts.
type State struct {
	HardState raft.HardState
	Snapshot  raft.Snapshot
	Entries   []raft.Entry // the entries after the snapshot
}

// Open locks a node's directory and returns what was saved there. It creates the directory if necessary, but the parent
// directory must exist. A new directory gets the ID newID, while an existing one keeps its ID.
//
// Open only repairs damage that looks like the result of a crash. For any other damage, it returns an error and leaves
// the file untouched. It can't detect that the file is an old copy or that the directory was wiped. It can also mistake
// damage at the end of the file for a torn write, if the power failed too.
func Open(sys files.System, dir, node, newID string) (*WAL, State, error) {
	owner := header{Version: LogVersion, Node: node, Identity: Identity{ID: newID}}
	file, err := files.OpenLog(sys, dir, encodeTop(owner), advice)
	if err != nil {
		return nil, State{}, err
	}
	return load(file, node)
}

// load reads a log file and prepares it for Save. The file must belong to node, unless node is anyNode.
func load(file *files.LogFile, node string) (*WAL, State, error) {
	w := &WAL{file: file}
	saved, err := w.read(node)
	if err == nil {
		err = w.resume()
	}
	if err != nil {
		file.Close()
		return nil, State{}, err
	}
	return w, saved, nil
}

// anyCommand makes the decoder accept every command that json.Valid accepts.
var anyCommand = jsonv2.JoinOptions(jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))

// read replays the file's records, stopping at the first line that isn't intact. It doesn't modify the file.
func (w *WAL) read(node string) (saved State, err error) {
	r := w.file.NewReader()
	firstLine := r.Bytes(syncedSize)
	if err := w.readHeader(r, node); err != nil {
		return saved, err
	}
	saved.Snapshot, err = w.readSnapshot(r)
	if err != nil {
		return saved, err
	}

	var ends []int64 // the lengths that the first line may have recorded
	for {
		ends = append(ends, r.Offset())
		w.end.Store(r.Offset())
		line := r.Line()
		text, intact := files.DecodeLine(line)
		if !intact {
			return saved, w.checkEnd(r, firstLine, line, ends)
		}

		var next record
		err := jsonv2.Unmarshal(text, &next, anyCommand)
		if err == nil {
			err = saved.add(next)
		}
		if err != nil {
			return saved, r.Damaged("record at byte %d: %v", w.end.Load(), err)
		}
		w.remember(next)
		w.line = line
	}
}

// readHeader reads and checks the header. A crash can't tear the header, because a new file is synced before it's
// renamed into place, and a torn write only affects the bytes that were being written.
func (w *WAL) readHeader(r *files.Reader, node string) error {
	var h header
	text, intact := files.DecodeLine(r.Line())
	err := json.Unmarshal(text, &h)

	switch {
	case !intact || err != nil && h.Version <= LogVersion: // a newer version may have changed the other fields
		return r.Damaged("its header is damaged")
	case h.Version != LogVersion:
		return w.file.FormatError(h.Version, LogVersion)
	case h.Node != node && node != anyNode:
		return fmt.Errorf("%s: the log belongs to node %s, not to %s; "+
			"if this is %[2]s's current log and %[2]s isn't running elsewhere, use -id %[2]s; "+
			"otherwise use another -data directory",
			w.file.Path(), h.Node, node)
	}

	w.header = h
	return nil
}

// readSnapshot reads the snapshot that the header describes, if any. Like the header, it can't be torn by a crash.
func (w *WAL) readSnapshot(r *files.Reader) (raft.Snapshot, error) {
	w.file.Snapshot = files.Extent{Offset: r.Offset(), Size: w.header.Size, Checksum: w.header.Checksum}

	s := w.header.Snapshot
	s.Data = r.Bytes(w.header.Size)
	if w.header.Size > 0 && files.Checksum(s.Data) != w.header.Checksum {
		return s, r.Damaged("its snapshot is damaged")
	}

	w.snapshotSize = w.header.Size
	w.start = r.Offset()
	return s, nil
}

// checkEnd is called when read reaches a line that isn't intact. It returns an error unless that line is the normal end
// of the log or could have been torn by a crash.
func (w *WAL) checkEnd(r *files.Reader, firstLine, badLine []byte, ends []int64) error {
	rest, err := r.Rest()
	if err != nil {
		return err
	}
	rest = bytes.TrimLeft(append(badLine, rest...), "\n") // empty lines are only padding
	synced, known := decodeSynced(firstLine)

	switch {
	case known && w.end.Load() < synced:
		return r.Damaged("damaged at byte %d, in data that was already synced", w.end.Load())
	case !known && !files.IsTorn(firstLine, ends, encodeSynced):
		return r.Damaged("its first line is damaged, or was written for records that are missing")
	case w.hard.Term < w.header.Snapshot.LastIncludedTerm:
		return r.Damaged("the term that was saved with its snapshot is missing")
	case !known:
		w.file.NoteRepair("rewrote its torn first line")
	}

	if len(rest) > 0 {
		w.file.NoteRepair("dropped an incomplete last record at byte %d", w.end.Load())
	}
	return nil
}

// resume prepares the file for Save. It first makes everything that was read durable, because the node is about to act
// on it.
func (w *WAL) resume() error {
	if err := w.file.RemoveDrafts(); err != nil {
		return err
	}
	if err := w.file.Truncate(w.end.Load()); err != nil {
		return err
	}

	// The previous process may have been killed after renaming the file but before syncing the directory.
	if err := w.file.SyncDir(); err != nil {
		return err
	}

	// The last record may exist only in the page cache, if its fsync failed or never ran. Simply retrying a failed
	// fsync doesn't help, so write the record again. All earlier records were synced before this one was written.
	return w.write(w.line, w.end.Load()-int64(len(w.line)))
}

// add applies the next record to s. It returns an error if the record's indexes or terms are impossible.
func (s *State) add(r record) error {
	if r.HardState != nil {
		if r.Term < s.HardState.Term {
			return fmt.Errorf("term %d is lower than the previously saved term %d", r.Term, s.HardState.Term)
		}
		s.HardState = *r.HardState
	}

	for _, e := range r.Entries {
		// The entry replaces any existing entries at or after its index.
		for len(s.Entries) > 0 && s.last().Index >= e.Index {
			s.Entries = s.Entries[:len(s.Entries)-1]
		}

		follows := e.Index == s.last().Index+1
		termFits := max(s.last().Term, 1) <= e.Term && e.Term <= s.HardState.Term
		if !follows || !termFits {
			return fmt.Errorf("entry %v can't follow %v while the current term is %d", e, s.last(), s.HardState.Term)
		}
		s.Entries = append(s.Entries, e)
	}
	return nil
}

// last returns the entry at which the log currently ends. Only its index and term are guaranteed to be set.
func (s *State) last() raft.Entry {
	if len(s.Entries) == 0 {
		return raft.Entry{Index: s.Snapshot.LastIncludedIndex, Term: s.Snapshot.LastIncludedTerm}
	}
	return s.Entries[len(s.Entries)-1]
}
