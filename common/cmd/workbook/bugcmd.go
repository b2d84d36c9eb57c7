package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// keptPatch holds the bug that "bug -keep" has left in the tree.
const keptPatch = ".bug.patch"

// runBug shows a bug and the tests that fail with it. Without a name, it lists the bugs.
func runBug(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("bug", flag.ContinueOnError)
	number := flags.Int("stage", -1, "the `stage` to put the bug into; by default, the first that has the code")
	keep := flags.Bool("keep", false, "leave the bug in the tree, and don't run the tests")
	undo := flags.Bool("undo", false, "take out the bug that -keep has left")
	if flags.Parse(args) != nil || flags.NArg() > 1 {
		return errUsage
	}
	if *undo {
		if err := git(ctx, w, "apply", "-R", keptPatch); err != nil {
			return err
		}
		return os.Remove(filepath.Join(w.root, keptPatch))
	}
	if _, err := os.Stat(filepath.Join(w.root, keptPatch)); *keep && err == nil {
		return errors.New("there is a bug in your files already; take it out first: make bug UNDO=1")
	}
	bugs, err := loadBugs(w)
	if err != nil {
		return err
	}
	if flags.NArg() == 0 {
		listBugs(bugs, *number)
		return nil
	}
	b, err := findBug(bugs, flags.Arg(0))
	if err != nil {
		return err
	}
	if *number < 0 {
		*number = b.first
	}
	s, err := w.stage(*number)
	if err != nil {
		return err
	}
	if !b.isIn(s) {
		return fmt.Errorf("stage %d can't have %s; choose one from %d to %d", s.number, b.name, b.first, b.last)
	}
	m, err := b.mutate(s)
	defer m.remove()
	if err != nil {
		return err
	}
	patch := m.patch(w)
	fmt.Printf("%s\nRule: %s\n\n%s\n", b.text, b.rule, patch)
	if *keep {
		return keepBug(ctx, w, patch)
	}
	for _, f := range m.test(ctx) {
		fmt.Printf("%s: %s\n    %.160s\n", f.test, f.result, f.detail)
	}
	return ctx.Err()
}

// patch returns the bug as a patch to the workbook.
func (m mutant) patch(w workbook) string {
	var all strings.Builder
	for _, file := range slices.Sorted(maps.Keys(m.copies)) {
		name := strings.TrimPrefix(file, w.root+"/")
		diff := exec.Command("diff", "-u", "--label", "a/"+name, "--label", "b/"+name, file, m.copies[file])
		diff.Stdout = &all
		diff.Run() // it "fails" when the files differ
	}
	return all.String()
}

// keepBug puts the bug into the tree. It leaves the patch there too, which takes the bug out again and no other change.
func keepBug(ctx context.Context, w workbook, patch string) error {
	file := filepath.Join(w.root, keptPatch)
	if err := os.WriteFile(file, []byte(patch), 0o644); err != nil {
		return err
	}
	if err := git(ctx, w, "apply", keptPatch); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	fmt.Println("The bug is in your files now. To take it out again: make bug UNDO=1")
	return nil
}

func git(ctx context.Context, w workbook, args ...string) error {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr = w.root, os.Stderr
	return cmd.Run()
}

// listBugs prints the bugs that first appear in a stage, or all if it is negative.
func listBugs(bugs []bug, stage int) {
	section := ""
	for _, b := range bugs {
		if stage >= 0 && b.first != stage {
			continue
		}
		if heading := fmt.Sprintf("\nStage %d: %s\n", b.first, b.section); heading != section {
			section = heading
			fmt.Print(section)
		}
		fmt.Printf("  %s\n      %s\n", b.name, b.rule)
	}
}

// findBug returns the bug with the name. Its error names those that share the most words with it.
func findBug(bugs []bug, name string) (bug, error) {
	if i := slices.IndexFunc(bugs, func(b bug) bool { return b.name == name }); i >= 0 {
		return bugs[i], nil
	}
	words := strings.Split(name, "_")
	shared := func(b bug) int {
		other := func(word string) bool { return !slices.Contains(words, word) }
		return len(slices.DeleteFunc(strings.Split(b.name, "_"), other))
	}
	slices.SortStableFunc(bugs, func(a, b bug) int { return shared(b) - shared(a) })
	return bug{}, fmt.Errorf("there is no bug %s; did you mean %s, %s or %s?", name, bugs[0].name, bugs[1].name, bugs[2].name)
}
