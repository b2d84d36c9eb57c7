package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

// openPlayground opens a stage with a new cluster, and pauses it. The tests step, because playing takes long.
func openPlayground(t *testing.T, stage int) *page {
	t.Helper()
	p := openSite(t, fmt.Sprintf("playground/index.html#%d", stage))
	p.wait(`document.querySelectorAll('.node').length === 5 && !document.querySelector('[aria-busy]')`)
	p.click("[data-do=play]")
	p.click("[data-do=reset]")
	return p
}

// stepUntil presses a button, next or back, until a JavaScript expression is true.
func (p *page) stepUntil(button, condition string) {
	p.t.Helper()
	reached := eval[bool](p, fmt.Sprintf(`{
		const holds = () => Boolean(%s)
		for (let i = 0; i < 400 && !holds(); i++) document.querySelector('[data-do=%s]').click()
		holds()
	}`, condition, button))
	require.True(p.t, reached, "%s\nThe page: %s", condition, p.text())
}

// enter types a line, and doesn't wait for its answer.
func (p *page) enter(line string) {
	p.t.Helper()
	p.do(chromedp.SendKeys(chromedp.CSS("[name=line]"), line+"\r"))
}

const (
	lastAnswer       = `document.querySelector('.answers summary b').textContent`
	simulatedSeconds = `parseFloat(document.querySelector('[aria-label=Time]').ariaValueText)`
)

func TestPlayground_ChangedPastHasNewFuture(t *testing.T) {
	p := openPlayground(t, 5)
	p.enter("put x 1")
	require.Contains(t, p.text(), "put x 1 waits.")
	p.stepUntil("next", lastAnswer+` === 'ok'`)

	p.click("[data-line='kill leader']")
	require.Equal(t, "killed n1", eval[string](p, lastAnswer))
	p.stepUntil("next", `document.querySelector('.node.leader')`)
	successor := p.leader()

	p.stepUntil("back", `document.querySelector('[data-node=n1].leader')`)
	p.enter("kill " + successor)
	p.stepUntil("next", simulatedSeconds+` > 4`)

	require.Equal(t, "n1", p.leader(), "it isn't dead any more")
	require.Contains(t, p.text(), "5 safety rules hold")
	require.Contains(t, p.text(), "Nothing new for")

	p.do(chromedp.SendKeys(chromedp.CSS(".site-tabs a"), " "))
	require.Contains(t, p.text(), "▶ Play", "a pause stays a pause, and keys in the header aren't the player's")
}

// countEvents makes window.received the size of all events that the page gets from now on.
const countEvents = `{
	const { events } = simulation
	simulation.events = () => {
		const text = events()
		window.received += text.length
		return text
	}
	window.received = 0
}`

func TestPlayground_HelpKeepsTheFuture(t *testing.T) {
	p := openPlayground(t, 5)
	p.click("[data-do=next]")
	p.enter("kill n1")
	p.stepUntil("back", `document.querySelector('[data-node=n1].leader')`)

	p.enter("help")
	require.Equal(t, "n1", p.leader(), "the picture stays in the past")
	p.stepUntil("next", `document.querySelector('[data-node=n1].dead')`)
}

func TestPlayground_CommandDoesNotReplayTheRun(t *testing.T) {
	p := openPlayground(t, 7)
	eval[int](p, countEvents)

	workAfter := func(seconds int) float64 {
		p.stepUntil("next", fmt.Sprintf(`%s > %d`, simulatedSeconds, seconds))
		eval[int](p, `window.received = 0`)
		p.enter("status")
		return eval[float64](p, `window.received`)
	}
	early := workAfter(3)
	require.Less(t, workAfter(25), 2*early)

	// The checkpoints of the far past have been thinned out.
	p.stepUntil("back", simulatedSeconds+` < 1`)
	p.enter("kill n2")
	require.Equal(t, 2, eval[int](p, `document.querySelectorAll('.answer').length`), "reset and kill")
}

func TestPlayground_RunsPastedExperiment(t *testing.T) {
	p := openPlayground(t, 5)
	experiment := "$ make run STAGE=6\n> put x 1\nok\n> snapshot n1\n...\n> log n1\n"
	eval[bool](p, `{
		const clipboardData = new DataTransfer()
		clipboardData.setData('text', `+strconv.Quote(experiment)+`)
		const paste = new ClipboardEvent('paste', { clipboardData, bubbles: true })
		document.querySelector('[name=line]').dispatchEvent(paste)
	}`)
	p.stepUntil("next", lastAnswer+` === 'snapshot up to index 2'`)

	for _, s := range []screen{laptop, phone} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		p.click("[data-do=reset]")
		forScreenReaders := []string{"<h1>Playground</h1>"}
		require.Equal(t, forScreenReaders, eval[[]string](p, outOfSight), "%v", s)
		require.Equal(t, s.width, eval[int64](p, `document.documentElement.scrollWidth`))
		require.Equal(t, s.height, eval[int64](p, `document.documentElement.scrollHeight`))
	}
}

func TestPlayground_DamagedDownloadGetsMessage(t *testing.T) {
	require.NoError(t, makeSite())
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, ".wasm") {
			http.FileServer(http.Dir(siteDir)).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(host.Close)

	p := open(t, host.URL+"/playground/")
	p.wait(`document.body.innerText.includes('reload this page') && !document.querySelector('[aria-busy]')`)
}
