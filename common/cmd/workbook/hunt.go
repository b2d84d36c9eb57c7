package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A hiddenBug is one that a person can find at the lab's prompt, for example with the commands of a scene.
type hiddenBug struct {
	bug         string
	first, last int    // stages
	scene       string // the name of a scene that they have; empty if lines is one
	lines       string
}

//go:embed hunts.txt
var huntsText string

// parseHunts reads the text of hunts.txt.
func parseHunts(text string) (all []hiddenBug, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		if command, found := strings.CutPrefix(line, "\t"); found && len(all) > 0 {
			all[len(all)-1].lines += command + "\n"
			continue
		}
		var q hiddenBug
		if n, err := fmt.Sscanf(line, "%s %d-%d %s", &q.bug, &q.first, &q.last, &q.scene); n < 3 {
			return nil, fmt.Errorf("hunts.txt:%d: expected \"BUG FIRST-LAST [SCENE]\": %w", i+1, err)
		}
		all = append(all, q)
	}
	return all, nil
}

// text returns the scene that shows the bug in a stage.
func (q hiddenBug) text(s stage) (string, error) {
	if q.scene == "" {
		return q.lines, nil
	}
	text, err := os.ReadFile(filepath.Join(s.dir, "scenes", q.scene+".scene"))
	return string(text), err
}

// choices is how many rules the reader chooses from.
const choices = 5

// hunt runs a stage's cluster with a hidden bug, and then asks which rule it breaks.
func hunt(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("hunt", flag.ContinueOnError)
	number := flags.Int("stage", 5, "the `stage` to run")
	seed := flags.Uint64("seed", rand.Uint64N(1000), "the same `number` hides the same bug")
	check := flags.Bool("check", false, "instead, see each bug's scene fail")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	s, err := w.stage(*number)
	if err != nil {
		return err
	}
	hunts, err := parseHunts(huntsText)
	if err != nil {
		return err
	}
	hunts = slices.DeleteFunc(hunts, func(q hiddenBug) bool { return s.number < q.first || s.number > q.last })
	if len(hunts) == 0 {
		return fmt.Errorf("stage %d has no bugs to hunt; see common/cmd/workbook/hunts.txt", s.number)
	}
	bugs, err := loadBugs(w)
	if err != nil {
		return err
	}
	if *check {
		for _, q := range hunts {
			err = errors.Join(err, q.check(ctx, s, bugs))
		}
		return err
	}
	random := rand.New(rand.NewPCG(*seed, 0))
	q := hunts[random.IntN(len(hunts))]
	b, err := findBug(bugs, q.bug)
	if err != nil {
		return err
	}
	m, program, err := buildWith(ctx, s, b)
	defer m.remove()
	if err != nil {
		return err
	}
	fmt.Printf("This cluster has a bug. Find out which rule it breaks, then type: exit\nThe same bug again: make hunt STAGE=%d SEED=%d\n", s.number, *seed)
	start := time.Now()
	lab := exec.Command(program) // Ctrl-C reaches it too, and ends it in order
	lab.Stdin, lab.Stdout, lab.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := lab.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) { // it fails if a node has crashed
		return fmt.Errorf("the lab failed: %w", err)
	}
	took := time.Since(start).Round(time.Second)
	rules := []string{b.rule}
	for _, i := range random.Perm(len(bugs)) {
		if other := bugs[i]; len(rules) < choices && other.isIn(s) && (other.fromPaper() || s.number < firstPaperStage) && !slices.Contains(rules, other.rule) {
			rules = append(rules, other.rule)
		}
	}
	random.Shuffle(len(rules), func(i, j int) { rules[i], rules[j] = rules[j], rules[i] })
	fmt.Println("\nWhich rule is broken?")
	for i, rule := range rules {
		fmt.Printf("  %d  %s\n", i+1, rule)
	}
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // no answer is a wrong one
	verdict := "No."
	if n, err := strconv.Atoi(strings.TrimSpace(line)); err == nil && n > 0 && n <= len(rules) && rules[n-1] == b.rule {
		verdict = "Yes!"
	}
	scene, err := q.text(s)
	fmt.Printf("\n%s You looked for %v.\nBug: %s. %s\nRule: %s\n\n%s\nTo see it, type this at the prompt. What follows => is the answer without the bug:\n\n%s",
		verdict, took, b.name, b.text, b.rule, m.patch(w), scene)
	return err
}

// buildWith builds a stage's program with a bug. Call remove at the end.
func buildWith(ctx context.Context, s stage, b bug) (m mutant, program string, err error) {
	if m, err = b.mutate(s); err != nil {
		return m, "", err
	}
	program = filepath.Join(m.dir, "program")
	if err := s.build(ctx, program, "-overlay", filepath.Join(m.dir, "overlay.json")); err != nil {
		return m, "", fmt.Errorf("with the bug %s: %w", b.name, err)
	}
	return m, program, nil
}

// check plays the scene with the bug, which must make it fail, and without.
func (q hiddenBug) check(ctx context.Context, s stage, bugs []bug) error {
	b, err := findBug(bugs, q.bug)
	if err != nil {
		return err
	}
	m, program, err := buildWith(ctx, s, b)
	defer m.remove()
	if err != nil {
		return err
	}
	text, err := q.text(s)
	if err != nil {
		return err
	}
	with := cell{file: filepath.Join(m.dir, "hunt.scene")}
	without := with
	if err := errors.Join(os.WriteFile(with.file, []byte(text), 0o644), s.build(ctx, program+"-correct")); err != nil {
		return err
	}
	with.play(ctx, program)
	without.play(ctx, program+"-correct")
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case without.err != nil:
		return fmt.Errorf("the scene for %s fails in stage %d even without the bug: %w", q.bug, s.number, without.err)
	case with.err == nil:
		return fmt.Errorf("the scene for %s doesn't show the bug in stage %d", q.bug, s.number)
	}
	fmt.Printf("%s: %v\n", q.bug, with.err)
	return nil
}
