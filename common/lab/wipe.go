package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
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

// stageFiles matches the names of the files that a stage's node creates in its data directory.
var stageFiles = []string{
	string(files.StageLog),
	string(files.StageLog) + ".new",
	string(files.StageLog) + ".violation-*",
	string(files.TakenSnapshot),
	string(files.ReceivedSnapshot),
}

// engineDirs lists the directories that the etcd-raft engine creates in its data directory. They hold a stage's files,
// or the files of etcd's write-ahead log, which segmentFiles matches.
var (
	engineDirs   = []string{engineLog, engineLog + ".tmp", engineLog + "/import"}
	segmentFiles = []string{segment, segment + ".broken", segment + ".imported", "[01].tmp"}
)

const (
	engineLog = string(files.EtcdRaftLog)
	segment   = "????????????????-????????????????.wal"
)

// removeNodeFiles deletes the files that a node has created in dir. If there are others, it deletes nothing, because
// they may be the data of a program that we don't know, which wouldn't be wiped. It ignores hidden files in dir itself,
// such as .DS_Store.
func removeNodeFiles(dir string) error {
	paths, err := findNodeFiles(dir, "")
	if err != nil {
		return err
	}

	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// findNodeFiles returns the paths of everything in the given subdirectory of dir, with each directory after its files.
func findNodeFiles(dir, subdirectory string) (paths []string, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, subdirectory))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, entry := range entries {
		name := path.Join(subdirectory, entry.Name())
		switch {
		case strings.HasPrefix(name, "."):
			continue
		case entry.IsDir() && slices.Contains(engineDirs, name):
			inside, err := findNodeFiles(dir, name)
			if err != nil {
				return nil, err
			}
			paths = append(paths, inside...)
		case isFileNamed(entry, stageFiles):
		case isFileNamed(entry, segmentFiles) && subdirectory != "":
		default:
			return nil, fmt.Errorf("nothing was deleted, because %s isn't one of a node's files; "+
				"move it elsewhere first", grammar.Quote(filepath.Join(dir, name)))
		}
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths, nil
}

func isFileNamed(entry fs.DirEntry, patterns []string) bool {
	matches := func(pattern string) bool {
		ok, _ := filepath.Match(pattern, entry.Name()) // the patterns are valid
		return ok
	}
	return entry.Type().IsRegular() && slices.ContainsFunc(patterns, matches)
}
