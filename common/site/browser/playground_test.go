package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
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

func TestPlayground_ClusterRunsByItself(t *testing.T) {
	p := openPlayground(t, "stage=5&line=after+1s+kill+n2")
	p.wait(`document.querySelector('[data-node=n2].dead')`)
	require.Contains(t, p.screen(), "killed n2")
}

func TestPlayground_CardPlaysItsScene(t *testing.T) {
	p := openPlayground(t, "stage=5")
	const cards = `[...document.querySelectorAll('.playground-scenes button')].filter(card => card.checkVisibility())`
	require.Contains(t, eval[[]string](p, cards+`.map(card => card.textContent)`), "Is a retry applied twice?")
	require.NotContains(t, p.text(), "Three nodes become five", "that's a scene of stage 7")

	p.click(`[data-stage="5"] [value="play leader-partitioned"]`)
	p.wait(`document.querySelector('.headline').innerText === 'n1 and n2 are cut off from n3, n4 and n5.'`)
	require.Contains(t, eval[string](p, `document.querySelector('.comment').innerText`), "n1 is in the minority")
}

func TestPlayground_TerminalAndDiagramFollowScene(t *testing.T) {
	p := openPlayground(t, "stage=5&line=play+isolated-node-deposes-leader")
	p.reduceMotion()
	const current = `{
		const line = document.querySelector('.screen samp[aria-current]')
		const { x, y } = line.getBoundingClientRect()
		line.contains(document.elementFromPoint(x + 5, y + 5)) ? line.innerText : 'out of view'
	}`

	p.pressUntil("next", says("refuse to vote for n5"))
	require.Contains(t, eval[string](p, current), "> wait put y 1 @n1")
	require.NotContains(t, eval[string](p, `document.querySelector('.screen').innerText`), "is the leader now")

	// Above the lanes, the label would seem to belong to the arrow of a write.
	require.True(t, eval[bool](p, `{
		const y = text => [...document.querySelectorAll('.diagram text')].find(e => e.textContent === text).getBBox().y
		y('heal') > y('n5')
	}`))

	p.pressUntil("back", `document.querySelector('.counter kbd')?.innerText === 'isolate n5'`)
	require.Contains(t, eval[string](p, current), "> isolate n5")
}

var offeredBug = regexp.MustCompile(`make (\w+) (STAGE=\d BUG=\w+)`)

func TestPlayground_BugWorksOrNeedsTerminal(t *testing.T) {
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	chapter, err := os.ReadFile(filepath.Join(w.Stages[5].Dir, "README.md"))
	require.NoError(t, err)

	p := openPlayground(t, "stage=5")
	for _, match := range offeredBug.FindAllStringSubmatch(string(chapter), -1) {
		answer := p.typeLine("make run " + match[2])
		assert.Equal(t, match[1] != "run", strings.Contains(answer, "needs a terminal"), "%s: %s", match[0], answer)
		assert.Equal(t, "ok", p.typeLine("put x 1"))
	}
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
	require.Contains(t, p.typeLine("make test"), "needs a terminal")
	require.Contains(t, p.typeLine("run get x -tls-cert a -tls-key b "+
		"-tls-ca c"), "cannot load certificate files in a browser")
	require.Contains(t, p.typeLine("exit"), "to start a new cluster")
	require.Equal(t, "ok", p.typeLine("put x 1"))
}

// startAgain waits for an error message, presses the restart button and checks that the new cluster works.
func (p *page) startAgain(message string) {
	p.t.Helper()
	p.wait(fmt.Sprintf(`document.querySelector('.screen [role=alert]')?.innerText.includes(%q)`, message))
	p.click("[data-do=restart]")
	p.waitForTerminal()
	require.Equal(p.t, "ok", p.typeLine("put x 1"))
}

// noteWorker stores the most recently used worker in window.worker. If window.spoil is set, the next worker is asked to
// start a program that doesn't exist.
const noteWorker = `const { postMessage } = Worker.prototype
	Worker.prototype.postMessage = function (message) {
		if (window.spoil && message.name) [message.name, window.spoil] = ['unknown', false]
		window.worker = this
		postMessage.call(this, message)
	}`

func TestPlayground_FailureGetsWayToStartAgain(t *testing.T) {
	p := openPlayground(t, "stage=0")
	p.load(noteWorker)

	p.load(`window.spoil = true`)
	p.typeLine("make run STAGE=0") // the program exits, as after a panic
	p.startAgain("The cluster exited: this build includes only these stages and bugs")

	p.load(`const original = setInterval
		window.setInterval = (callback, delay) => original(callback, worker.hangs ? 0 : delay)
		worker.terminate()
		worker.hangs = true`)
	p.click(".terminal input")
	p.press("status\r")
	p.startAgain("The cluster wasn’t responding")
}

func TestPlayground_SlowStartIsNoHang(t *testing.T) {
	p := openPlayground(t, "stage=0")

	// Hold back the worker's program while all the intervals of the page tick a hundred times.
	p.load(`const intervals = new Map()
		window.setInterval = callback => intervals.set(callback, callback) && callback
		window.clearInterval = callback => intervals.delete(callback)

		const { postMessage } = Worker.prototype
		Worker.prototype.postMessage = function (message) {
			queueMicrotask(() => {
				if (message.module) for (let i = 0; i < 100; i++) intervals.forEach(tick => tick())
				postMessage.call(this, message)
			})
		}`)
	p.typeLine("make run STAGE=0")

	require.NotContains(t, p.screen(), "wasn’t responding")
	require.Equal(t, "ok", p.typeLine("put x 1"))
}

func TestPlayground_ArrowDownUndoesArrowUp(t *testing.T) {
	p := openPlayground(t, "stage=0&line=put+x+1&line=get+x")
	p.click(".terminal input")
	p.press("draft")

	var shown []string
	for _, key := range []string{kb.ArrowUp, kb.ArrowUp, kb.ArrowDown, kb.ArrowDown, kb.ArrowDown} {
		p.press(key)
		shown = append(shown, eval[string](p, `document.querySelector('.terminal input').value`))
	}

	require.Equal(t, []string{"get x", "put x 1", "get x", "draft", "draft"}, shown)
}

func TestPlayground_LongLineCanBeStopped(t *testing.T) {
	p := openPlayground(t, "stage=0")
	p.typeLine("make run STAGE=3")
	p.typeLine("put kept 1")
	p.press("sleep 1h\r")
	p.wait(`document.querySelector('[data-do=stop]')?.checkVisibility({visibilityProperty: true})`)
	p.click("[data-do=stop]")
	p.startAgain("You stopped the cluster")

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
