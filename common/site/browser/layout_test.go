package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/watch"
	"raftworkbook/common/lab"
)

var (
	halfWindow = screen{width: 683, height: 768}

	// The sizes at which the site embeds a player: beside the text, in the playground, and below the text on a phone.
	panels = []screen{{width: 640, height: 720}, {width: 900, height: 720}, {width: 390, height: 400}}
)

// inEachLayout calls check with the player filling each of three screens, and then at each of the sizes in panels.
func (p *page) inEachLayout(check func(s screen)) {
	p.t.Helper()
	for _, s := range []screen{laptop, halfWindow, phone} {
		p.resize(s)
		check(s)
	}

	p.resize(laptop) // check that the layout follows the container's size, not the window's
	for _, s := range panels {
		eval[bool](p, fmt.Sprintf(`{
			Object.assign(document.body.style, { width: '%dpx', height: '%dpx' })
			for (const e of document.querySelectorAll('h1, .commands')) e.style.display = 'none'
			true
		}`, s.width, s.height))
		p.redraw()
		check(s)
	}
}

func (p *page) resize(s screen) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(s.width, s.height))
	p.redraw()
}

// redraw makes the players and puzzles redraw now, instead of waiting for them to notice a new size. It also skips the
// rows to their new places, because a row that is still sliding can cover another one.
func (p *page) redraw() {
	p.t.Helper()
	p.load(`dispatchEvent(new Event('resize'))
		document.querySelectorAll('.player').forEach(player => player.click())
		document.getAnimations().forEach(animation => animation.finish())`)
}

// hiddenEssentials lists the elements that should be visible without scrolling but are missing, covered or cut off.
const hiddenEssentials = `['.headline', '.node', '.slots', '.verdict', '[data-violated] b', '.pair:first-child',
	'[data-do=back]', '[data-do=why]', '[data-do=next]'].flatMap(selector => {
	const all = [...document.querySelectorAll(selector)]
	if (all.length === 0) return selector

	return all.filter(e => {
		const { left, right, top, bottom, width } = e.getBoundingClientRect()
		const middle = left + width / 2
		e.style.pointerEvents = 'auto' // or the browser wouldn't find it
		const isThere = y => document.elementFromPoint(middle, y)
		const isOutside = right > document.body.offsetWidth || bottom > document.body.offsetHeight
		return isOutside || !e.contains(isThere(top + 3)) || !e.contains(isThere(bottom - 3))
	}).map(e => selector + ': ' + e.textContent)
})`

// This sets up the most crowded view of five nodes, with a violation, a partition and a tally all showing.
func TestLayout_EssentialsNeedNoScrolling(t *testing.T) {
	t.Parallel()
	p := show(t, buildWithBug(t, "one_vote_is_enough"), 5)
	p.run("partition n1,n2")
	p.elect("n2")
	p.elect("n3")
	p.run("put x 1 @n3")
	p.see(`document.querySelector('[data-log=n4] [data-key=x]')`)

	p.pressUntil("back", says("so it’s committed"))
	p.inEachLayout(func(s screen) { require.Empty(t, eval[[]string](p, hiddenEssentials), "%v", s) })
}

func TestLayout_WhyLeavesNodesVisibleOnPhone(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.elect("n5")
	p.reduceMotion()
	p.pressUntil("back", says("for n5"))
	p.click("[data-do=why]")
	p.resize(phone)

	require.Contains(t, eval[string](p, `document.querySelector('.why').innerText`), "votes for n5")
	require.Empty(t, eval[[]string](p, outOfSight))
}

// pressUntil presses Back or Next until a JavaScript expression is true.
func (p *page) pressUntil(button, condition string) {
	p.t.Helper()
	found := eval[bool](p, fmt.Sprintf(`{
		const button = document.querySelector('[data-do=%s]')
		const isThere = () => Boolean(%s)
		while (!isThere() && button.ariaDisabled !== 'true') button.click()
		isThere()
	}`, button, condition))
	require.True(p.t, found, condition)
}

// cutOffEntries lists the entries and indexes that are only partly visible or whose text overflows.
const cutOffEntries = `(() => {
	const holds = (outer, inner) => outer.left - 1 <= inner.left && inner.right <= outer.right + 1

	return [...document.querySelectorAll('.cells > :is(.entry, .index, .missing, .snapshot):not(:empty)')].filter(e => {
		const box = e.getBoundingClientRect()
		const words = new Range()
		words.selectNodeContents(e)
		return !holds(e.closest('.middle').getBoundingClientRect(), box) || !holds(box, words.getBoundingClientRect())
	}).map(e => e.outerHTML)
})()`

func TestLayout_NoEntryIsCutOff(t *testing.T) {
	t.Parallel()
	l, err := lab.Start(t.Context(), lab.Options{Stage: 5, Program: stage5, Nodes: 3, Page: true})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })

	write := func(times int, line string) *page {
		for range times {
			_, err := l.Run(t.Context(), line)
			require.NoError(t, err)
		}
		return (&page{t: t, lab: l}).replay()
	}
	short := write(4, "put a-key-that-is-longer-than-any-entry right")
	long := write(100, "put x 1")

	for _, r := range []*page{short, long} {
		r.do(chromedp.KeyEvent(kb.End))
		r.inEachLayout(func(s screen) { require.Empty(t, eval[[]string](r, cutOffEntries), "%v", s) })
	}
}

func TestLayout_WritesHaveOneForm(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)
	p.run("put x a")
	p.run("put x longer")
	p.see(`document.querySelector('[data-log=n1] [data-key=x]')?.textContent === 'longer'`)

	const forms = `new Set([...document.querySelectorAll('.entry[title^="put x"] .text')]
		.map(e => e.textContent.match(/^(put x |x=|)/)[0])).size`
	p.inEachLayout(func(s screen) { require.Equal(t, 1, eval[int](p, forms), "%v", s) })
}

func TestLayout_NoEntryIsCutOffInFigures(t *testing.T) {
	t.Parallel()
	files, err := watch.PlayFigures(t.Context(), workbook(t).Last(), t.TempDir(),
		"figure-7", "empty-follower-gets-snapshot", "learner-becomes-voter")
	require.NoError(t, err)

	for name, file := range files {
		p := open(t, "file://"+file)
		p.reduceMotion()
		for _, s := range []screen{laptop, phone} {
			p.resize(s)
			p.do(chromedp.KeyEvent(kb.Home))
			p.pressUntil("next", cutOffEntries+`.length || button.ariaDisabled === 'true'`)
			require.Empty(t, eval[[]string](p, cutOffEntries), "%s %v", name, s)
		}
	}
}

func TestPage_PartitionIsGroups(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("partition n1,n3")
	p.run("cut n2>n4")
	p.wait(`document.querySelector('.link')`)

	const drawn = `[...document.querySelectorAll('.group, .link')].map(e => e.dataset.group ?? e.dataset.link)`
	require.Equal(t, []string{"n1,n3", "n2,n4,n5", "n2>n4"}, eval[[]string](p, drawn))

	p.click(".partition")
	p.click(".inspector [data-line=heal]")
	p.wait(drawn + `.length === 0`)
}

func TestLayout_ProgressOnlyOnRequest(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)

	const marked = `[...document.querySelectorAll('[data-log]')].filter(e => e.innerText.includes('matchIndex'))
		.map(e => e.dataset.log)`
	require.Empty(t, eval[[]string](p, marked))

	p.click("[data-node=n1]")
	require.Equal(t, []string{"n2", "n3"}, eval[[]string](p, marked))
}
