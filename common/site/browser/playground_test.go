package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

func openPlayground(t *testing.T, link string) *page {
	t.Helper()
	p := openSite(t, "playground/index.html#"+link)
	p.waitForTerminal()
	return p
}

func TestPlayground_CommandContinuesFromPresent(t *testing.T) {
	p := openPlayground(t, "stage=5")
	require.Equal(t, "killed n1", p.typeLine("kill leader"))
	p.wait(`document.querySelector('[data-node=n1].dead')`)
	p.pressUntil("back", `document.querySelector('[data-node=n1].leader')`)

	require.Regexp(t, `^ok \(n[2-5] is the leader now\)$`, p.typeLine("put x 1"))
	p.wait(`document.querySelector('[data-node=n1].dead')`)
}

func TestPlayground_TimeStandsStill(t *testing.T) {
	p := openPlayground(t, "stage=5&line=after+1s+kill+n2")
	p.click("[data-do=live]")
	p.wait(`document.body.textContent.includes('Time stands still')`)

	// The command is due in a second of the cluster's time, so the test must let a real one pass.
	p.load(`window.work = 0
		const original = requestAnimationFrame
		window.requestAnimationFrame = callback => (work++, original(callback))`)
	work := eval[int](p, `new Promise(resolve => setTimeout(() => resolve(work), 1500))`)
	require.LessOrEqual(t, work, 1, "the page rests")
	require.NotContains(t, p.screen(), "killed")

	require.Contains(t, p.typeLine("sleep 1s"), "killed n2")
}

func TestPlayground_RunsPastedExperiment(t *testing.T) {
	p := openPlayground(t, "stage=0")
	experiment := "$ make run STAGE=6\n> put x 1\nok\n> snapshot n1\n...\n"
	eval[bool](p, `{
		const clipboardData = new DataTransfer()
		clipboardData.setData('text', `+strconv.Quote(experiment)+`)
		const paste = new ClipboardEvent('paste', { clipboardData, bubbles: true })
		document.querySelector('[name=line]').dispatchEvent(paste)
	}`)
	p.click("[data-do=all]")
	p.waitForTerminal()
	require.Contains(t, p.screen(), "n1 has a snapshot up to index 3")

	for _, s := range []screen{laptop, phone} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		require.Equal(t, s.width, eval[int64](p, `document.documentElement.scrollWidth`))
		require.Equal(t, s.height, eval[int64](p, `document.documentElement.scrollHeight`))
	}
}

func TestPlayground_SaysWhatNeedsShellOrFiles(t *testing.T) {
	p := openPlayground(t, "stage=7")
	require.Contains(t, p.typeLine("make test"), "need a shell")
	require.Contains(t, p.typeLine("run get x -tls-cert a -tls-key b -tls-ca c"), "a browser has no files")
	require.Contains(t, p.typeLine("exit"), "reset starts")
	require.Equal(t, "ok", p.typeLine("put x 1"))
}

// startAgain expects a message, and a button that brings a working cluster back.
func (p *page) startAgain(message string) {
	p.t.Helper()
	p.wait(fmt.Sprintf(`document.querySelector('.screen [role=alert]')?.innerText.includes(%q)`, message))
	p.click(".terminal .filled")
	p.waitForTerminal()
	require.Equal(p.t, "ok", p.typeLine("put x 1"))
}

// noteWorker makes window.worker the one that gets the next line.
const noteWorker = `const { postMessage } = Worker.prototype
	Worker.prototype.postMessage = function (message) { window.worker = this; postMessage.call(this, message) }`

func TestPlayground_FailureGetsWayToStartAgain(t *testing.T) {
	p := openPlayground(t, "stage=0")
	p.load(noteWorker)

	p.typeLine("make run STAGE=0 BUG=unknown") // the program exits, as after a panic
	p.startAgain("The cluster has ended: this lab has only these stages and bugs")

	p.load(`const original = setInterval
		window.setInterval = (callback, delay) => original(callback, worker.hangs ? 0 : delay)
		worker.terminate()
		worker.hangs = true`)
	p.click(".terminal input")
	p.press("status\r")
	p.startAgain("The cluster hangs")
}

func TestPlayground_LongLineCanBeStopped(t *testing.T) {
	p := openPlayground(t, "stage=0")
	p.typeLine("make run STAGE=3")
	p.typeLine("put kept 1")
	p.press("sleep 1h\r")
	p.wait(`document.querySelector('[data-do=stop]')?.checkVisibility({visibilityProperty: true})`)
	p.click("[data-do=stop]")
	p.startAgain("You have stopped it")

	require.Contains(t, p.screen(), "make run STAGE=3")
	require.Equal(t, "1", p.typeLine("get kept"))
}

func TestPlayground_DamagedDownloadGetsMessage(t *testing.T) {
	require.NoError(t, makeSite())
	var downloads atomic.Int64
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isFirstProgram := strings.HasSuffix(r.URL.Path, ".gzip") && downloads.Add(1) == 1
		if !isFirstProgram {
			http.FileServer(http.Dir(siteDir)).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(host.Close)

	open(t, host.URL+"/playground/#stage=0").startAgain("couldn’t be loaded")
}
