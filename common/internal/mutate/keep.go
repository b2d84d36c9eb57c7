package mutate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// keptPatch is a file in the root. It holds the bug that Keep has left in the stage.
const keptPatch = ".bug.patch"

// CheckNoneKept returns an error if Keep has left a bug in a stage.
func CheckNoneKept(w stages.Workbook) error {
	if hasKept(w) {
		return errors.New("there is a bug in your files already; take it out first: make bug UNDO=1")
	}
	return nil
}

func hasKept(w stages.Workbook) bool {
	_, err := os.Stat(filepath.Join(w.Root, keptPatch))
	return err == nil
}

// Keep writes the bug into the stage's files. It fails if another one is there.
func (m Mutant) Keep(out io.Writer, w stages.Workbook) error {
	if err := CheckNoneKept(w); err != nil {
		return err
	}

	patch, err := m.patch()
	if err != nil {
		return err
	}
	if err := stages.WriteFile(filepath.Join(w.Root, keptPatch), []byte(patch)); err != nil {
		return err
	}
	if err := stages.WriteTree(m.Stage.Dir, m.Files); err != nil {
		return err
	}

	fmt.Fprintln(out, "The bug is in your files now. To take it out again: make bug UNDO=1")
	return nil
}

// Undo takes out the bug that Keep has left, and no other change.
func Undo(ctx context.Context, w stages.Workbook) error {
	if !hasKept(w) {
		return errors.New("there is no bug to take out; KEEP=1 leaves one in your files")
	}

	patchFile := filepath.Join(w.Root, keptPatch)
	files, err := revert(ctx, w.Root, patchFile)
	if err != nil {
		return fmt.Errorf("%w\nrestore the lines that %s shows by hand, and delete that file", err, keptPatch)
	}
	if err := stages.WriteTree(w.Root, files); err != nil {
		return err
	}
	return os.Remove(patchFile)
}

var patchedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(.*)$`)

// revert returns the files of a patch as they are without it. Git works on copies and outside of any repository, so
// neither the ends of lines nor a repository around the workbook matter.
func revert(ctx context.Context, root, patchFile string) (map[string][]byte, error) {
	patch, err := stages.ReadFile(patchFile)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{keptPatch: patch}
	for _, match := range patchedFile.FindAllStringSubmatch(string(patch), -1) {
		files[match[1]], err = stages.ReadFile(filepath.Join(root, match[1]))
		if err != nil {
			return nil, err
		}
	}

	temp, err := stages.TempDir()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	if err := stages.WriteTree(temp, files); err != nil {
		return nil, err
	}
	if err := toolchain.Git(ctx, temp, "--git-dir=none", "apply", "--reverse", keptPatch); err != nil {
		return nil, err
	}
	return stages.ReadTree(temp)
}
