package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// virtualTime lets a test run the page's timers itself. pass(ms) returns whether the page still has one then.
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

// openFront installs virtualTime before the page's scripts, so that none of their timers is a real one.
func openFront(t *testing.T) *page {
	t.Helper()
	p := open(t, "about:blank")
	script := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: virtualTime}
	_, err := chromedp.Call(p.ctx, cdppage.AddScriptToEvaluateOnNewDocument, script)
	require.NoError(t, err)

	p.do(chromedp.Navigate(serveSite(t) + "index.html"))
	eval[bool](p, observed)
	return p
}

func TestFront_ElectsLeaderInLoop(t *testing.T) {
	p := openFront(t)

	captions := eval[[]string](p, `Array.from({length: 100}, () => {
		pass(400)
		return document.querySelector('.front figcaption b').textContent
	}).filter((caption, i, all) => caption !== all[i - 1])`)
	assert.Regexp(t, `The leader crashes. n\d times out first. n[2-5] is the new leader, n1 is the leader. The leader`,
		strings.Join(captions, " "))
}

func TestFront_RestsWhenPausedOrScrolledAway(t *testing.T) {
	p := openFront(t)

	p.click(".front button.button")
	require.False(t, eval[bool](p, `pass(1000)`), "paused")
	p.click(".front button.button")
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

	assert.Regexp(t, `(?s)times out first.*Play`, eval[string](p, `document.querySelector('.front').innerText`))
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
