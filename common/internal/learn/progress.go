package learn

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"raftworkbook/common/internal/exercise"
)

// progress is what a folder's progressFile holds. It only saves time: without it, the attempt is tested again.
type progress struct {
	Opened time.Time
	Tested string // the fingerprint of the attempt that was tested last
	Passed bool

	// The project has these instead.
	Step     string          `json:",omitempty"` // the one that was opened last
	Verdicts map[string]bool `json:",omitempty"` // whether a step has passed its last test
}

// progress reads the folder's progress. A file that is missing or damaged counts as empty.
func (d directory) progress() progress {
	text, _ := os.ReadFile(d.abs(progressFile))

	var p progress
	if json.Unmarshal(text, &p) != nil {
		return progress{}
	}
	return p
}

func (d directory) update(change func(*progress)) error {
	p := d.progress()
	change(&p)

	text, err := json.MarshalIndent(p, "", "\t")
	if err != nil {
		return err
	}
	return d.replace(progressFile, append(text, '\n'))
}

func (f folder) saveVerdict(a exercise.Attempt, passed bool) error {
	return f.update(func(p *progress) {
		p.Tested = fingerprint(a)
		p.Passed = passed
	})
}

// fingerprint changes with the reader's files, and when an update of the workbook changes the exercise.
func fingerprint(a exercise.Attempt) string {
	solution, _ := a.Solution()                                             // without one, the test says what's wrong
	text := fmt.Appendf(nil, "%q %q %q", a.Files, a.Tests, solution.Text()) // fmt sorts a map's keys
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// A state is how far the reader is with an exercise.
type state int

const (
	blank state = iota
	untested
	failing
	solved
)

func (f folder) state() state {
	a, err := f.attempt()
	p := f.progress()
	switch {
	case err != nil:
		return failing // opening it shows the error
	case a.IsBlank():
		return blank
	case p.Tested != fingerprint(a):
		return untested
	case p.Passed:
		return solved
	}
	return failing
}

const legend = "✓ solved   ~ started   · not started"

func (s state) mark() string {
	switch s {
	case blank:
		return "·"
	case solved:
		return "✓"
	}
	return "~"
}

// saved returns when the file with the function was last written, or the zero time.
func (f folder) saved() time.Time {
	info, err := os.Stat(f.abs(f.Name + ".go"))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
