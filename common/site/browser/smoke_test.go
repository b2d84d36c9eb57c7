package browser

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The smoke tests try one page of each kind. They're the only tests that open a page for every change, so keep them few
// and quick.

func TestSmoke_FrontPageElectsLeader(t *testing.T) {
	p := openFront(t)

	p.click(".front-node[data-role=leader]")

	captions := eval[string](p, `Array.from({length: 100}, () => {
		pass(400)
		return document.querySelector('.front figcaption b').textContent
	}).join(' ')`)
	require.Contains(t, captions, "is the new leader")
}

func TestSmoke_ChapterRunsExperiment(t *testing.T) {
	const chapter = "stage5-election/README.md"
	p := openSite(t, pageOf(chapter))

	p.runExperiment(0, readExperiments(t, chapter)[0])
}

func TestSmoke_PlaygroundRunsCommands(t *testing.T) {
	p := openPlayground(t, "stage=5")

	require.Equal(t, "ok", p.typeLine("put x 1"))
	require.Equal(t, "1", p.typeLine("get x"))
}

func TestSmoke_PuzzleCanBeSolved(t *testing.T) {
	p := openPuzzle(t, "vote_is_not_saved.html")
	require.NotContains(t, p.text(), "Solved")

	for _, move := range eval[[]string](p, solutionOfPage) {
		p.click(moveButton(move))
	}

	require.Contains(t, p.text(), "Solved")
}

func TestSmoke_LiveViewShowsWrite(t *testing.T) {
	const nodes = 3
	p := show(t, stage5, nodes)

	p.run("put x 1")

	p.waitForLogs(nodes, "[data-key=x]")
}
