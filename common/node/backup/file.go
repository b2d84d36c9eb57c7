package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"raftworkbook/common/node/files"
)

// A File is the place for a new export.
type File struct {
	Name      string
	Header    Header // of the new export
	Overwrite bool   // whether to replace anything, and not only an earlier export of the same keys
}

// Replace fills the file with what write produces. Whatever goes wrong, an earlier file stays as it was until the new
// one is complete and synced.
func (f File) Replace(write func(io.Writer) error) error {
	if target, err := filepath.EvalSymlinks(f.Name); err == nil { // keep the link, and renew the file behind it
		f.Name = target
	}
	if err := f.checkEarlier(); err != nil {
		return err
	}

	return files.WriteWhole(f.Name, func(w io.Writer) error {
		if err := write(w); err != nil {
			return err
		}
		return f.checkEarlier() // again, because a later export may have finished in the meantime
	})
}

// checkEarlier returns an error if replacing the file could lose something. For example, a nightly job may run after a
// lost cluster has been created again, but before its only backup has been imported.
func (f File) checkEarlier() error {
	info, err := os.Lstat(f.Name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("it isn't a regular file; choose another name, or leave it out to write to standard output")
	case f.Overwrite || info.Size() == 0:
		return nil
	}

	file, err := os.Open(f.Name)
	if err != nil {
		return err
	}
	defer file.Close()

	const advice = "choose another name, or add -overwrite if you no longer need that file"
	old, err := ReadHeader(file)
	switch {
	case err != nil:
		return fmt.Errorf("it exists, and isn't an export that this program can read; %s", advice)
	case old.Cluster != f.Header.Cluster:
		return fmt.Errorf("it holds an export of cluster %s, but this is cluster %s; %s",
			old.Cluster, f.Header.Cluster, advice)
	case old.Prefix != f.Header.Prefix:
		return fmt.Errorf("it holds an export of the prefix %q, not %q; %s", old.Prefix, f.Header.Prefix, advice)
	case old.Index > f.Header.Index:
		return fmt.Errorf("it holds a later state of the cluster (index %d, not %d); %s",
			old.Index, f.Header.Index, advice)
	case f.Header.FromLog && !old.FromLog:
		return fmt.Errorf("it holds an export of the running cluster, which is more reliable than one log; %s", advice)
	}
	return nil
}
