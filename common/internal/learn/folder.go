package learn

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// mine is the directory with the folders, from the workbook's root.
const mine = "mine"

// What the tool keeps in a folder, beside the reader's files.
const (
	givenFile     = "given.go"
	progressFile  = "progress.json"
	recordingFile = "recording.html"
	earlierDir    = "earlier"
)

// A folder holds a reader's work on one exercise, such as mine/stage3-log-replication/advanceCommit.
//
// This file has all the code that writes below mine. It follows one rule: a Go file is created only where none exists,
// and it's never changed or deleted, only moved. So there's no moment at which a kill, a second run or an editor could
// make it lose anything.
type folder struct {
	exercise.Exercise
	root string // of the workbook
}

// dir returns the folder's path from the workbook's root.
func (f folder) dir() string {
	return path.Join(mine, f.Stage.Name, f.Name)
}

// mainFile returns the path of the file with the function, from the workbook's root.
func (f folder) mainFile() string {
	return path.Join(f.dir(), f.Name+".go")
}

// abs returns the absolute path of a name in the folder.
func (f folder) abs(name string) string {
	return filepath.Join(f.root, f.dir(), name)
}

// owns reports whether a path from the workbook's root is a part of the attempt.
func (f folder) owns(file string) bool {
	name := path.Base(file)
	isReaders := name != givenFile && !stages.IsLeftover(name)
	return path.Dir(file) == f.dir() && strings.HasSuffix(name, ".go") && isReaders
}

// attempt reads the reader's files. There are none if the folder doesn't exist.
func (f folder) attempt() (exercise.Attempt, error) {
	a := exercise.Attempt{Exercise: f.Exercise, Files: map[string][]byte{}}
	names, err := stages.List(f.abs(""), ".go")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}

	for _, name := range names {
		file := path.Join(f.dir(), filepath.Base(name))
		if !f.owns(file) {
			continue
		}
		a.Files[file], err = stages.ReadFile(name)
		if err != nil {
			return a, err
		}
	}
	return a, nil
}

// createBlank gives the reader the empty function, unless its file exists.
func (f folder) createBlank() error {
	blank, err := f.Blank()
	if err != nil {
		return err
	}
	return f.create(f.Name+".go", blank)
}

// refreshGiven makes givenFile show the stage as it is now. The reader may have typed in the old one, so that is set
// aside. It returns where, or "".
func (f folder) refreshGiven() (kept string, err error) {
	given, err := f.Given()
	if err != nil {
		return "", err
	}

	old, err := stages.ReadFile(f.abs(givenFile))
	if err == nil && !bytes.Equal(old, given) {
		kept, err = f.setAside(givenFile)
		if err != nil {
			return "", err
		}
	}
	return kept, f.create(givenFile, given)
}

// startOver sets the reader's files aside, and returns where.
func (f folder) startOver() (kept string, err error) {
	a, err := f.attempt()
	if err != nil {
		return "", err
	}
	return f.setAside(slices.Collect(maps.Keys(a.Files))...)
}

// create writes a new file. It does nothing if the name is taken.
func (f folder) create(name string, content []byte) error {
	if err := os.MkdirAll(f.abs(""), 0o755); err != nil {
		return err
	}

	file, err := os.OpenFile(f.abs(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}

// setAside moves files of the folder to a new directory, and returns its path from the workbook's root.
func (f folder) setAside(files ...string) (string, error) {
	if err := os.MkdirAll(f.abs(earlierDir), 0o755); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(f.abs(earlierDir), time.Now().Format("2006-01-02-150405-"))
	if err != nil {
		return "", err
	}

	for _, file := range files {
		name := path.Base(file)
		if err := os.Rename(f.abs(name), filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	return path.Join(f.dir(), earlierDir, filepath.Base(dir)), nil
}

// replace writes progressFile or recordingFile in one step.
func (f folder) replace(name string, content []byte) error {
	temp := "." + rand.Text()
	defer os.Remove(f.abs(temp))

	if err := f.create(temp, content); err != nil {
		return err
	}
	return os.Rename(f.abs(temp), f.abs(name))
}
