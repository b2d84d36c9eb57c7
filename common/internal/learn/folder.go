package learn

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// mine is the directory that holds the reader's work, relative to the workbook's root.
const mine = "mine"

// The tool keeps these files and directories next to the reader's own files.
const (
	givenFile     = exercise.GivenFile
	progressFile  = "progress.json"
	recordingFile = "recording.html"
	earlierDir    = "earlier"
)

// A directory is one of the reader's working directories, such as mine/stage3-log-replication/advanceCommit.
//
// All of this package's writes to it go through these methods, which never overwrite or delete a source file: they only
// create missing files and move existing ones aside. This keeps the reader's work safe even if the tool is killed, or
// if it races with an editor or a second instance of itself.
type directory struct {
	root string // the workbook's root
	dir  string // relative to root
}

func newDirectory(w stages.Workbook, s stages.Stage, name string) directory {
	return directory{root: w.Root, dir: path.Join(mine, s.Name, name)}
}

// A folder holds a reader's work on one exercise.
type folder struct {
	exercise.Exercise
	directory
}

// mainFile returns the path of the file in which the stub is created, relative to the workbook's root.
func (f folder) mainFile() string {
	return path.Join(f.dir, f.Name+".go")
}

// owns reports whether file, which is relative to the workbook's root, is part of the reader's attempt.
func (f folder) owns(file string) bool {
	name := path.Base(file)
	isReaders := name != givenFile && !stages.IsLeftover(name)
	return path.Dir(file) == f.dir && strings.HasSuffix(name, ".go") && isReaders
}

// attempt reads the reader's files. If the folder doesn't exist, the attempt is empty.
func (f folder) attempt() (exercise.Attempt, error) {
	a := exercise.Attempt{Exercise: f.Exercise, Files: map[string][]byte{}}
	names, err := stages.List(f.abs(""), ".go")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}

	for _, name := range names {
		file := path.Join(f.dir, filepath.Base(name))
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

// createStub creates the main file, unless it already exists or another file has the function.
func (f folder) createStub(stub []byte) error {
	a, _ := f.attempt() // opening the exercise will show any error
	if file, _ := a.Locate(); file != "" {
		return nil
	}
	return f.create(f.Name+".go", stub)
}

// startOver moves the reader's files to a backup directory and returns its path.
func (f folder) startOver() (kept string, err error) {
	a, err := f.attempt()
	if err != nil {
		return "", err
	}

	var names []string
	for file := range a.Files {
		names = append(names, path.Base(file))
	}
	return f.setAside(names...)
}

// abs returns the absolute path of the named file in d.
func (d directory) abs(name string) string {
	return filepath.Join(d.root, d.dir, name)
}

// refresh brings a generated file up to date. If the existing file differs, it's backed up first, in case the reader
// has edited it. refresh returns the backup directory, or "" if no backup was needed.
func (d directory) refresh(name string, content []byte) (kept string, err error) {
	old, err := stages.ReadFile(d.abs(name))
	if err == nil && !bytes.Equal(old, content) {
		kept, err = d.setAside(name)
		if err != nil {
			return "", err
		}
	}
	return kept, d.create(name, content)
}

// create writes a new file. It does nothing if the file already exists.
func (d directory) create(name string, content []byte) error {
	if err := os.MkdirAll(d.abs(""), 0o755); err != nil {
		return err
	}

	file, err := os.OpenFile(d.abs(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}

// setAside moves the named files to a new backup directory and returns its path, relative to the workbook's root.
func (d directory) setAside(names ...string) (string, error) {
	if err := os.MkdirAll(d.abs(earlierDir), 0o755); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(d.abs(earlierDir), time.Now().Format("2006-01-02-150405-"))
	if err != nil {
		return "", err
	}

	for _, name := range names {
		if err := os.Rename(d.abs(name), filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	return path.Join(d.dir, earlierDir, filepath.Base(dir)), nil
}

// replace atomically overwrites one of the tool's own files, such as progressFile.
func (d directory) replace(name string, content []byte) error {
	temp := "." + rand.Text()
	defer os.Remove(d.abs(temp))

	if err := d.create(temp, content); err != nil {
		return err
	}
	return os.Rename(d.abs(temp), d.abs(name))
}
