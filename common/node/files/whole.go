package files

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// WriteWhole creates or replaces a private file on this machine with what write produces. The file gets its name only
// once it's complete and synced, so neither an error nor a crash can damage an earlier file with that name.
func WriteWhole(name string, write func(io.Writer) error) error {
	dir, base := filepath.Split(name)
	dir += "." // unlike filepath.Dir, this lets the operating system resolve ".."
	draft, err := os.CreateTemp(dir, base+".*.tmp")
	if err != nil {
		return err
	}

	err = write(draft)
	if err == nil {
		err = draft.Sync()
	}
	err = errors.Join(err, draft.Close())
	if err == nil {
		err = OS{}.Rename(draft.Name(), name)
	}
	if err != nil {
		os.Remove(draft.Name())
		return err
	}
	return OS{}.SyncDir(dir)
}
