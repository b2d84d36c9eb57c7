package browser

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const solutionOfPage = `JSON.parse(document.getElementById('level').textContent).solution`

// told is a script that returns the caption for the last move, including any tip from the coach.
const told = `document.querySelector('.told').textContent`

const givesUp = `(?i)start over|too late|lost|undo|can.t`

func openPuzzle(t *testing.T, name string) *page {
	t.Helper()
	p := openSite(t, "puzzles/"+name)
	p.wait(`document.querySelector('#goal')`)
	return p
}

func moveButton(move string) string { return fmt.Sprintf("button[data-move='%s']", move) }

// follow clicks a link and waits until an element that matches selector is visible.
func (p *page) follow(link, selector string) {
	p.t.Helper()
	p.click(link)
	p.do(chromedp.WaitVisible(chromedp.CSS(selector)))
}

func TestPuzzles_AllAreSolvedByClicks(t *testing.T) {
	p := openSite(t, "puzzles/index.html")
	names := eval[[]string](p, `[...document.querySelectorAll('.progress')].map(e => e.dataset.level)`)
	require.GreaterOrEqual(t, len(names), 10)

	next := ".levels a"
	for i, name := range names {
		p.follow(next, fmt.Sprintf("[data-number='%d'] #goal", i+1))
		solution := eval[[]string](p, solutionOfPage)
		for _, move := range solution {
			require.NotContains(t, p.text(), "Solved", name)
			require.NotRegexp(t, givesUp, eval[string](p, told), name)
			p.click(moveButton(move))
			if name == "vote_ignores_the_log" {
				require.False(t, eval[bool](p, `!!document.querySelector('.compared')`), move)
			}
		}

		require.Contains(t, p.text(), fmt.Sprintf("Solved in %d moves", len(solution)), name)
		require.True(t, eval[bool](p, `document.querySelector('.replay').dataset.survives === 'true'`), name)
		require.True(t, eval[bool](p, `document.querySelector('#ending [data-sign="+"]').checkVisibility()`), name)
		require.True(t, eval[bool](p, `document.querySelector('.row .broken').checkVisibility()`), name)
		next = ".controls a"
	}

	p.follow(next, ".progress:not(:empty)")
	require.Equal(t, len(names), strings.Count(p.text(), "★★"))
}

// playMoves restarts the puzzle and plays the moves. It returns the initial caption and the caption after each move.
func (p *page) playMoves(moves []string) []string {
	p.t.Helper()
	return eval[[]string](p, fmt.Sprintf(`{
		document.querySelector('.controls :nth-child(2)').click();
		[%[1]s, ...%[2]q.split(', ').map(move => {
			document.querySelector('button[data-move="' + move + '"]').click()
			return %[1]s
		})]
	}`, told, strings.Join(moves, ", ")))
}

// interleavings returns every way to merge a and b that preserves the order within each.
func interleavings(a, b []string) (orders [][]string) {
	if len(a) == 0 || len(b) == 0 {
		return [][]string{slices.Concat(a, b)}
	}
	for _, rest := range interleavings(a[1:], b) {
		orders = append(orders, slices.Concat(a[:1], rest))
	}
	for _, rest := range interleavings(a, b[1:]) {
		orders = append(orders, slices.Concat(b[:1], rest))
	}
	return orders
}

func TestCoach_NeverGivesUpBeforeWin(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html")
	wins := interleavings(
		[]string{"timeout n1", "deliver n1 n3", "deliver n3 n1"},
		[]string{"timeout n2", "deliver n2 n3", "deliver n3 n2"})
	inSecondTerm := "timeout n1, deliver n1 n2, deliver n1 n3, deliver n2 n1, restart n1, timeout n1, timeout n2, " +
		"deliver n2 n3, deliver n1 n3 2, deliver n3 n2, deliver n3 n1 2"

	for _, moves := range append(wins, strings.Split(inSecondTerm, ", ")) {
		said := p.playMoves(moves)
		require.Contains(t, p.text(), "Solved", moves)
		require.NotRegexp(t, givesUp, strings.Join(said, "\n"), moves)
		require.Contains(t, said[len(moves)-1], "It needs one more vote.", moves)
	}
}

