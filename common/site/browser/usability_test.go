package browser

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

type screen struct{ width, height int64 }

var (
	laptop = screen{width: 1366, height: 768}
	phone  = screen{width: 390, height: 664}
)

// outOfSight lists what should be on the first screen, but is outside it or covered. The dot of a message may
// touch the node that it has reached.
const outOfSight = `[...document.querySelectorAll('h1, .node, [data-log] .name, .controls > *, [name=line]')]
	.filter(e => {
		const box = e.getBoundingClientRect()
		const there = document.elementsFromPoint(box.x + box.width / 2, box.bottom - 4)
		return !e.contains(there.find(other => !other.matches('.message.dot')) ?? null)
	}).map(e => e.outerHTML)`

// overlappingLabels steps to the end, and lists the labels that cover each other.
const overlappingLabels = `{
	const labels = '.disc > *, .words > *, .message:not(.dot), .client, .link text, .mark > span, .lanes text'
	const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 &&
		Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 2

	const found = []
	const check = region => {
		const all = [...region.querySelectorAll(labels)].map(e => [e.textContent, e.getBoundingClientRect()])
		all.forEach(([text, box], i) => {
			for (const [other] of all.slice(0, i).filter(([, b]) => overlap(box, b))) found.push(text + ' / ' + other)
		})
	}

	const next = document.querySelector('[data-do=next]')
	while (next.ariaDisabled !== 'true') {
		next.click()
		document.querySelectorAll('.cluster, .logs, .lanes').forEach(check) // the logs hide what scrolls out of them
	}
	found
}`

func TestLayout_SevenNodesFitBothScreens(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 7)
	p.run("cut n1>n2")
	p.run("kill leader")
	p.elect("n3")
	p.run("put x 1")
	p.click("[data-do=play]")

	for _, s := range []screen{laptop, phone} {
		p.do(chromedp.EmulateViewport(s.width, s.height), chromedp.KeyEvent(kb.End))
		require.Empty(t, eval[[]string](p, outOfSight), "%v", s)
		require.Equal(t, s.width, eval[int64](p, `document.documentElement.scrollWidth`))
	}

	r := p.replay()
	for _, s := range []screen{laptop, phone} {
		r.do(chromedp.EmulateViewport(s.width, s.height), chromedp.KeyEvent(kb.Home))
		require.Empty(t, eval[[]string](r, overlappingLabels), "%v", s)
	}
}

func TestPage_KeysWorkAfterClick(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.click("[data-node=n2]")
	require.Contains(t, p.text(), "votedFor")
	p.click("[data-line='kill n2']")
	p.wait(`document.querySelector('[data-node=n2].dead')`)

	p.do(chromedp.KeyEvent(" "))
	require.Contains(t, p.text(), "▶ Play")

	p.do(chromedp.KeyEvent("l"))
	p.run("status")
	require.NotContains(t, eval[string](p, `document.querySelector('.answers').textContent`), "restart")

	p.do(chromedp.KeyEvent(kb.Escape), chromedp.KeyEvent(" ")) // Escape leaves the command field
	require.Contains(t, p.text(), "▶ Play")
}

// virtualClock lets exactly the time pass that the player waits for, so it draws the same pictures on any machine.
const virtualClock = `{
	const realTimeout = setTimeout
	let now = performance.now()
	performance.now = () => now
	window.setTimeout = (callback, delay, ...args) => {
		now += delay
		return realTimeout(callback, 0, ...args)
	}
	true
}`

func TestPage_ElectionIsSlowEnoughToSee(t *testing.T) {
	t.Parallel()
	l, err := lab.Start(t.Context(), lab.Options{Stage: 5, Program: stage5, Nodes: 3, Record: true})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	require.NoError(t, l.Scene(t.Context(), strings.NewReader("kill n1\nwait put x 1 => ok\n"), io.Discard))

	p := (&page{t: t, lab: l}).replay()
	require.NoError(t, l.Close())
	p.wait(`(document.querySelector('[data-do=next]').click(), document.querySelector('.node.dead'))`)
	eval[bool](p, virtualClock)
	eval[bool](p, `{
		const sights = ['.node.dead', '.timer:is([data-left^="1"]:not([data-left="100"]), [data-left="0"])',
			'[data-kind=RequestVote]', '[data-kind=RequestVoteReply]', '.node.leader']
		window.missed = sights

		// Each must be in a later picture than the one before it.
		new MutationObserver(() => {
			const slow = document.querySelector('.pace span:not(.unseen)')
			if (slow && document.querySelector(sights[0])) sights.shift()
		}).observe(document.body, { subtree: true, attributes: true })
		true
	}`)

	p.click("[data-do=play]")
	p.wait(`document.querySelector('.node.leader')`)
	require.Empty(t, eval[[]string](p, `missed`))

	// A paused player sets no timers, so the virtual clock stands still.
	p.do(chromedp.KeyEvent(kb.End))
	eval[bool](p, `window.readings = [], true`)
	p.wait(`(readings.push(performance.now()), readings.at(-10) === readings.at(-1))`)
}

func TestPage_ShowsItsOwnError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "damaged.html")
	require.NoError(t, player.WriteFile(file, recording.New(recording.Cluster{})))
	html, err := os.ReadFile(file)
	require.NoError(t, err)
	damaged := strings.Replace(string(html), `"cluster":`, `"step":`, 1)
	require.NoError(t, os.WriteFile(file, []byte(damaged), 0o644))

	tab, cancel := chromedp.NewContext(browser) // open would fail the test
	defer cancel()
	p := &page{t: t, ctx: tab}
	p.do(chromedp.Navigate("file://" + file))
	p.wait(`document.querySelector('.error')?.innerText.includes('TypeError')`)
}
