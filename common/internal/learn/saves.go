package learn

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A scan has the versions of the files that a reader may save, by their paths from the workbook's root.
type scan map[string]version

type version struct {
	written int64 // nanoseconds
	size    int64
}

// scanFiles looks at all the reader's files, and at the code of the stages.
func (l *lesson) scanFiles() scan {
	files := scan{}
	tree := os.DirFS(l.workbook.Root)
	visit := func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !isWatched(file) {
			return nil
		}

		if info, err := fs.Stat(tree, file); err == nil {
			files[file] = version{written: info.ModTime().UnixNano(), size: info.Size()}
		}
		return nil
	}

	fs.WalkDir(tree, mine, visit)
	for _, f := range l.step.folders {
		fs.WalkDir(tree, f.dir(), visit) // it may be behind a symbolic link
	}
	for _, s := range l.workbook.Stages {
		fs.WalkDir(tree, s.Name, visit)
	}
	return files
}

func isWatched(file string) bool {
	name := path.Base(file)
	switch {
	case strings.Contains(file, "/."): // editors' locks, or a repository of the reader's
		return false
	case path.Ext(name) == ".go":
		return true
	case name == progressFile || name == recordingFile:
		return false
	}
	return strings.HasPrefix(file, mine+"/") && !stages.IsLeftover(name)
}

// changedSince returns the files that are new, different or gone, sorted.
func (now scan) changedSince(before scan) []string {
	var changed []string
	for file := range now {
		if now[file] != before[file] {
			changed = append(changed, file)
		}
	}
	for file := range before {
		if _, ok := now[file]; !ok {
			changed = append(changed, file)
		}
	}

	slices.Sort(changed)
	return changed
}

// answerSaves tests again if a saved file can change the result. For any other file, it says why not.
func (l *lesson) answerSaves(ctx context.Context) error {
	now := l.scanFiles()
	changed := now.changedSince(l.files)
	l.files = now

	l.explainUntested(slices.DeleteFunc(slices.Clone(changed), l.isBuilt))
	if !slices.ContainsFunc(changed, l.isBuilt) {
		return nil
	}

	l.stopJob()
	if err := l.reload(); err != nil {
		return err
	}
	l.startJob(ctx, l.test)
	return nil
}

// isBuilt reports whether a file is a part of what the current step tests.
func (l *lesson) isBuilt(file string) bool {
	if strings.HasPrefix(file, l.step.stage.Name+"/") {
		return true
	}
	return slices.ContainsFunc(l.tested, func(f folder) bool { return f.owns(file) })
}

func (l *lesson) explainUntested(files []string) {
	const maxShown = 3

	for i, file := range files {
		if i == maxShown {
			l.say("Other changed files that aren't tested: %d.", len(files)-i)
			return
		}
		l.say("\n%s has changed.\n%s", file, wrap(l.whyNotTested(file)))
	}
}

func (l *lesson) whyNotTested(file string) string {
	if path.Base(file) == givenFile {
		return "That has no effect, because it's only a copy to read. Put helpers and prints into your own file."
	}
	for i, f := range l.step.folders {
		if f.owns(file) {
			return fmt.Sprintf("It belongs to another exercise. To open and test that one, type %d.", i+1)
		}
	}
	for _, s := range l.workbook.Stages {
		if s != l.step.stage && strings.Contains(file, s.Name+"/") {
			return fmt.Sprintf("It belongs to another stage. For that, quit and run: make learn STAGE=%d", s.Number)
		}
	}

	if l.step.isTogether() {
		return "It isn't tested, because it belongs to no exercise of this stage."
	}
	return fmt.Sprintf("It isn't tested. This exercise has only the Go files directly in %s.", l.step.folder().dir())
}

// reload reads the course again, because the workbook may have been updated.
func (l *lesson) reload() error {
	c, err := loadCourse(l.workbook, l.step.stage)
	if err != nil {
		return err
	}
	if !slices.Equal(c.names(), l.step.names()) {
		return errors.New(`the stage has other exercises now; your files stay, so type q and run "make learn" again`)
	}

	l.step.course = c
	for i, f := range l.tested {
		l.tested[i] = c.folders[slices.Index(c.names(), f.Name)]
	}
	return nil
}