func TestPuzzle_SaysWhyMoveDidNothing(t *testing.T) {
	p := openPuzzle(t, "vote_is_not_saved.html")
	const asked = "timeout n1, deliver n1 n2, "
	const won = asked + "deliver n2 n1, deliver n1 n2, "

	for moves, why := range map[string]string{
		asked + "restart n1, deliver n2 n1":                   "it’s no longer a candidate",
		asked + "timeout n1, deliver n2 n1":                   "the message is from term 1, and it’s in term 2 now",
		"timeout n2, " + asked + "deliver n2 n1 2":            "only a granted vote counts",
		won + "deliver n1 n3, deliver n3 n1":                  "it has already won",
		won + "restart n1, deliver n2 n1":                     "it’s no longer the leader",
		won + "deliver n2 n1, deliver n1 n3 2, deliver n3 n1": "the reply doesn’t let it commit anything new",
	} {
		p.playMoves(strings.Split(moves, ", "))
		assert.Contains(t, eval[string](p, told), "n1 does nothing, because "+why, moves)
	}
}

func TestPuzzle_ShowsMessagesAndWhoLacksEntry(t *testing.T) {
	p := openPuzzle(t, "old_entry_is_committed_by_counting.html")
	p.playMoves(eval[[]string](p, solutionOfPage)[:7])

	assert.Contains(t, p.text(), "Committed: entries 1–2. n3 lacks 2@1.")
	assert.Equal(t, []string{"n1 → n2 entry 3@3", "n1 → n3 entry 3@3", "n1 → n3 vote for me?"},
		eval[[]string](p, `[...document.querySelectorAll('.envelope span')].map(e => e.textContent)`))
	assert.Equal(t, 2, eval[int](p, `document.querySelectorAll('.arcs [data-kind=AppendEntries]').length`))
}

func TestPuzzle_MarksCellThatBreaksRule(t *testing.T) {
	p := openPuzzle(t, "old_entry_is_committed_by_counting.html")
	p.playMoves(eval[[]string](p, solutionOfPage))

	assert.Equal(t, []string{"n3 2"}, eval[[]string](p,
		`[...document.querySelectorAll('.row .broken')].map(e => e.closest('.row').dataset.log + ' ' + e.dataset.index)`))
}

func TestPuzzle_ShowsMemoryWhereItDiffersFromDisk(t *testing.T) {
	const moves = ".html#timeout-n1,deliver-n1-n3"
	const row = `document.querySelector('[data-log=n3]').innerText`

	assert.Contains(t, eval[string](openPuzzle(t, "vote_is_not_saved"+moves), row), "vote for n1 not on disk")
	assert.NotContains(t, eval[string](openPuzzle(t, "node_votes_twice"+moves), row), "disk")
}

func TestPuzzle_NewestMessageIsFirst(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html#timeout-n1,deliver-n1-n2")
	assert.Contains(t, eval[string](p, told), "You delivered n1’s vote request")
	assert.Equal(t, "deliver n2 n1", eval[string](p, `document.querySelector('.envelope button').dataset.move`))
}

func TestPuzzle_DoubleClickIsOneMove(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html")
	p.click(moveButton("timeout n1"))
	const moves = `document.querySelectorAll('.history li').length`

	p.doubleClick(".envelope [data-move^=drop]", moves+` === 2`)

	require.Equal(t, 2, eval[int](p, moves))
}

func TestPuzzle_ClosedHintComesBack(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html")
	p.click(".controls :last-child")
	p.click(".controls :last-child")
	p.click(".hints .close")
	require.NotContains(t, p.text(), "Deliver both requests")

	p.click(".controls :last-child")
	require.Contains(t, p.text(), "Deliver both requests")
}

