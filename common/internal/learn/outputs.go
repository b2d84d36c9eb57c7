package learn

import (
	"bytes"
	"context"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"raftworkbook/common/internal/exercise"
)

// outputs holds the state needed to tell the reader's saves apart from files written by their build command or their
// program. Paths are relative to the workbook's root.
type outputs struct {
	sync.Mutex // held while the build command runs

	written map[string]output // files that changed while the build command ran
	saved   map[string]bool   // files that the reader saved at other times

	running    atomic.Bool    // whether a job is running
	wasRunning bool           // whether a job has run since the previous scan
	restarts   map[string]int // how many times in a row each file has changed during a job
	warned     atomic.Bool    // whether the reader has been told about an ignored change in this test
}

// An output records the state in which the build command left a file.
type output struct {
	version
	mayBeSave bool
}

// newSaves returns the files that the reader has changed since the last call. While the build command is running, it
// returns nil and leaves the changes for a later call.
func (s *session) newSaves() []string {
	if !s.outputs.TryLock() {
		return nil
	}
	defer s.outputs.Unlock()

	running := s.outputs.running.Load()
	now := s.scanFiles()
	var saves []string
	for _, file := range now.changedSince(s.files) {
		if s.isSave(file, now[file], s.outputs.wasRunning) {
			saves = append(saves, file)
		}
	}
	s.files = now
	s.outputs.wasRunning = running
	return saves
}

// isSave guesses whether version v of file was saved by the reader. The caller must hold s.outputs' lock.
//
// A start script that runs a compiler may write source files during every test, so restarting the tests on each change
// would loop forever. We can't ignore these changes either, because the reader also saves during tests. As a
// compromise, each file may restart the tests only a few times in a row.
func (s *session) isSave(file string, v version, duringJob bool) bool {
	o := &s.outputs
	if built, ok := o.written[file]; ok && built.version == v {
		return built.mayBeSave
	}

	p, isProject := s.topic.(*project)
	mayBeGenerated := isProject && p.isProgram() && p.isBuilt(file) && p.starter[path.Base(file)] == nil
	if !duringJob || !mayBeGenerated {
		o.saved[file] = true
		o.restarts[file] = 0
		return true
	}

	limit := 1
	if o.saved[file] {
		// The file has also changed between jobs, so the reader is probably editing it. We still need a limit, because
		// they may have generated it by running the compiler by hand.
		limit = 5
	}
	o.restarts[file]++
	if o.restarts[file] <= limit {
		return true
	}

	if o.warned.CompareAndSwap(false, true) {
		s.say("%s", wrap(file+" keeps changing during the tests, "+
			"so changes to it no longer restart them. If you saved it yourself, "+
			`type t. If your start script compiles it, move that line to a file named "build".`))
	}
	return false
}

// runBuildLine runs the core's build command and records which files in the folder changed while it ran.
//
// The reader may save during a long build, and there is no way to tell who changed a file. Missing a save is worse than
// testing needlessly, so a modified source file counts as a save unless it's known to change only during builds.
func (p *project) runBuildLine(ctx context.Context, c exercise.Core) error {
	p.outputs.Lock()
	defer p.outputs.Unlock()

	before := p.scanFiles()
	err := c.RunBuildLine(ctx)
	after := p.scanFiles()
	built, _ := exercise.ReadCore(c.Dir) // the next test will report any error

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
