package diff

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// carry merges the change that was made to a file of one stage into the same file of
// all later stages. It stops at the first conflict: after that is resolved, the result
// is carried on from there.
func carry(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("carry", flag.ContinueOnError)
	number := flags.Int("from", -1, "the `number` of the stage with the change")
	file := flags.String("file", "", "the changed file, as a `path` inside the stage, such as server/conn.go")
	base := flags.String("base", "HEAD", "the git `revision` before the change")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	from, err := w.stage(*number)
	if err != nil {
		return err
	}
	after, err := os.ReadFile(filepath.Join(from.dir, *file))
	if err != nil {
		return err
	}
	before, err := w.committed(ctx, *base, from.name+"/"+filepath.ToSlash(*file))
	if err != nil {
		return err
	}
	if before != nil && bytes.Equal(before, after) {
		return fmt.Errorf("%s/%s hasn't changed since %s; BASE=HEAD~1 carries the change of the last commit", from.name, *file, *base)
	}
	for _, to := range w.stages {
		if to.number <= from.number {
			continue
		}
		name := filepath.Join(to.dir, *file)
		outcome, err := merge(ctx, name, respell(before, from, to), respell(after, from, to))
		if err != nil {
			return fmt.Errorf("%s/%s: %w; resolve it, then run: make carry FILE=%s FROM=%d", to.name, *file, err, *file, to.number)
		}
		fmt.Printf("%s/%s: %s\n", to.name, *file, outcome)
	}
	return nil
}

// committed returns a file as of a revision, or nil if it wasn't there.
func (w workbook) committed(ctx context.Context, revision, file string) ([]byte, error) {
	git := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "git", args...)
		cmd.Dir = w.root
		out, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return nil, fmt.Errorf("git %s: %s", args[0], bytes.TrimSpace(exit.Stderr))
		}
		return out, err
	}
	names, err := git("ls-tree", "--name-only", revision, "--", file)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	text, err := git("show", revision+":./"+file)
	return append([]byte{}, text...), err // an empty file isn't nil
}

var errConflict = errors.New("conflict, marked in the file")

// merge applies the change from before to after to the named file, and says how.
func merge(ctx context.Context, name string, before, after []byte) (outcome string, err error) {
	ours, err := os.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && before != nil:
		return "not in this stage, skipped", nil
	case errors.Is(err, fs.ErrNotExist):
		return "new, copied", writeFile(name, after)
	case err != nil:
		return "", err
	case bytes.Equal(ours, after):
		return "has the change already", nil
	case bytes.Equal(ours, before):
		return "updated", os.WriteFile(name, after, 0o644)
	}
	dir, err := os.MkdirTemp("", "workbook-carry-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	old, changed := filepath.Join(dir, "before"), filepath.Join(dir, "after")
	if err := errors.Join(os.WriteFile(old, before, 0o600), os.WriteFile(changed, after, 0o600)); err != nil { // old may be empty
		return "", err
	}
	out, err := exec.CommandContext(ctx, "git", "merge-file", "-L", "this stage", "-L", "before", "-L", "carried", name, old, changed).CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && 0 < exit.ExitCode() && exit.ExitCode() < 128 {
		return "", errConflict
	}
	if err != nil {
		return "", fmt.Errorf("git merge-file: %w: %s", err, out)
	}
	return "merged", nil
}