func TestPuzzles_LeadBackToEvening(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html")
	p.playMoves(eval[[]string](p, solutionOfPage))
	p.follow(".hints a:last-child", ".puzzle:not([data-number='1']) #goal")

	p.playMoves(eval[[]string](p, solutionOfPage))
	assert.Contains(t, p.text(), "Without it, n1 sends entry 3, but doesn’t commit entry 2.")
	assert.Contains(t, p.text(), "can erase that entry")
	p.follow(".hints a", "h2:target")
}

func TestPuzzle_SaysWhatCorrectCodeDoesInstead(t *testing.T) {
	for name, want := range map[string]string{
		"consistency_check_ignores_the_term": "in term 2, rejects the message, and doesn’t commit entry 2.",
		"change_without_joint_consensus":     "n1 appends entry 3, keeps its voters for now, and sends entry 3.",
	} {
		p := openPuzzle(t, name+".html")
		p.playMoves(eval[[]string](p, solutionOfPage))
		assert.Contains(t, eval[string](p, `document.querySelector('.replay').innerText`), want)
	}
}

func TestPuzzle_IsSolvedByKeyboard(t *testing.T) {
	p := openPuzzle(t, "vote_is_not_saved.html")
	for _, move := range eval[[]string](p, solutionOfPage) {
		hasFocus := fmt.Sprintf(`document.activeElement.matches(%q)`, moveButton(move))
		for tabs := 0; !eval[bool](p, hasFocus); tabs++ {
			require.Less(t, tabs, 100, "Tab doesn't reach %s", move)
			p.do(chromedp.KeyEvent(kb.Tab))
		}
		p.do(chromedp.KeyEvent(kb.Enter))
	}

	require.Contains(t, eval[string](p, `document.activeElement.innerText`), "n1 and n2 were both elected in term 1")
	require.Contains(t, p.text(), "With the bug, n3 votes for n2.")
	require.Contains(t, p.text(), "Without it, n3 refuses to vote for n2.")
}

func TestPuzzle_LinkHoldsTheMoves(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html")
	p.click(moveButton("timeout n1"))
	p.click(moveButton("drop n1 n2"))
	p.click(moveButton("deliver n1 n3"))
	before := p.text()

	p.click(moveButton("deliver n3 n1"))
	require.Contains(t, p.text(), "n1 becomes the leader of term 1")
	p.click(".controls button")
	require.Equal(t, before, p.text(), "after Undo")

	link := path.Base(eval[string](p, `location.href`))
	require.Equal(t, "node_votes_twice.html#timeout-n1,drop-n1-n2,deliver-n1-n3", link)
	require.Equal(t, before, openPuzzle(t, link).text())
}

func TestPuzzle_DamagedLinkKeepsItsBeginning(t *testing.T) {
	p := openPuzzle(t, "node_votes_twice.html#timeout-n1,deliver-n1-%zz<b>,timeout-n2")
	require.Contains(t, p.text(), "This link is damaged: move 2")

	p.click(moveButton("deliver n1 n2"))
	require.NotContains(t, p.text(), "damaged")
}

// TestSite_EveryPageWorks sees only the start of each puzzle.
func TestPuzzle_IsSolvedOnPhone(t *testing.T) {
	p := openPuzzle(t, "single_server_change_in_a_new_term.html")
	p.do(chromedp.EmulateViewport(phone.width, phone.height))
	p.click(".controls :last-child")
	require.Contains(t, p.text(), "After either change")

	for i, move := range eval[[]string](p, solutionOfPage) {
		p.tap(moveButton(move))
		require.False(t, eval[bool](p, `document.documentElement.scrollWidth > innerWidth`), move)
		if i == 1 {
			p.audit("a puzzle under way")
		}
	}

	require.Contains(t, p.text(), "Solved")
	p.audit("a solved puzzle")
}

// tap clicks an element after scrolling it clear of the controls at the bottom of the screen.
func (p *page) tap(selector string) {
	p.t.Helper()
	p.load(fmt.Sprintf(`document.querySelector(%q).scrollIntoView({block: 'center'})`, selector))
	p.click(selector)
}
