package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/stage5-election/raft"
)

const chapter7 = "stage7-membership/index.html"

var fiveNodes = []string{"n1", "n2", "n3", "n4", "n5"}

// allPositions clicks through every combination of log lengths for n1 to n4 and returns what the toy shows for each.
const allPositions = `{
	const toy = document.querySelector('[data-toy=who-can-win]')
	const rows = [...toy.querySelectorAll('[data-log]')]
	const give = (row, length) => {
		row.querySelector('[aria-pressed=true]')?.click()
		row.querySelectorAll('button')[length - 2]?.click()
	}
	Array.from({ length: 4 ** 4 }, (_, position) => {
		rows.slice(0, 4).forEach((row, i) => give(row, 1 + Math.floor(position / 4 ** i) % 4))
		return {
			sentence: toy.querySelector('.toy-sentence').textContent,
			nodes: rows.map(row => ({
				terms: row.querySelector('.toy-places').textContent.match(/\d/g).map(Number),
				voters: row.querySelector('.toy-votes').textContent.match(/n\d/g),
				verdict: row.querySelector('.toy-verdict').textContent,
			})),
		}
	})
}`

// A position is one state of the "Who can win?" toy.
type position struct {
	Sentence string
	Nodes    []struct {
		Terms   []raft.Term
		Voters  []string
		Verdict string
	}
}

func TestWhoCanWin_AgreesWithCore(t *testing.T) {
	const writeIndex = 3
	seen := map[string]bool{}
	for _, p := range eval[[]position](openSite(t, chapter5), allPositions) {
		seen[fmt.Sprint(p.Nodes)] = true

		isSafe := true
		for i, node := range p.Nodes {
			voters, wins := p.elect(i)
			erases := wins && len(node.Terms) < writeIndex
			isSafe = isSafe && !erases

			require.ElementsMatch(t, voters, node.Voters, "%s in %v", fiveNodes[i], p)
			require.Equal(t, wins, strings.Contains(node.Verdict, "can win"), "%s in %v", fiveNodes[i], p)
			require.Equal(t, erases, strings.Contains(node.Verdict, "erase"), "%s in %v", fiveNodes[i], p)
		}
		require.Equal(t, isSafe, strings.HasPrefix(p.Sentence, "✓"), p)
	}
	require.Len(t, seen, 4*4*4*4)
}

// start creates a stage 5 core with the given node's log, in the last term of Figure 8(c).
func (p position) start(node int) *raft.Raft {
	var log []raft.Entry
	for i, term := range p.Nodes[node].Terms {
		log = append(log, raft.Entry{Index: raft.Index(i + 1), Term: term})
	}

	options := raft.Options{ID: fiveNodes[node], Nodes: fiveNodes, Random: func(int) int { return 0 }}
	return raft.New(options, raft.HardState{Term: 4}, log)
}

// elect runs an election for node on real cores and returns the result.
func (p position) elect(node int) (voters []string, wins bool) {
	cores := map[string]*raft.Raft{}
	for i, name := range fiveNodes {
		cores[name] = p.start(i)
	}
	candidate := cores[fiveNodes[node]]
	voters = []string{fiveNodes[node]}

	candidate.Campaign()
	asking, _ := candidate.Ready()
	for _, request := range asking.Messages {
		cores[request.To].Step(request)
		answering, _ := cores[request.To].Ready()
		reply := answering.Messages[0]

		candidate.Step(reply)
		if reply.RequestVoteReply.Granted {
			voters = append(voters, reply.From)
		}
	}
	return voters, candidate.Status().Role == raft.Leader
}

// The guess above the toy asks who votes for n5 in Figure 8(c).
func TestWhoCanWin_ShowsFigure8OnlyOnRequest(t *testing.T) {
	p := openSite(t, chapter5)
	require.NotContains(t, p.text(), "n5 can win and erase")

	p.tap("[data-toy=who-can-win] footer button")
	require.Contains(t, p.text(), "n5 can win and erase")
}

