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

// A nodeView is a node as it describes itself, as it's recorded, or as it's drawn.
type nodeView struct {
	trace.State
	Log   []string          // positions
	Store map[string]string // nil if the node doesn't tell
}

// requireIn requires that another view agrees with all that this one knows.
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

// readEvents returns the events in the file of a page.
func readEvents(t require.TestingT, file string) (events []recording.Event) {
	html, err := os.ReadFile(file)
	require.NoError(t, err)

	require.NoError(t, json.Unmarshal(player.Events(html), &events))
	return events
}

// lastReports returns what each node that runs at the end has reported last.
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

// firstAndLast returns for each stage the scripts that it's the first or, without -short, the last to have.
func firstAndLast(t *testing.T, w stages.Workbook, kind watch.Kind) map[stages.Stage][]watch.Script {
	scripts, err := watch.Scripts(w)
	require.NoError(t, err)

	byStage := map[stages.Stage][]watch.Script{}
	for _, s := range scripts {
		if s.Kind != kind {
			continue
		}
		ends := []stages.Stage{s.Stages[0], s.Stages[len(s.Stages)-1]}
		if testing.Short() {
			ends = ends[:1]
		}
		for _, stage := range slices.Compact(ends) {
			byStage[stage] = append(byStage[stage], s)
		}
	}
	require.NotEmpty(t, byStage)
	return byStage
}

// scenePage is the file in dir that has the recording of a scene.
func scenePage(dir string, stage stages.Stage, scene watch.Script) string {
	return filepath.Join(dir, stage.Name+"-"+scene.Name+".html")
}
