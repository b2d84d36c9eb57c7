package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// GrowBy is how many bytes a log file grows at a time. The unused part is newlines. Most writes don't change the file's
// size then, which makes their fsync cheaper.
const GrowBy = 64 << 10

var newlines = bytes.Repeat([]byte("\n"), GrowBy)

// A LogFile is the file StageLog in a data directory, which is locked as long as the LogFile is open. The file only
// ever gets that name by a rename, when it's complete and synced. What's in it is up to a stage's package storage.
type LogFile struct {
	File // the open log; Replace swaps it for the next one

	sys    System
	dir    string
	lock   io.Closer
	size   int64  // the file's size with its padding; it's unknown until Truncate
	advice string // what to do with a node that has lost data

	repairs []string
}

// OpenLog locks a data directory and opens its log. On a node's first start it creates the directory, if its parent
// exists, and a log whose content is first. advice is appended to the errors about a damaged or lost log.
//
// Once it returns, the directory survives a crash. A new log is only certain to survive after SyncDir.
func OpenLog(sys System, dir string, first []byte, advice string) (*LogFile, error) {
	if err := MakeDir(sys, dir); err != nil {
		return nil, err
	}
	lock, err := sys.Lock(dir)
	if err != nil {
		return nil, err
	}

	l := &LogFile{sys: sys, dir: dir, lock: lock, advice: advice}
	if err := l.open(first); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// OpenExistingLog is like OpenLog, but creates nothing.
func OpenExistingLog(sys System, dir, advice string) (*LogFile, error) {
	found, err := hasLog(sys, dir)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%s has no log; name a directory with a raft.log, from a node or a backup", dir)
	}
	return OpenLog(sys, dir, nil, advice)
}

// MakeDir creates a directory unless it exists, and makes its name durable.
func MakeDir(sys System, dir string) error {
	existed, err := has(sys, dir)
	if err != nil {
		return err
	}
	if err := sys.Mkdir(dir); err != nil {
		return err
	}

	// Only the system knows the parent of a path such as "data/", "." or a symbolic link. Sync it even if the directory
	// existed, because the process that made it may not have.
	err = sys.SyncDir(join(dir, ".."))
	if errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s isn't a directory", dir)
	}
	notOurs := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL)
	if !notOurs {
		return err
	}
	if existed {
		return nil
	}

	sys.Remove(dir) // or the next start would find it, and assume that it's durable
	return fmt.Errorf("cannot make the name of %s durable (%w); create that directory yourself, and run sync", dir, err)
}

// join is like filepath.Join, but leaves ".." to the system, because a symbolic link may come before it.
// Windows takes both kinds of slash, and gets the kind that dir has.
func join(dir, name string) string {
	separator := "/"
	if strings.ContainsRune(dir, os.PathSeparator) {
		separator = string(os.PathSeparator)
	}
	return strings.TrimRight(dir, "/"+separator) + separator + name
}

// LogPath returns the name of a stage's log in a directory.
func LogPath(dir string) string { return join(dir, string(StageLog)) }

// hasLog reports whether a directory has a stage's log. It's an error if it has another one instead.
func hasLog(sys System, dir string) (bool, error) {
	found, err := has(sys, LogPath(dir))
	if err != nil || found {
		return found, err
	}
	return false, CheckNoOtherLog(sys, dir, StageLog)
}

func (l *LogFile) open(first []byte) error {
	found, err := hasLog(l.sys, l.dir)
	if err != nil {
		return err
	}
	if !found {
		if err := l.create(first); err != nil {
			return err
		}
	}

	l.File, err = l.sys.Open(l.Path())
	return err
}

// create creates the log atomically: a crash leaves all of it or nothing.
func (l *LogFile) create(text []byte) error {
	d, err := l.NewDraft(firstLog, text)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		return err
	}
	return d.rename(l.Path())
}

// Path returns the log's name, with its directory.
func (l *LogFile) Path() string { return LogPath(l.dir) }

// WritePadded is like WriteAt, but pads the file to a multiple of GrowBy. It may overwrite the spare capacity of text.
func (l *LogFile) WritePadded(text []byte, offset int64) error {
	if end := offset + int64(len(text)); end > l.size {
		l.size = (end + GrowBy - 1) / GrowBy * GrowBy // rounds up
		text = append(text, newlines[:l.size-end]...)
	}

	_, err := l.WriteAt(text, offset)
	return err
}

// Truncate cuts the file. Call it before the first WritePadded.
func (l *LogFile) Truncate(size int64) error {
	l.size = size
	return l.File.Truncate(size)
}

// Sync makes everything written so far durable. It fails if the log has lost its name, because a deleted file still
// takes writes, but they're gone once the node stops.
func (l *LogFile) Sync() error {
	if err := l.File.Sync(); err != nil {
		return err
	}
	return l.CheckName()
}

// CheckName is like File.CheckName, but its error tells the operator what to do.
func (l *LogFile) CheckName() error {
	err := l.File.CheckName()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrReplaced) {
		return fmt.Errorf("the log was deleted, moved or replaced while the node was running (%w); "+
			"move it back, or %s", err, l.advice)
	}
	return err
}

// SyncDir makes the log's name durable.
func (l *LogFile) SyncDir() error { return l.sys.SyncDir(l.dir) }

// NoteRepair adds a line to Repairs, about damage that a crash can explain and that is repaired at this start.
func (l *LogFile) NoteRepair(format string, args ...any) {
	repair := fmt.Sprintf(format, args...)
	l.repairs = append(l.repairs, l.Path()+": "+repair+"; if the node didn't crash, check its disk")
}

// Repairs describes what the start has repaired, with one line for each repair.
func (l *LogFile) Repairs() []string { return l.repairs }

// Close closes the log and unlocks the directory.
func (l *LogFile) Close() error {
	var err error
	if l.File != nil {
		err = l.File.Close()
	}
	return errors.Join(err, l.lock.Close())
}