// waysApart tries every pair of groups in a toy and counts the pairs that it reports as disjoint majorities.
const waysApart = `{
	const toy = document.querySelector('[data-toy=%s]')
	toy.querySelectorAll('footer button')[%d]?.click()

	const buttons = [...toy.querySelectorAll('.toy-places button')]
	let ways = 0
	for (let picks = 0; picks < 2 ** buttons.length; picks++) {
		buttons.forEach((button, i) => button.ariaPressed === String(Boolean(picks >> i & 1)) || button.click())
		if (toy.querySelector('.toy-sentence').textContent.includes('share no node')) ways++
	}
	ways
}`

func TestMajorities_ComeApartOnlyWithoutJointConsensus(t *testing.T) {
	p := openSite(t, "stage2-naive-replication/index.html")
	assert.Zero(t, eval[int](p, fmt.Sprintf(waysApart, "majorities", 0)))

	// There are three ways to pick two of the old nodes, and each leaves just enough for a majority of the new five.
	p = openSite(t, chapter7)
	assert.Equal(t, 3, eval[int](p, fmt.Sprintf(waysApart, "old-and-new", 0)))
	assert.Zero(t, eval[int](p, fmt.Sprintf(waysApart, "joint", 0)), "old and joint")
	assert.Zero(t, eval[int](p, fmt.Sprintf(waysApart, "joint", 1)), "joint and new")
}

// The toy replaces a table, and the text below it goes on to discuss that table's two majorities.
func TestMajorities_OldAndNewStartAsInChapter(t *testing.T) {
	p := openSite(t, chapter7)
	picked := eval[[]string](p, `[...document.querySelectorAll('[data-toy=old-and-new] .toy-row')]
		.map(row => [...row.querySelectorAll('[aria-pressed=true]')].map(e => e.textContent).join(' '))`)

	require.Equal(t, []string{"n1 n2", "n3 n4 n5"}, picked)
}

func TestMajorities_ArePickedByKeyboard(t *testing.T) {
	p := openSite(t, chapter7)
	p.load(`document.querySelector('[data-toy=old-and-new] .toy-row:last-child button').focus()`)

	p.do(chromedp.KeyEvent(kb.Enter + kb.Tab + kb.Enter + kb.Tab + kb.Tab + kb.Enter))
	require.Contains(t, p.text(), "Both are majorities, and they share n1 and n2.")
}

// colorsOfButtons is a script that takes a selector for some buttons. It returns the text colors of one that is
// pressed and of one that isn't.
const colorsOfButtons = `['true', 'false'].map(state => {
	const button = document.querySelector('%s[aria-pressed=' + state + ']')
	return getComputedStyle(button.firstElementChild ?? button).color
})`

func TestToys_ShowTheirStateWithHighContrast(t *testing.T) {
	p := openSite(t, chapter7)
	p.emulateMedia("forced-colors", "active")
	for _, buttons := range []string{".toy-groups .toy-places button", "[data-toy=joint] footer button"} {
		colors := eval[[2]string](p, fmt.Sprintf(colorsOfButtons, buttons))
		assert.NotEqual(t, colors[0], colors[1], buttons)
	}

	// A solid border would make the place for a missing entry look like a committed entry.
	p = openSite(t, chapter5)
	p.emulateMedia("forced-colors", "active")
	p.tap("[data-toy=who-can-win] footer button")
	border := eval[string](p, `getComputedStyle(document.querySelector('.toy-missing')).borderColor`)
	assert.Equal(t, eval[string](p, `getComputedStyle(document.body).backgroundColor`), border)
}

func TestToys_KeepTheirSizeOnPhone(t *testing.T) {
	for _, chapter := range []string{chapter5, chapter7} {
		p := openSite(t, chapter)
		p.do(chromedp.EmulateViewport(phone.width, phone.height))

		moved := eval[[]string](p, `[...document.querySelectorAll('.toy-places button')]
			.filter(button => {
				const toy = button.closest('.toy')
				const before = toy.offsetHeight
				button.click()
				return toy.offsetHeight !== before || Math.min(button.offsetWidth, button.offsetHeight) < 44
			})
			.map(button => button.ariaLabel)`)
		assert.Empty(t, moved, chapter)
	}
}
