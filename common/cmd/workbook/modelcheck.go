package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"raftworkbook/common/check/modelcheck"
	"raftworkbook/common/node/trace"
)

// A search explores stages twice: with a bug, which it must find, and without, when it must reach its goal.
type search struct {
	bug         string
	first, last int // stages
	bounds      modelcheck.Bounds
}

//go:embed searches.txt
var searchesText string

// parseSearches reads the text of searches.txt.
func parseSearches(text string) (all []search, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		var s search
		start := strings.Index(line+"{", "{")
		if _, err := fmt.Sscanf(line[:start], "%s %d-%d", &s.bug, &s.first, &s.last); err != nil {
			return nil, fmt.Errorf("searches.txt:%d: expected \"BUG FIRST-LAST {BOUNDS}\": %w", i+1, err)
		}
		decoder := json.NewDecoder(strings.NewReader(line[start:]))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&s.bounds); err != nil {
			return nil, fmt.Errorf("searches.txt:%d: %w", i+1, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// runModelCheck explores a stage, with and without each of its bugs.
func runModelCheck(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("modelcheck", flag.ContinueOnError)
	number := flags.Int("stage", 5, "the `stage` to explore, from 3 on")
	states := flags.Int("states", 300_000, "how many states to visit without the bug, at most")
	name := flags.String("bug", "", "only search for this `bug`")
	record := flags.String("record", "", "write the events that lead to the last violation to this `file`, as JSON lines")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	s, err := w.stage(*number)
	if err != nil {
		return err
	}
	searches, err := parseSearches(searchesText)
	if err != nil {
		return err
	}
	bugs, err := loadBugs(w)
	if err != nil {
		return err
	}
	correct, err := buildExplorer(ctx, s, bug{variants: []variant{{}}})
	defer correct.remove()
	if err != nil {
		return err
	}
	explored := 0
	for _, search := range searches {
		if s.number < search.first || s.number > search.last || *name != "" && *name != search.bug {
			continue
		}
		b, err := findBug(bugs, search.bug)
		if err != nil {
			return err
		}
		if err := search.run(ctx, s, b, correct, *states, *record); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
		explored++
	}
	if explored == 0 {
		return fmt.Errorf("there is no such search for stage %d; see common/cmd/workbook/searches.txt", s.number)
	}
	return nil
}

// maxStates ends a search for a bug that can't be found.
const maxStates = 5_000_000

// run explores a stage with the bug, and the correct one.
func (search search) run(ctx context.Context, s stage, b bug, correct mutant, states int, record string) error {
	fmt.Printf("Bug: %s\n     %s\n\n", b.name, b.text)
	wrong, err := buildExplorer(ctx, s, b)
	defer wrong.remove()
	if err != nil {
		return err
	}
	search.bounds.States = maxStates
	r, err := wrong.explore(ctx, search.bounds)
	if err != nil {
		return err
	}
	if r.Violation == "" {
		return fmt.Errorf("%d states have no violation", r.States)
	}
	if search.bounds.Elected {
		fmt.Println("n1 is the leader, and all logs are the same.")
	}
	printPath(r.Path)
	fmt.Printf("\n%s\nFound in %s.\n", r.Violation, effort(r))
	if record != "" {
		var lines []byte
		for _, e := range r.Path {
			lines = append(lines, e.Line()...)
		}
		if err := os.WriteFile(record, lines, 0o644); err != nil {
			return err
		}
	}
	search.bounds.States = states
	if r, err = correct.explore(ctx, search.bounds); err != nil {
		return err
	}
	if r.Violation != "" {
		printPath(r.Path)
		return errors.New("without the bug too: " + r.Violation)
	}
	if r.GoalAt == 0 {
		return fmt.Errorf("without the bug, the goal isn't reached in %s: %v", effort(r), search.bounds.Goal)
	}
	all := map[bool]string{true: "all there are within the bounds", false: "more with -states"}[r.Complete]
	fmt.Printf("Without the bug, every property holds in %s (%s), and %v.\n\n", effort(r), all, search.bounds.Goal)
	return nil
}

func effort(r modelcheck.Result) string {
	return fmt.Sprintf("%d states, %.1f s of CPU time, %.0f states/s", r.States, r.Seconds, float64(r.States)/r.Seconds)
}

// explorerTest runs the explorer inside of a stage's raft package, whose tests have the adapter to the simulator.
const explorerTest = `package raft

import (
	"testing"

	"raftworkbook/common/check/modelcheck"
)

func TestModelCheck(t *testing.T) {
	if err := modelcheck.Serve(algorithm); err != nil {
		t.Fatal(err)
	}
}
`

// buildExplorer puts a bug and the explorer into a copy of the stage's files. Call remove at the end.
func buildExplorer(ctx context.Context, s stage, b bug) (mutant, error) {
	m, err := b.mutate(s)
	if err != nil {
		return m, err
	}
	if err := m.replace(filepath.Join(s.dir, "raft", "modelcheck_test.go"), []byte(explorerTest)); err != nil {
		return m, err
	}
	build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-overlay", filepath.Join(m.dir, "overlay.json"), "-o", m.dir, "./raft")
	build.Dir = s.dir
	if out, err := build.CombinedOutput(); err != nil {
		return m, fmt.Errorf("%s doesn't build: %w\n%s", s.name, err, out)
	}
	return m, nil
}

func (m mutant) explore(ctx context.Context, bounds modelcheck.Bounds) (r modelcheck.Result, err error) {
	input, err := json.Marshal(bounds)
	if err != nil {
		return r, err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(m.dir, "raft.test"), "-test.run=^TestModelCheck$", "-test.cpu=1")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("exploring %s: %w\n%s", m.stage.name, err, out)
	}
	return r, json.NewDecoder(bytes.NewReader(out)).Decode(&r)
}

// inputTexts say what happens to a node, by the kind of a trace's input.
var inputTexts = map[string]string{
	"recv": "receives", "lead": "starts an election", "propose": "gets a command", "tick": "sends heartbeats",
	"restart": "crashes and restarts", "compact": "takes a snapshot", "change": "is to make these the voters:",
}

// printPath prints a line for each event: what happens to a node, and its state after that.
func printPath(path []trace.Event) {
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for i, e := range path {
		in := e.Inputs[0]
		event := strings.TrimSpace(inputTexts[in.Kind] + " " + in.Text)
		if in.Kind == "lead" && e.After.Role == "leader" {
			event = "becomes the leader" // by the operator's order, or alone
		}
		if in.From != "" {
			event += " from " + in.From
		}
		log := e.Log
		if log == "" {
			log = "empty"
		}
		fmt.Fprintf(t, "%3d. %s %s\t%s, term %d\tlog %s\tcommit %d\n", i+1, e.Node, event, e.After.Role, e.After.Term, log, e.After.CommitIndex)
	}
	t.Flush()
}
