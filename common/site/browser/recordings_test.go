package browser

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/internal/linker"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/internal/watch"
)

// sceneViolations lists the properties that each scene violates on purpose. Figures declare this in their own scripts.
var sceneViolations = map[string][]core.Property{
	"stage3/followers-refuse-leader":     {core.LeaderCompleteness},
	"stage3/unsafe-manual-failover":      {core.LeaderCompleteness, core.StateMachineSafety},
	"stage4/followers-refuse-leader":     {core.LeaderCompleteness},
	"stage4/unsafe-manual-failover":      {core.LeaderCompleteness, core.StateMachineSafety},
	"stage6/changed-flags-split-cluster": {core.StateMachineSafety},
}

// chanceViolations lists further violations that may or may not occur, depending on the terms in which the two halves
// of the cluster elect their leaders.
var chanceViolations = map[string][]core.Property{
	"stage6/changed-flags-split-cluster": {core.ElectionSafety, core.LogMatching, core.LeaderCompleteness},
}

// A sample is a recording together with its expected final state.
type sample struct {
	name, file string
	nodes      map[string]nodeView // the nodes that are running at the end
	violations []core.Property
	everyStep  bool // draw every step, not just one per caption; too slow to do for all scenes
}

func TestRecordings_OfFigures(t *testing.T) {
	for stage, figures := range firstAndLast(t, workbook(t), watch.Figure) {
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
				if property := core.Property(name); property != core.Durability { // the player can't see disks
					s.violations = append(s.violations, property)
				}
			}
			t.Run(s.name, s.check)
		}
	}
}

func TestRecordings_OfScenes(t *testing.T) {
	w := workbook(t)
	dir := t.TempDir()
	recordRuns(t, w, dir, "^TestRecord$")

	for stage, scenes := range firstAndLast(t, w, watch.Scene) {
		for _, scene := range scenes {
			s := sample{name: sampleName(stage, scene.Name), file: scenePage(dir, stage, scene)}
			s.nodes = lastReports(readEvents(t, s.file))
			s.violations = sceneViolations[s.name]
			s.everyStep = isInChapter(t, stage, scene)
			t.Run(s.name, s.check)
		}
	}
}

var keepRecordings = flag.String("recordings", "", "an existing directory in which to keep the checked recordings")

// In every frame of the scenes and of some random runs, the caption, the arrows, the tally and the rows agree, both
// while the frame plays and when it rests.
func TestStatic_FramesAreConsistent(t *testing.T) {
	w := workbook(t)
	dir := cmp.Or(*keepRecordings, t.TempDir())
	recordRuns(t, w, dir, "^TestRecord")
	files, err := filepath.Glob(filepath.Join(dir, "*.html"))
	require.NoError(t, err)
	requireConsistentFrames(t, files)
}

// requireConsistentFrames runs the player's own checks on every frame of the given recordings.
func requireConsistentFrames(t *testing.T, files []string) {
	t.Helper()
	require.NotEmpty(t, files)

	args := append([]string{"common/web/player/test/check-frames.js"}, files...)
	out, err := toolchain.Command(t.Context(), workbook(t).Root, "node", args...).CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
}

func workbook(t *testing.T) stages.Workbook {
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	return w
}

// recordRuns runs the tests in testdata/record_test.go that match a pattern. They play clusters in memory, so they have
// to be linked with all the stages, and they leave their recordings in dir.
func recordRuns(t *testing.T, w stages.Workbook, dir, pattern string) {
	var programs []linker.Program
	for _, s := range w.Stages {
		programs = append(programs, linker.Program{Stage: s})
	}
	const pkg = "common/linked/browser"
	build, err := linker.Link(w, pkg+"/linked_test.go", "browser", programs...)
	require.NoError(t, err)

	for _, file := range []string{"reports_test.go", "testdata/record_test.go"} {
		build.Overlay[pkg+"/"+filepath.Base(file)], err = os.ReadFile(file)
		require.NoError(t, err)
	}
	recorder := filepath.Join(dir, "record")
	_, err = build.Output(t.Context(), "test", "-c", "-vet=off", "-o", recorder, "./"+pkg)
	require.NoError(t, err)

	out, err := toolchain.Command(t.Context(), w.Root, recorder, "-pages", dir, "-test.run", pattern).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// isInChapter reports whether a stage's chapter tells the reader to watch a scene.
func isInChapter(t *testing.T, stage stages.Stage, scene watch.Script) bool {
	chapter, err := os.ReadFile(filepath.Join(stage.Dir, "README.md"))
	require.NoError(t, err)
	return bytes.Contains(chapter, []byte("make watch NAME="+scene.Name))
}

// check steps through the recording and compares the final view with the expected state.
func (s *sample) check(t *testing.T) {
	t.Parallel()
	p := open(t, (&url.URL{Scheme: "file", Path: s.file, Fragment: "full"}).String())

	p.reduceMotion()
	require.Regexp(t, `^[A-Z]\w* \w.* `, eval[string](p, `document.title`), "the script must begin with a ## title")

	steps := eval[int](p, stepToEnd)
	if s.everyStep {
		eval[bool](p, `document.querySelector('[data-do=every]').click(), true`)
		p.do(chromedp.KeyEvent(kb.Home))
		steps = eval[int](p, stepToEnd)
	}
	require.Positive(t, steps)
	// Jump to the very end, because stepping stops at the moment that the last caption describes.
	p.do(chromedp.KeyEvent(kb.End))
	require.Empty(t, eval[string](p, `document.querySelector('.error')?.textContent ?? ''`))
	require.Zero(t, eval[int](p, `document.images.length`), "a key was interpreted as HTML")

	violated := eval[[]core.Property](p, readViolations)
	byChance := func(property core.Property) bool { return slices.Contains(chanceViolations[s.name], property) }
	require.ElementsMatch(t, s.violations, slices.DeleteFunc(violated, byChance))

	columns := eval[[]string](p, `[...document.querySelectorAll('.index')].map(e => e.textContent)`)
	isFolded := func(position string) bool { return !slices.Contains(columns, strings.Split(position, "@")[0]) }
	for name, want := range s.nodes {
		want.Log = slices.DeleteFunc(want.Log, isFolded)
		want.requireIn(t, eval[nodeView](p, fmt.Sprintf("(%s)(%q)", readNode, name)), name)
	}
}

// stepToEnd clicks Next until it's disabled and returns the number of clicks.
const stepToEnd = `(() => {
	const next = () => document.querySelector('button[data-do=next]:not([aria-disabled=true])')
	let steps = 0
	for (; next() && !document.querySelector('.error'); steps++) next().click()
	return steps
})()`

const readViolations = `[...document.querySelectorAll('[data-violated]')].map(e => e.dataset.violated)`

// readNode is a JavaScript function that reads a node's displayed state as a nodeView.
const readNode = `name => {
	const all = (part, selector) => [...document.querySelectorAll('[data-' + part + '=' + name + '] ' + selector)]
	const { role, term, commit, last } = document.querySelector('[data-role][data-node=' + name + ']').dataset
	return {
		role,
		term: Number(term),
		commit_index: Number(commit),
		last_index: Number(last),
		log: all('log', '.cells .entry:not(.erased)').map(e => e.dataset.index + '@' + e.dataset.term),
		store: Object.fromEntries(all('store', '[data-key]').map(e => [e.dataset.key, e.textContent])),
	}
}`
