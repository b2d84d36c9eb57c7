// Package explore implements "make modelcheck". It runs the model checker on a stage, both with and without bugs from
// the catalogue.
package explore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"raftworkbook/common/check/modelcheck"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/node/trace"
)

// maxStates limits the size of a search, in case its bounds are too wide.
const maxStates = 5_000_000

// Options selects the searches to run.
type Options struct {
	Stage stages.Stage
	Bug   string // the bug to search for; "" for every bug that defines a search in this stage
}

// Run performs each search twice. With the bug, the search must find a violation, and Run prints the events that lead
// to it. Without the bug, the search must visit every state within the same bounds, find no violation, and reach its
// goal.
func Run(ctx context.Context, out io.Writer, w stages.Workbook, o Options) error {
	bugs, err := selectBugs(w, o)
	if err != nil {
		return err
	}

	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	correct, err := buildExplorer(ctx, toolchain.ProgramFile(temp, "correct"), o.Stage, nil)
	if err != nil {
		return err
	}

	for _, b := range bugs {
		fmt.Fprintf(out, "Bug: %s\n     %s\n\n", b.Name, b.Text)
		search, _ := b.SearchIn(o.Stage)
		search.Bounds.States = maxStates

		m, err := mutate.Insert(o.Stage, b)
		if err != nil {
			return err
		}
		wrong, err := buildExplorer(ctx, toolchain.ProgramFile(temp, "wrong"), o.Stage, m.Files)
		if err != nil {
			return err
		}

		if err := findViolation(ctx, out, wrong, search.Bounds); err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
		if err := reachGoal(ctx, out, correct, search.Bounds); err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
	}
	return nil
}

// selectBugs returns the bugs to search for. If there are none, the error lists the valid choices.
func selectBugs(w stages.Workbook, o Options) (catalogue.Catalogue, error) {
	all, err := catalogue.Load(w)
	if err != nil {
		return nil, err
	}

	bugs := withSearch(all, o.Stage)
	if len(bugs) == 0 {
		var valid []stages.Stage
		for _, s := range w.Stages {
			if len(withSearch(all, s)) > 0 {
				valid = append(valid, s)
			}
		}
		return nil, fmt.Errorf("stage %d has no model-checking searches; choose one of these stages: %s",
			o.Stage.Number, stages.Numbers(valid))
	}
	if o.Bug == "" {
		return bugs, nil
	}

	i := slices.Index(bugs.Names(), o.Bug)
	if i < 0 {
		valid := strings.Join(bugs.Names(), " ")
		return nil, fmt.Errorf("stage %d has no search for %s; choose one of: %s", o.Stage.Number, o.Bug, valid)
	}
	return catalogue.Catalogue{bugs[i]}, nil
}

func withSearch(all catalogue.Catalogue, s stages.Stage) catalogue.Catalogue {
	var bugs catalogue.Catalogue
	for _, b := range all {
		if _, ok := b.SearchIn(s); ok {
			bugs = append(bugs, b)
		}
	}
	return bugs
}

func findViolation(ctx context.Context, out io.Writer, wrong explorer, bounds modelcheck.Bounds) error {
	result, err := wrong.explore(ctx, bounds)
	if err != nil {
		return err
	}
	if result.Violation == "" {
		return fmt.Errorf("found no violation in %d states", result.States)
	}

	if bounds.Elected {
		fmt.Fprintln(out, "n1 is the leader, and all logs are the same.")
	}
	printPath(out, result.Path)
	fmt.Fprintf(out, "\n%s\nFound in %s.\n", result.Violation, effort(result))
	return nil
}

func reachGoal(ctx context.Context, out io.Writer, correct explorer, bounds modelcheck.Bounds) error {
	result, err := correct.explore(ctx, bounds)
	if err != nil {
		return err
	}
	if result.Violation != "" {
		printPath(out, result.Path)
		return errors.New("there is a violation even without the bug: " + result.Violation)
	}
	if !result.Complete {
		return fmt.Errorf("without the bug, there are more than %d states; narrow the search's bounds", maxStates)
	}
	if result.GoalAt == 0 {
		return fmt.Errorf("without the bug, the goal isn't reached in %s: %v", effort(result), bounds.Goal)
	}

	fmt.Fprintf(out, "Without the bug, every property holds in all %s within the same bounds.\n", effort(result))
	fmt.Fprintf(out, "In some of them, %v.\n\n", bounds.Goal)
	return nil
}

func effort(r modelcheck.Result) string {
	return fmt.Sprintf("%d states (%.1f s)", r.States, r.Seconds)
}

// printPath prints a line for each event, showing what happened to the node and its resulting state.
func printPath(out io.Writer, path []trace.Event) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, e := range path {
		log := e.Log
		if log == "" {
			log = "empty"
		}
		fmt.Fprintf(table, "%3d. %s %s\t%s, term %d\tlog %s\tcommit %d\n",
			i+1, e.Node, describe(e), e.After.Role, e.After.Term, log, e.After.CommitIndex)
	}
	table.Flush()
}

// describe returns a phrase for what happens to the node in event e.
func describe(e trace.Event) string {
	input := e.Inputs[0]
	if input.Kind == "lead" && e.After.Role == "leader" {
		return "becomes the leader" // through manual failover, or because it's the only voter
	}

	text := strings.TrimSpace(verbs[input.Kind] + " " + input.Text)
	if m := input.Message; m != nil {
		text += ` "` + m.Text + `" from ` + m.From
	}
	return text
}

// verbs maps each kind of input to the phrase that describes it.
var verbs = map[string]string{
	"recv":    "receives",
	"lead":    "starts an election",
	"propose": "gets a command",
	"tick":    "sends heartbeats",
	"restart": "crashes and restarts",
	"compact": "takes a snapshot",
	"change":  "is asked to change the voters to",
}
