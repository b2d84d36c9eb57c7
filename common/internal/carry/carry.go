// Package carry merges a change to one stage's file into the same file of all later stages.
package carry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// Run carries what has changed in file, a path inside the stage, since the Git revision base. It stops at the first
// conflict, and its error says how to go on from there.
func Run(ctx context.Context, w stages.Workbook, out io.Writer, from stages.Stage, file, base string) error {
	if from == w.Last() {
		return fmt.Errorf("no stage follows stage %d; FROM is the first stage that has the change", from.Number)
	}

	after, err := stages.ReadFile(filepath.Join(from.Dir, file))
	if err != nil {
		return fmt.Errorf("%w; FILE is a path inside the stage, such as server/conn.go", err)
	}
	before, err := committed(ctx, from.Dir, base, file)
	if err != nil {
		return err
	}
	if bytes.Equal(before, after) {
		return fmt.Errorf("%s hasn't changed since %s; BASE=HEAD~1 carries the change of the last commit", file, base)
	}

	for _, to := range w.Stages {
		if to.Number <= from.Number {
			continue
		}

		name := path.Join(to.Name, file)
		c := change{before: stages.Respell(before, from, to), after: stages.Respell(after, from, to)}
		outcome, err := c.apply(ctx, filepath.Join(w.Root, name))
		if errors.Is(err, errConflict) && to != w.Last() {
			err = fmt.Errorf("%w; then run: make carry FILE=%s FROM=%d", err, file, to.Number)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		fmt.Fprintf(out, "%s: %s\n", name, outcome)
	}
	return nil
}

// committed returns a file as of a revision. It's empty if the file wasn't there.
func committed(ctx context.Context, dir, revision, file string) ([]byte, error) {
	names, err := toolchain.Command(ctx, dir, "git", "ls-tree", "--name-only", revision, "--", file).Output()
	if err != nil {
		return nil, fmt.Errorf("can't read revision %s (%w); carry needs a Git clone, and a BASE in it", revision, err)
	}
	if len(names) == 0 {
		return nil, nil
	}
	return toolchain.Command(ctx, dir, "git", "cat-file", "blob", revision+":./"+file).Output()
}

var errConflict = errors.New("resolve the conflict that is marked in the file")

// A change is two versions of a file. A new file was empty before.
type change struct{ before, after []byte }

// apply makes the change in the named file, and says how.
func (c change) apply(ctx context.Context, name string) (outcome string, err error) {
	current, err := stages.ReadFile(name)
	missing := errors.Is(err, fs.ErrNotExist)

	switch {
	case missing && len(c.before) > 0:
		return "not in this stage, skipped", nil
	case missing:
		return "new, copied", stages.WriteFile(name, c.after)
	case err != nil:
		return "", err
	case bytes.Equal(current, c.after):
		return "has the change already", nil
	case bytes.Equal(current, c.before):
		return "updated", stages.WriteFile(name, c.after)
	}
	return "merged", c.merge(ctx, name, current)
}

func (c change) merge(ctx context.Context, name string, current []byte) error {
	dir, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	versions := map[string][]byte{"this stage": current, "before": c.before, "carried": c.after}
	if err := stages.WriteTree(dir, versions); err != nil {
		return err
	}

	merged, err := toolchain.Command(ctx, dir, "git", "merge-file", "-p", "this stage", "before", "carried").Output()
	if hasConflicts(err) {
		return errors.Join(errConflict, stages.WriteFile(name, merged))
	}
	if err != nil {
		return fmt.Errorf("git merge-file: %w", err)
	}
	return stages.WriteFile(name, merged)
}

// hasConflicts reads the exit status of "git merge-file", which is the number of conflicts, up to 127.
func hasConflicts(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	return 1 <= exit.ExitCode() && exit.ExitCode() <= 127
}
