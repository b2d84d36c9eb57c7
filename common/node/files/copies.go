package files

import (
	"fmt"
	"io"
	"math"
)

// KeepCopy durably copies the log to another file in its directory, as evidence of a safety violation, and returns that
// file's path. The name ends in the index and term of the log's last entry. If that copy exists already it's left
// alone, so a node that keeps restarting doesn't fill its disk.
func (l *LogFile) KeepCopy(lastIndex, lastTerm uint64) (path string, err error) {
	path = fmt.Sprintf("%s.violation-%d-%d", l.Path(), lastIndex, lastTerm)
	found, err := exists(l.sys, path)
	if err != nil {
		return "", err
	}

	if !found {
		d, err := l.copyToDraft()
		if err != nil {
			return "", err
		}
		if err := d.rename(path); err != nil {
			return "", err
		}
	}
	return path, l.SyncDir()
}

// makePrivate takes away other users' access to the log. Only its owner may change a file's mode, so anybody else has
// to make a copy.
func (l *LogFile) makePrivate() error {
	if l.File.MakePrivate() == nil {
		return nil
	}
	if err := l.replaceWithCopy(); err != nil {
		return fmt.Errorf("can't make %s private: %w", l.Path(), err)
	}
	return nil
}

// replaceWithCopy replaces the log with a new file that has the same contents. The new file has no other name, and is
// as private as any log that a node creates.
func (l *LogFile) replaceWithCopy() error {
	d, err := l.copyToDraft()
	if err != nil {
		return err
	}
	return l.Replace(d)
}

// copyToDraft returns a synced draft with the same contents as the log.
func (l *LogFile) copyToDraft() (*Draft, error) {
	d, err := l.NewDraft(newLog)
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(d, io.NewSectionReader(l.File, 0, math.MaxInt64)); err != nil {
		return nil, d.discardAfter(err)
	}
	return d, d.Sync()
}
