package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"raftworkbook/common/check/core"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/internal/watch"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
)

// scenesAtOnce doesn't depend on the CPUs, because a scene spends most of its time waiting.
const scenesAtOnce = 4

// sceneViolations are the properties that scenes violate on purpose. Figures declare theirs.
var sceneViolations = map[string][]core.Property{
	"stage3/unsafe-manual-failover":      {core.LeaderCompleteness, core.StateMachineSafety},
	"stage4/unsafe-manual-failover":      {core.LeaderCompleteness, core.StateMachineSafety},
	"stage6/changed-flags-split-cluster": {core.StateMachineSafety},
}

// chanceViolations may come on top. They depend on the terms in which the two halves of a cluster elect their leaders.
var chanceViolations = map[string][]core.Property{
	"stage6/changed-flags-split-cluster": {core.ElectionSafety, core.LogMatching, core.LeaderCompleteness},
}

// epilogue follows each scene. Its keys and values look like traces and markup.
var epilogue = []string{
	`timeout 300ms`,
	`put order "3@5 each, 1..9@7 no-op"`,
	`append "</script><img src=x>" "<b>n1#5f0c9a17e2b4d638 members n9</b>"`,
}

// A sample is a recording, and how it must end.
type sample struct {
	name, file string
	nodes      map[string]nodeView // those that run
	violations []core.Property
	everyStep  bool // is drawn, and not only the last one of each caption; too slow for all scenes
}

func TestRecordings_OfFigures(t *testing.T) {
	for stage, figures := range firstAndLast(t, watch.Figure) {
		var names []string
		for _, figure := range figures {
			names = append(names, figure.Name)
		}
		files, err := watch.PlayFigures(t.Context(), stage, t.TempDir(), names...)
		require.NoError(t, err)

		for _, name := range names {
			events := readEvents(t, files[name])
			s := sample{name: sampleName(stage, name), file: files[name], nodes: lastReports(events), everyStep: true}
			for _, name := range events[0].Cluster.Violates {
				if property := core.Property(name); property != core.Durability { // the page sees no disks
					s.violations = append(s.violations, property)
				}
			}
			t.Run(s.name, s.check)
		}
	}
}

// Building, playing and looking come one after the other, because scenes have timeouts and need the CPUs.
func TestRecordings_OfScenes(t *testing.T) {
	dir := t.TempDir()
	scenes := firstAndLast(t, watch.Scene)
	for stage := range scenes {
		_, err := toolchain.Go{Dir: stage.Dir}.Output(t.Context(), "build", "-o", filepath.Join(dir, stage.Name), ".")
		require.NoError(t, err)
	}

	var samples []*sample
	var players errgroup.Group
	players.SetLimit(scenesAtOnce)
	for stage, scripts := range scenes {
		for _, scene := range scripts {
			s := &sample{name: sampleName(stage, scene.Name), everyStep: isInChapter(t, stage, scene)}
			s.file = filepath.Join(dir, stage.Name+scene.Name+".html")
			s.violations = sceneViolations[s.name]
			samples = append(samples, s)

			players.Go(func() error {
				t.Run(s.name+"/play", func(t *testing.T) { s.play(t, filepath.Join(dir, stage.Name), stage, scene) })
				return nil
			})
		}
	}
	players.Wait()

	for _, s := range samples {
		if s.nodes != nil {
			t.Run(s.name, s.check)
		}
	}
}

// isInChapter reports whether a stage's chapter tells the reader to watch a scene.
func isInChapter(t *testing.T, stage stages.Stage, scene watch.Script) bool {
	chapter, err := os.ReadFile(filepath.Join(stage.Dir, "README.md"))
	require.NoError(t, err)
	return bytes.Contains(chapter, []byte("make watch NAME="+scene.Name))
}

func sampleName(stage stages.Stage, name string) string {
	return fmt.Sprintf("stage%d/%s", stage.Number, name)
}

// firstAndLast returns for each stage the scripts that it's the first or the last to have.
func firstAndLast(t *testing.T, kind watch.Kind) map[stages.Stage][]watch.Script {
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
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

// play records a scene, and asks the nodes how it has ended.
func (s *sample) play(t *testing.T, program string, stage stages.Stage, scene watch.Script) {
	options := lab.Options{Stage: stage.Number, Program: program, Record: true}
	if stage.Number >= grammar.FirstCluster {
		options.Nodes = 5
	}
	l, err := lab.Start(t.Context(), options)
	require.NoError(t, err)
	defer l.Close()

	text, err := os.ReadFile(scene.File(stage))
	require.NoError(t, err)
	require.NoError(t, l.Scene(t.Context(), bytes.NewReader(text), io.Discard))
	for _, line := range epilogue {
		_, err := l.Run(t.Context(), line)
		require.NoError(t, err)
	}

	// The cluster goes on, so wait for a moment in which nothing is on its way to the recording.
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, l.WriteRecording(s.file))
		recorded := lastReports(readEvents(c, s.file))

		asked := map[string]nodeView{}
		for _, n := range l.Nodes() {
			if report, runs := recorded[n.ID]; runs {
				asked[n.ID] = ask(c, n, stage)
				asked[n.ID].requireIn(c, report, n.ID)
			}
		}
		s.nodes = asked
	}, waitTimeout, 50*time.Millisecond)
}

// check steps through the recording, and compares the last picture.
func (s *sample) check(t *testing.T) {
	t.Parallel()
	p := open(t, (&url.URL{Scheme: "file", Path: s.file, Fragment: "full"}).String())

	if s.everyStep {
		eval[bool](p, `document.querySelector('[data-do=detail]')?.click(), true`)
	}
	require.Positive(t, eval[int](p, stepToEnd))
	require.Empty(t, eval[string](p, `document.querySelector('.error')?.textContent ?? ''`))
	require.Zero(t, eval[int](p, `document.images.length`), "a key has become markup")

	violated := eval[[]core.Property](p, readViolations)
	byChance := func(property core.Property) bool { return slices.Contains(chanceViolations[s.name], property) }
	require.ElementsMatch(t, s.violations, slices.DeleteFunc(violated, byChance))

	for name, want := range s.nodes {
		want.requireIn(t, eval[nodeView](p, fmt.Sprintf("(%s)(%q)", readNode, name)), name)
	}
}

// stepToEnd clicks on Next for as long as it can, and returns how often.
const stepToEnd = `(() => {
	const next = () => document.querySelector('button[data-do=next]:not([aria-disabled=true])')
	let steps = 0
	for (; next() && !document.querySelector('.error'); steps++) next().click()
	return steps
})()`

const readViolations = `[...document.querySelectorAll('[data-violated]')].map(e => e.dataset.violated)`

// readNode returns the nodeView that's drawn.
const readNode = `name => {
	const all = (part, selector) => [...document.querySelectorAll('[data-' + part + '=' + name + '] ' + selector)]
	const { role, term, commit, last } = document.querySelector('[data-role][data-node=' + name + ']').dataset
	return {
		role,
		term: Number(term),
		commit_index: Number(commit),
		last_index: Number(last),
		log: all('log', '.entry[data-term]').map(e => e.dataset.index + '@' + e.dataset.term),
		store: Object.fromEntries(all('store', '[data-key]').map(e => [e.dataset.key, e.textContent])),
	}
}`
