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

// GrowBy is the increment, in bytes, by which a log file grows. The unused space is padded with newlines. As a result,
// most writes don't change the file's size, which makes their fsync cheaper.
const GrowBy = 64 << 10

// FirstLineSize is the length of a log's first line, which is the only line that a node ever overwrites. The header
// follows it.
const FirstLineSize = 32

var newlines = bytes.Repeat([]byte("\n"), GrowBy)

// A LogFile is the log (StageLog) in a data directory. The directory stays locked while the LogFile is open. A new log
// is always written under a temporary name and renamed only once it is complete and synced. Each stage's storage
// package defines the contents, which begin with a first line of FirstLineSize and a header with a checksum.
type LogFile struct {
	File // the open log; Replace swaps it for the next one
	// Snapshot locates the snapshot's data in File. Whoever reads the header sets it, and Replace updates it.
	Snapshot Extent

	sys    System
	dir    string
	path   string
	lock   io.Closer
	size   int64 // file size including padding; unknown until Truncate is called
	advice Advice

	repairs []string

	header, synced witness // of the header, and of the last record that was synced
	written        witness // of the last record that was written
}

// Advice tells the operator what to do about a log that can't be used. The caller provides it, because a remedy that is
// safe in one stage may lose data in another.
type Advice struct {
	Lost    string // for a log that is damaged or missing
	Foreign string // for a log that another program wrote, such as another stage
}

// OpenLog locks a data directory and opens its log. On a node's first start, it creates the directory (whose parent
// must exist) and a log with first as its initial contents.
//
// The directory is durable once OpenLog returns, but a newly created log is not durable until SyncDir is called.
//
// OpenLog makes the log private, because one that was unpacked from a backup may be readable by other users.
func OpenLog(sys System, dir string, first []byte, advice Advice) (*LogFile, error) {
	l, err := lockAndOpen(sys, dir, first, advice)
	if err != nil {
		return nil, err
	}

	if err := l.makePrivate(); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func lockAndOpen(sys System, dir string, first []byte, advice Advice) (*LogFile, error) {
	if err := MakeDir(sys, dir); err != nil {
		return nil, err
	}
	lock, err := sys.Lock(dir)
	if err != nil {
		return nil, err
	}

	l := &LogFile{sys: sys, dir: dir, path: LogPath(dir), lock: lock, advice: advice}
	if err := l.open(first); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// OpenExistingLog is like OpenLog, but fails if there is no log. It replaces a hard link with a copy, because the
// file may be a node's own log, which this directory's lock doesn't protect.
func OpenExistingLog(sys System, dir string, advice Advice) (*LogFile, error) {
	found, err := hasLog(sys, dir, advice)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%s has no log; specify a data directory or backup that contains raft.log", dir)
	}

	l, err := lockAndOpen(sys, dir, nil, advice)
	if err != nil {
		return nil, err
	}
	if l.MayHaveOtherName() {
		err = l.replaceWithCopy()
	} else {
		err = l.makePrivate()
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// findOwnDir comes before any advice to use a new directory, in which the node would start with an empty log.
const findOwnDir = "if this node has run before, point -data at the directory it used, " +
	"and check that its disk is mounted"

// chooseAnotherDir is the advice for a path that can't serve as a directory.
const chooseAnotherDir = findOwnDir + "; otherwise choose another directory with -data"

// MakeDir creates a directory if it doesn't exist, and syncs the parent so that the directory survives a crash. Its
// errors already say what to do about the path, so callers shouldn't add advice.
func MakeDir(sys System, dir string) error {
	existed, err := exists(sys, dir)
	if err != nil {
		return fmt.Errorf("%w; %s", err, chooseAnotherDir)
	}
	err = sys.Mkdir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; %s; otherwise create the parent directory", err, findOwnDir)
	}
	if err != nil {
		return fmt.Errorf("%w; %s", err, chooseAnotherDir)
	}

	// Let the operating system resolve the parent, since dir may be "data/", "." or a symbolic link. Sync the parent
	// even if dir already existed, because the process that created dir may not have done so.
	err = sys.SyncDir(join(dir, ".."))
	if errors.Is(err, syscall.ENOTDIR) || errors.Is(err, fs.ErrNotExist) { // a file, or a dangling link
		return fmt.Errorf("%s isn't a directory; %s", dir, chooseAnotherDir)
	}
	notOurs := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL)
	if !notOurs {
		return err
	}
	if existed {
		return nil
	}

	sys.Remove(dir) // otherwise the next startup would find it and assume that it is durable
	return fmt.Errorf("cannot durably create %s (%w); %s; otherwise create that directory yourself and run sync",
		dir, err, findOwnDir)
}

// join is like filepath.Join, but lets the operating system resolve "..", which may follow a symbolic link. On Windows,
// which accepts both kinds of slash, it uses the same kind as dir.
func join(dir, name string) string {
	separator := "/"
	if strings.ContainsRune(dir, os.PathSeparator) {
		separator = string(os.PathSeparator)
	}
	return strings.TrimRight(dir, "/"+separator) + separator + name
}

// LogPath returns the path of a stage's log in dir.
func LogPath(dir string) string { return join(dir, string(StageLog)) }

// hasLog reports whether dir contains a stage's log. It returns an error if dir contains another program's log instead.
//
// It also rejects a log that is a symbolic link. Renaming a new log into place would replace the link, and leave its
// target behind as a valid log that lacks all later writes.
func hasLog(sys System, dir string, advice Advice) (bool, error) {
	if sys.IsSymlink(LogPath(dir)) {
		return false, fmt.Errorf("%s: the log must not be a symbolic link; if it was moved while the node was stopped, "+
			"put the real file back in its place, and link or move the whole directory instead; otherwise %s",
			LogPath(dir), advice.Lost)
	}

	found, err := exists(sys, LogPath(dir))
	if err != nil || found {
		return found, err
	}
	return false, CheckNoOtherLog(sys, dir, StageLog, advice.Foreign)
}

func (l *LogFile) open(first []byte) error {
	found, err := hasLog(l.sys, l.dir, l.advice)
	if err != nil {
		return err
	}
	if !found {
		if err := l.create(first); err != nil {
			return err
		}
	}
	return l.reopen()
}

// create creates the log atomically: a crash leaves all of it or nothing.
func (l *LogFile) create(text []byte) error {
	d, err := l.NewDraft(newLog, text)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		return err
	}
	return d.rename(l.Path())
}

