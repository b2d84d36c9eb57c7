package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// virtualTime replaces the page's clock and timers. A test calls pass(ms) to advance time, which returns whether any
// timer is still pending.
const virtualTime = `{
	let now = 0
	const due = []
	performance.now = () => now
	window.setTimeout = window.requestAnimationFrame = f => due.push(f)
	window.pass = ms => {
		for (const end = now + ms; now < end && due.length > 0; now += 100) due.shift()()
		return due.length > 0
	}
}`

// observed waits until the page knows what's in view. Observers are called in the order in which they were created.
const observed = `new Promise(resolve => new IntersectionObserver(() => resolve(true)).observe(document.body))`

// openFront opens the front page. It installs virtualTime before the page's scripts run, so they never set a real
// timer.
func openFront(t *testing.T) *page {
	t.Helper()
	host := serveSite(t) // this may have to build the site, which must not count against the tab's timeout
	p := open(t, "about:blank")
	script := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: virtualTime}
	_, err := chromedp.Call(p.ctx, cdppage.AddScriptToEvaluateOnNewDocument, script)
	require.NoError(t, err)

	p.do(chromedp.Navigate(host + "index.html"))
	eval[bool](p, observed)
	return p
}

// readCircle returns the nodes' roles, and the caption's first words.
const readCircle = `[...document.querySelectorAll('.front-node small, .front figcaption b')]
	.map(e => e.textContent).join(' ')`

func TestFront_ClickOnLeaderStartsElection(t *testing.T) {
	p := openFront(t)

	p.click(".front-node[data-role=leader]")
	captions := eval[[]string](p, `Array.from({length: 100}, () => {
		pass(400)
		return document.querySelector('.front figcaption b').textContent
	}).filter((caption, i, all) => caption !== all[i - 1])`)
	assert.Regexp(t, `^The leader has crashed. n\d times out first. n[2-5] is the new leader,$`,
		strings.Join(captions, " "))
}

func TestFront_AnyThreeNodesCrashInAnyOrder(t *testing.T) {
	p := openFront(t)
	p.click(".front [data-do=pause]") // when paused, each click shows its outcome immediately

	assert.Empty(t, eval[[]string](p, `{
		const nodes = [...document.querySelectorAll('.front-node')]
		const having = role => nodes.flatMap((node, i) => node.dataset.role === role ? i : [])
		const seats = [...nodes.keys()]
		const orders = seats.flatMap(a => seats.flatMap(b => seats.map(c => [a, b, c])))

		orders.filter(order => new Set(order).size === 3).filter(order => {
			document.querySelector('.front [data-do=again]').click()
			return order.some((seat, i) => {
				const [before] = having('leader')
				nodes[seat].click()
				const [after] = having('leader')

				const rightDead = having('dead').join() === order.slice(0, i + 1).sort().join()
				const rightLeader = i === 2 ? after === undefined : after >= 0 && (seat === before || after === before)
				return !rightDead || !rightLeader
			})
		}).map(String)
	}`))
}

func TestFront_RestsWhenPausedOrScrolledAway(t *testing.T) {
	p := openFront(t)

	p.click(".front [data-do=pause]")
	require.False(t, eval[bool](p, `pass(1000)`), "paused")
	p.click(".front [data-do=pause]")
	require.True(t, eval[bool](p, `pass(1000)`), "playing")

	eval[bool](p, `document.querySelector('#sources').scrollIntoView(), `+observed)
	require.False(t, eval[bool](p, `pass(1000)`), "scrolled away")
}

func TestFront_StandsStillForReducedMotion(t *testing.T) {
	p := open(t, "about:blank")
	reduce := []*emulation.MediaFeature{{Name: "prefers-reduced-motion", Value: "reduce"}}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: reduce})
	require.NoError(t, err)
	p.do(chromedp.Navigate(serveSite(t) + "index.html"))

	assert.Equal(t, "Play", eval[string](p, `document.querySelector('.front [data-do=pause]').textContent`))

	eval[bool](p, `document.querySelectorAll('.front-node')[2].focus(), true`)
	p.do(chromedp.KeyEvent(kb.Enter))
	assert.Equal(t, "leader follower dead follower follower n1 still leads,", eval[string](p, readCircle))
}

func TestFront_FitsFirstScreenAndIsLight(t *testing.T) {
	site := readSite(t)
	host := serveSite(t)
	p := open(t, host+"index.html")
	assert.Equal(t, 1, eval[int](p, `document.querySelectorAll('h1').length`))

	for _, s := range []screen{laptop, phone} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		assert.True(t, eval[bool](p, `[...document.querySelectorAll('.front > *')]
			.every(part => part.getBoundingClientRect().bottom <= innerHeight)`), s)
	}

	size := site.compressedSize(t, "index.html")
	for _, address := range eval[[]string](p, loaded) {
		size += site.compressedSize(t, strings.TrimPrefix(address, host))
	}
	t.Logf("%d KB", size/1000)
	assert.LessOrEqual(t, size, 300_000)
}
