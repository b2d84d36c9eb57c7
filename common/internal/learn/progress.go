package learn

import (
	"encoding/json"
	"os"
	"slices"
	"time"

	"raftworkbook/common/internal/exercise"
)

// progress is the content of a folder's progressFile. It's only a cache: if it's lost, the attempt is tested again.
type progress struct {
	Opened time.Time
	Tested string // the fingerprint of the attempt that was tested last
	Passed bool
	Stub   string `json:",omitempty"` // the checksum of the stub that the reader was given

	// The project uses these fields instead of the first three.
	Step       string            `json:",omitempty"` // the most recently opened step
	Verdicts   map[string]bool   `json:",omitempty"` // whether each step passed when it was last tested
	StepTested map[string]string `json:",omitempty"` // each step's fingerprint at that time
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

// A state describes the reader's progress on an exercise, or on a step of the project.
type state int

const (
	blank    state = iota
	untested       // there's no verdict on the current fingerprint
	expired        // like untested, but the last verdict was a pass
	failing
	solved
)

// stateOf returns the state of some code, given its last verdict and whether its fingerprint is still the same.
func stateOf(passed, isCurrent bool) state {
	switch {
	case isCurrent && passed:
		return solved
	case isCurrent:
		return failing
	case passed:
		return expired
	}
	return untested
}

func (f folder) state(h *exercise.Hasher) state {
	a, err := f.attempt()
	if err != nil {
		return failing // opening the exercise will show the error
	}
	if a.IsBlank() {
		return blank
	}

	p := f.progress()
	return stateOf(p.Passed, p.Tested == h.Attempt(a))
}

func (s state) mark() string {
	switch s {
	case blank:
		return "·"
	case expired:
		return "?"
	case solved:
		return "✓"
	}
	return "~"
}

// legend explains the marks of a list that has the given states.
func legend(states []state) string {
	text := "  ✓ solved   ~ started   · not started"
	if slices.Contains(states, expired) {
		text += "\n  ? solved earlier, but the workbook or your code has changed since." +
			"\n    Your solution is still there. Type a to test it again."
	}
	return text
}

// saved returns the modification time of the exercise's main file, or the zero time if it doesn't exist.
func (f folder) saved() time.Time {
	info, err := os.Stat(f.abs(f.Name + ".go"))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