// Path returns the path of the log file.
func (l *LogFile) Path() string { return l.path }

// WritePadded is like WriteAt, but pads the file to a multiple of GrowBy. It may overwrite the spare capacity of text.
func (l *LogFile) WritePadded(text []byte, offset int64) error {
	l.written = newWitness(text, offset)
	if end := offset + int64(len(text)); end > l.size {
		l.size = (end + GrowBy - 1) / GrowBy * GrowBy // rounds up
		text = append(text, newlines[:l.size-end]...)
	}

	_, err := l.WriteAt(text, offset)
	return err
}

// Truncate sets the file's size. It must be called before the first WritePadded.
func (l *LogFile) Truncate(size int64) error {
	l.size = size
	return l.File.Truncate(size)
}

// Sync makes everything written so far durable. It fails if another program has deleted, moved, replaced or overwritten
// the log, because writes to such a file still succeed but would be missing after a restart.
func (l *LogFile) Sync() error {
	if err := l.File.Sync(); err != nil {
		return err
	}
	if err := l.checkUntouched(); err != nil {
		return err
	}

	l.synced = l.written
	return nil
}

// checkUntouched returns an error if the log is no longer the file that this node has been writing.
func (l *LogFile) checkUntouched() error {
	if err := l.CheckName(); err != nil {
		return err
	}
	return l.checkWitnesses()
}

// CheckName is like File.CheckName, but its error tells the operator what to do. A move to another file system makes a
// copy, which may lack the latest writes, so only a rename can safely be undone.
func (l *LogFile) CheckName() error {
	err := l.File.CheckName()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrReplaced) {
		return fmt.Errorf("the log was deleted, moved or replaced while the node was running (%w); "+
			"if it was only renamed within the same file system, rename it back; otherwise %s", err, l.advice.Lost)
	}
	return err
}

// SyncDir makes the log's directory entry durable.
func (l *LogFile) SyncDir() error { return l.sys.SyncDir(l.dir) }

// NoteRepair records in Repairs that damage consistent with a crash was repaired during startup.
func (l *LogFile) NoteRepair(format string, args ...any) {
	repair := fmt.Sprintf(format, args...)
	l.repairs = append(l.repairs, l.Path()+": "+repair+"; if the node didn't crash, check its disk")
}

// Repairs returns a one-line description of each repair made during startup.
func (l *LogFile) Repairs() []string { return l.repairs }

// Close closes the log and unlocks the directory.
func (l *LogFile) Close() error {
	var err error
	if l.File != nil {
		err = l.File.Close()
	}
	return errors.Join(err, l.lock.Close())
}
