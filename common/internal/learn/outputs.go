package learn

import (
	"bytes"
	"context"
	"strings"
	"sync"

	"raftworkbook/common/internal/exercise"
)

// outputs tells what a build line has written from what the reader has saved. Files are paths from the workbook's root.
type outputs struct {
	sync.Mutex // is held while the line runs

	written map[string]output // by the line, or while it ran
	saved   map[string]bool   // at any other time
}

// An output is a file as the build line has left it.
type output struct {
	version
	mayBeSave bool
}

// newSaves returns the files that the reader has changed since the last call. While the build line runs, they wait.
func (s *session) newSaves() []string {
	if !s.outputs.TryLock() {
		return nil
	}
	defer s.outputs.Unlock()

	now := s.scanFiles()
	var saves []string
	for _, file := range now.changedSince(s.files) {
		o, ok := s.outputs.written[file]
		if !ok || o.version != now[file] {
			s.outputs.saved[file] = true
			saves = append(saves, file)
		} else if o.mayBeSave {
			saves = append(saves, file)
		}
	}
	s.files = now
	return saves
}

// runBuildLine runs the line, and notes what changes in the folder meanwhile.
//
// The reader may save during a long build, and nothing says who has changed a file. A lost save would be worse than a
// needless test. So new text in a source counts as a save, unless so far only the line has changed that file.
func (p *project) runBuildLine(ctx context.Context, c exercise.Core) error {
	p.outputs.Lock()
	defer p.outputs.Unlock()

	before := p.scanFiles()
	err := c.RunBuildLine(ctx)
	after := p.scanFiles()
	built, _ := exercise.ReadCore(c.Dir) // the next test reports an error

	for _, file := range after.changedSince(before) {
		name, isInFolder := strings.CutPrefix(file, p.dir+"/")
		if !isInFolder {
			continue
		}

		old, wasSource := c.Files[name]
		hasNewText := wasSource && !bytes.Equal(old, built.Files[name])
		_, wasWritten := p.outputs.written[file]
		mayBeReaders := p.outputs.saved[file] || !wasWritten
		p.outputs.written[file] = output{version: after[file], mayBeSave: hasNewText && mayBeReaders}
	}
	return err
}
