package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/node/files"
)

func (l *Lab) runWipe(ctx context.Context, call grammar.Call) (string, error) {
	call.Nodes = ids(slices.DeleteFunc(l.named(call.Nodes), l.isWiped))
	if len(call.Nodes) == 0 {
		return "", errors.New("nothing to wipe: the data is already gone")
	}
	return onNodes(l.wipe, dead)(l, ctx, call)
}

func (l *Lab) isWiped(n *node) bool { return n.state() == dead && !l.opt.Machine.HasData(n.Dir) }

// wipe deletes a node's data. The lab's temporary directory is ours, but the user's -dir may hold anything.
func (l *Lab) wipe(n *node) error {
	n.changing.Lock()
	defer n.changing.Unlock()

	remove := removeNodeFiles
	if l.opt.Dir == "" {
		remove = l.opt.Machine.RemoveAll
	}
	if err := remove(n.Dir); err != nil {
		return err
	}
	l.recordWipe(n)
	return nil
}

// nodeFiles matches the names of the files that a stage's node creates in its data directory.
var nodeFiles = []string{
	string(files.StageLog),
	string(files.StageLog) + ".new",
	string(files.StageLog) + ".violation-*",
	string(files.TakenSnapshot),
	string(files.ReceivedSnapshot),
}

// removeNodeFiles deletes the files that a node has created in dir. If there are others, it deletes nothing, because
// they may be the data of a program that we don't know, which wouldn't be wiped. It ignores hidden files, such as
// .DS_Store.
func removeNodeFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	var paths []string
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch {
		case strings.HasPrefix(entry.Name(), "."):
		case isNodeFile(entry):
			paths = append(paths, path)
		default:
			return fmt.Errorf("nothing was deleted, because %s isn't one of a stage's files; move it elsewhere first",
				grammar.Quote(path))
		}
	}

	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

func isNodeFile(entry fs.DirEntry) bool {
	matches := func(pattern string) bool {
		ok, _ := filepath.Match(pattern, entry.Name()) // the patterns are valid
		return ok
	}
	return entry.Type().IsRegular() && slices.ContainsFunc(nodeFiles, matches)
}
