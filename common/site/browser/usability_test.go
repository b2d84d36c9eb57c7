package browser

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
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

// outOfSight lists the elements that should be visible without scrolling but are off screen or covered.
const outOfSight = `[...document.querySelectorAll('h1, .headline, .node, .controls button, [name=line]')]
	.filter(e => e.checkVisibility())
	.filter(e => {
		const box = e.getBoundingClientRect()
		return !e.contains(document.elementFromPoint(box.x + box.width / 2, box.bottom - 4))
	}).map(e => e.outerHTML)`

// overlappingLabels steps to the end, and lists the labels that cover each other.
const overlappingLabels = `{
	const labels = '.node, .cells > *, .words > *, .store, .poll > *, .call, .diagram text'
	const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 &&
		Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 2

	const found = []
	const check = region => {
		const all = [...region.querySelectorAll(labels)]
			.filter(e => e.textContent && !e.querySelector(labels) && e.checkVisibility({ visibilityProperty: true }))
			.map(e => [e.textContent, e.getBoundingClientRect()])
		all.forEach(([text, box], i) => {
			for (const [other] of all.slice(0, i).filter(([, b]) => overlap(box, b))) found.push(text + ' / ' + other)
		})
	}

	const next = document.querySelector('[data-do=next]')
	while (next.ariaDisabled !== 'true') {
		next.click()
		document.querySelectorAll('.rows, .diagram').forEach(check)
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

	for _, s := range []screen{laptop, phone} {
		p.resize(s)
		p.see(`document.querySelector('[data-key=x]')`)
		require.Empty(t, eval[[]string](p, outOfSight), "%v", s)
		require.Equal(t, s.width, eval[int64](p, `document.documentElement.scrollWidth`))
	}

	r := p.replay()
	for _, s := range []screen{laptop, phone} {
		r.resize(s)
		r.do(chromedp.KeyEvent(kb.Home))
		require.Empty(t, eval[[]string](r, overlappingLabels), "%v", s)
	}
}

func TestPage_ShowsWholeAnswerOfSeveralLines(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)

	p.run("status")
	p.wait(`document.querySelector('.answers[open] .answer:last-child')?.innerText.includes('n3')`)

	p.run("put x 1")
	p.wait(`!document.querySelector('.answers[open]')`)
}

func TestPage_KeysWorkAfterClick(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.click("[data-node=n2]")
	require.Contains(t, p.text(), "votedFor")
	p.click(".inspector [data-line='kill n2']")
	p.wait(says("n2 dies."))

	p.do(chromedp.KeyEvent(kb.ArrowLeft))
	require.False(t, eval[bool](p, says("n2 dies.")))

	// The arrow keys also move between frames while the prompt has the focus, as long as it's empty.
	p.click("[name=line]")
	p.do(chromedp.KeyEvent(kb.ArrowRight))
	require.True(t, eval[bool](p, says("n2 dies.")))

	p.do(chromedp.KeyEvent("x"), chromedp.KeyEvent(kb.ArrowLeft))
	require.True(t, eval[bool](p, says("n2 dies.")), "in a line, they move the cursor")
}

func TestPage_LeavesShortcutsToBrowser(t *testing.T) {
	p := openPlayground(t, "stage=5")

	for _, tt := range []struct{ selector, key string }{
		{"div[role=slider]", "ArrowLeft"},
		{"div[role=slider]", "ArrowRight"},
		{".terminal input", "Home"},
		{".terminal input", "ArrowUp"},
		{".site-search input", "ArrowDown"},
		{"body", "/"},
	} {
		p.wait(fmt.Sprintf(`document.querySelector(%q)`, tt.selector))
		takes := func(modifier string) bool { // dispatchEvent returns false if a handler has canceled the event
			return !eval[bool](p, fmt.Sprintf(`document.querySelector(%q).dispatchEvent(new KeyboardEvent('keydown',
				{key: %q, bubbles: true, cancelable: true, %s}))`, tt.selector, tt.key, modifier))
		}

		for _, modifier := range []string{"altKey: true", "ctrlKey: true", "metaKey: true"} {
			assert.False(t, takes(modifier), "%s must leave %s to the browser with %s", tt.selector, tt.key, modifier)
		}
		assert.True(t, takes(""), "%s must take a plain %s", tt.selector, tt.key)
	}
}

// says returns an expression that is true if the caption's headline contains some words.
func says(words string) string {
	return fmt.Sprintf(`document.querySelector('.headline').textContent.includes(%q)`, words)
}

func TestPage_TellsElectionWithoutCommand(t *testing.T) {
	t.Parallel()
	p := showLab(t, lab.Options{Stage: 5, Program: stage5, Nodes: 3, Page: true})
	p.run("pause leader")
	p.wait(says("is paused"))
	p.wait(says("so it’s the leader"))
}

func TestPage_WhyStressesMajorityOfCommit(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)
	p.run("put x 1")
	p.waitForLogs(3, "[data-key=x]")

	p.pressUntil("back", says("so it’s committed"))
	require.NotContains(t, p.text(), "§")

	p.click("[data-do=why]")
	require.Contains(t, eval[string](p, `document.querySelector('.decides').innerText`), "majority of the nodes confirm")
}

// virtualClock advances time by exactly the delay of each timer, so the player draws the same frames on any machine.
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

	file := filepath.Join(t.TempDir(), "recording.html")
	require.NoError(t, l.WriteRecording(file))
	require.NoError(t, l.Close())
	p := open(t, "file://"+file)
	eval[bool](p, virtualClock)
	eval[bool](p, `{
		const sights = ['.node.dead', '.timer:is([data-left^="1"]:not([data-left="100"]), [data-left="0"])',
			'.rows [data-kind=RequestVote]', '.rows [data-kind=RequestVoteReply]', '.node.leader']
		window.missed = sights

		// Each must be in a later picture than the one before it.
		new MutationObserver(() => {
			if (document.querySelector(sights[0])) sights.shift()
		}).observe(document.body, { subtree: true, attributes: true })
		true
	}`)

	for !eval[bool](p, says("so it’s the leader")) {
		p.click("[data-do=next]:not([aria-disabled=true])")
		p.wait(`document.querySelector('.player').ariaBusy === 'false'`)
	}
	require.Empty(t, eval[[]string](p, `missed`))

	// An idle player sets no timers, so the virtual clock stands still.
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

	tab, cancel := chromedp.NewContext(browser) // bypass the open helper, which fails the test on any console error
	defer cancel()
	p := &page{t: t, ctx: tab}
	p.do(chromedp.Navigate("file://" + file))
	p.wait(`document.querySelector('.error')?.innerText.includes('TypeError')`)
}
