package browser

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/watch"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

// A nodeView is a node's state, taken from its responses, from a recording or from the page, so that they can be
// compared.
type nodeView struct {
	trace.State
	Log   []string          // each entry as index@term
	Store map[string]string // nil if unknown
}

// requireIn fails the test unless other matches v. The role and the store are compared only if v includes them.
func (v nodeView) requireIn(t require.TestingT, other nodeView, name string) {
	if v.Role != "" {
		require.Equal(t, v.Role, other.Role, "the role of %s", name)
	}
	require.Equal(t, v.Term, other.Term, "the term of %s", name)
	require.Equal(t, v.CommitIndex, other.CommitIndex, "the commit index of %s", name)
	require.Equal(t, v.LastIndex, other.LastIndex, "the last index of %s", name)
	require.ElementsMatch(t, v.Log, other.Log, "the log of %s", name)
	if v.Store != nil {
		require.Equal(t, v.Store, other.Store, "the store of %s", name)
	}
}

func asMap(s trace.Store) map[string]string {
	values := map[string]string{}
	for _, p := range s.Pairs {
		values[p.Key] = p.Value
	}
	return values
}

// readEvents returns the events embedded in a recording's HTML file.
func readEvents(t require.TestingT, file string) (events []recording.Event) {
	html, err := os.ReadFile(file)
	require.NoError(t, err)

	require.NoError(t, json.Unmarshal(player.Events(html), &events))
	return events
}

// lastReports returns the last recorded state of each node that is still running at the end.
func lastReports(events []recording.Event) map[string]nodeView {
	views := map[string]nodeView{}
	runs := map[string]bool{}

	for _, e := range events {
		switch {
		case e.Process != nil:
			runs[e.Process.Node] = e.Process.State == "running"
		case e.Step != nil:
			name := trace.Names(e.Step.Node)
			views[name] = nodeView{State: e.Step.After, Log: positions(e.Step.Detail), Store: views[name].Store}
		case e.Store != nil:
			name := trace.Names(e.Store.Node)
			views[name] = nodeView{State: views[name].State, Log: views[name].Log, Store: asMap(e.Store.Store)}
		}
	}

	maps.DeleteFunc(views, func(name string, _ nodeView) bool { return !runs[name] })
	return views
}

func positions(d *trace.Detail) (all []string) {
	if d == nil {
		return nil
	}

	for _, run := range d.Log {
		for index := run.First; index <= run.Last; index++ {
			all = append(all, trace.Position{Index: index, Term: run.Term}.String())
		}
	}
	return all
}

func sampleName(stage stages.Stage, name string) string {
	return fmt.Sprintf("stage%d/%s", stage.Number, name)
}

// firstAndLast groups scripts by the stages in which to test them: the first and the last stage that have the script.
func firstAndLast(t *testing.T, w stages.Workbook, kind watch.Kind) map[stages.Stage][]watch.Script {
	scripts, err := watch.Scripts(w)
	require.NoError(t, err)

	byStage := map[stages.Stage][]watch.Script{}
	for _, s := range scripts {
		if s.Kind != kind {
			continue
		}
		ends := []stages.Stage{s.Stages[0], s.Stages[len(s.Stages)-1]}
		for _, stage := range slices.Compact(ends) {
			byStage[stage] = append(byStage[stage], s)
		}
	}
	require.NotEmpty(t, byStage)
	return byStage
}

// scenePage returns the path of a scene's recording in dir.
func scenePage(dir string, stage stages.Stage, scene watch.Script) string {
	return filepath.Join(dir, stage.Name+"-"+scene.Name+".html")
}
