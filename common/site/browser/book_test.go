package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
)

const (
	chapter5    = "stage5-election/index.html"
	guessReason = "An equal log is good enough" // from the answer to the chapter's first guess
)

// pageOf returns the path of a Markdown file's page on the site.
var pageOf = strings.NewReplacer(".github", "github", "README.md", "index.html", ".md", ".html").Replace

func TestStatic_BookHasEveryPage(t *testing.T) {
	site := readSite(t)
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	files, err := book.Pages(w)
	require.NoError(t, err)

	for _, file := range files {
		if strings.Contains(file, "/testdata/") {
			continue // the site leaves out the tests, so it doesn't need the notes on their data
		}

		text, err := os.ReadFile(filepath.Join(w.Root, file))
		require.NoError(t, err)
		html := string(site[pageOf(file)])

		require.NotEmpty(t, html, "no page links to %s", file)

		// Each quote gets a link to its line, and the page may have such links of its own.
		quotes := strings.Count(string(text), "```go\n")
		links := strings.Count(string(text), ".go#L")
		assert.Equal(t, quotes+links, strings.Count(html, ".go.html#L"), "links to lines of code in %s", file)
	}
}

func TestBook_ChaptersAreLight(t *testing.T) {
	site := readSite(t)
	host := serveSite(t)
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)

	p := open(t, "about:blank")
	for _, stage := range w.Stages {
		chapter := stage.Name + "/index.html"
		p.do(chromedp.Navigate(host + chapter))
		p.wait(`document.querySelector('.book-figure .player')`)

		size := site.compressedSize(t, chapter)
		for _, address := range eval[[]string](p, loaded) {
			assert.NotRegexp(t, `wasm|search-index`, address)
			size += site.compressedSize(t, strings.TrimPrefix(address, host))
		}
		t.Logf("%s: %d KB", chapter, size/1000)
		assert.LessOrEqual(t, size, 300_000, chapter)
	}
}

func TestBook_ReadsWithoutJavaScript(t *testing.T) {
	p := open(t, "about:blank")
	_, err := chromedp.Call(p.ctx, emulation.SetScriptExecutionDisabled,
		emulation.SetScriptExecutionDisabledParams{Value: true})
	require.NoError(t, err)
	p.do(chromedp.EmulateViewport(phone.width, phone.height), chromedp.Navigate(serveSite(t)+chapter5))

	require.Contains(t, p.text(), "The vote is split", "a figure's caption")
	require.Zero(t, eval[int](p, `[...document.querySelectorAll('button, input')].filter(e => e.offsetWidth).length`))

	p.click(".book-guess summary")
	require.Contains(t, p.text(), guessReason)

	require.NotContains(t, p.text(), "Naive replication")
	p.click(".book-contents summary")
	require.Contains(t, p.text(), "Naive replication")
}

func TestBook_FollowsFontSizeSetting(t *testing.T) {
	const chapter3 = "stage3-log-replication/index.html"
	const sizes = `Object.fromEntries(['.book-text > p', '.book-text > h2', '.book-code pre', '.book-run samp',
		'.book-table td', '.book-figure figcaption', '.book-guess li button', '.book-entry', '.book-sections a']
		.map(selector => [selector, parseFloat(getComputedStyle(document.querySelector(selector)).fontSize)]))`
	host := serveSite(t)

	for _, s := range []screen{laptop, phone} {
		p := open(t, host+chapter3)
		p.resize(s)
		usual := eval[map[string]float64](p, sizes)

		setting := cdppage.SetFontSizesParams{FontSizes: &cdppage.FontSizes{Standard: 24}}
		_, err := chromedp.Call(p.ctx, cdppage.SetFontSizes, setting)
		require.NoError(t, err)
		p.visit(host, chapter3) // this also checks that the larger text doesn't make the page scroll sideways

		for selector, size := range eval[map[string]float64](p, sizes) {
			assert.InDelta(t, 1.5*usual[selector], size, 0.01, "%s %v", selector, s)
		}
	}
}

func TestGuess_HidesItsResultUntilChosen(t *testing.T) {
	p := openSite(t, chapter5)
	require.NotContains(t, p.text(), guessReason)
	require.NotContains(t, p.text(), "n3 leads term 3")

	p.click(".book-guess li:not(.book-right) button")
	require.Contains(t, p.text(), "✗ Not quite. The answer: n3 wins. "+guessReason)
	require.Contains(t, p.text(), "n3 leads term 3")

	p.click(".book-guess .book-right button")
	require.NotContains(t, p.text(), "✓ Right", "only the first choice counts")
	require.NotContains(t, strings.Join(eval[[]string](p, loaded), " "), "wasm")
	p.audit("a guess with its answer")
}

func TestBook_CopiesOnlyWhatIsTyped(t *testing.T) {
	p := openSite(t, chapter5)
	p.load(`window.copied = []; navigator.clipboard.writeText = async text => copied.push(text)`)

	p.click(".book-run:nth-child(1) button")
	p.click(".book-run:nth-child(2) button")
	require.Equal(t, []string{"make run STAGE=4", "put x 1\nkill leader\nput x 2"}, eval[[]string](p, `copied`))
}

func TestBook_CopyButtonCoversNoText(t *testing.T) {
	// The second row may pass under the button's empty bottom edge, as long as it stays below the label.
	const covered = `[...document.querySelectorAll('.book-run kbd')].flatMap(command => {
		const { left, top, height } = command.closest('.book-run').querySelector('button').getBoundingClientRect()
		return [...command.textContent.matchAll(/\S+/g)].filter(word => {
			const range = new Range()
			range.setStart(command.firstChild, word.index)
			range.setEnd(command.firstChild, word.index + word[0].length)
			return [...range.getClientRects()].some(row => row.right > left && row.top < top + height / 2)
		}).flat()
	})`
	host := serveSite(t)

	p := open(t, "about:blank")
	for _, name := range []string{"stage0-kvserver/index.html", "common/docs/operations.html"} {
		p.visit(host, name)
		for _, width := range []int64{phone.width, 800, 1280, 1920} {
			p.do(chromedp.EmulateViewport(width, laptop.height))
			assert.Empty(t, eval[[]string](p, covered), "%s at %d pixels", name, width)
		}
	}
}

// A node keeps running, so anything that is pasted after its command would start when the reader presses Ctrl-C.
func TestBook_CopiesEachNodesCommandSeparately(t *testing.T) {
	startsNode := regexp.MustCompile(`(?m)^\S*kv\d? node `)
	files := []string{"stage3-log-replication/README.md", "stage5-election/README.md", "common/docs/operations.md"}

	for _, file := range files {
		p := openSite(t, pageOf(file))
		p.load(`window.copied = []; navigator.clipboard.writeText = async text => copied.push(text)
			document.querySelectorAll('.book-run button').forEach(button => button.click())`)

		nodes := 0
		for _, text := range eval[[]string](p, `copied`) {
			text = strings.ReplaceAll(text, "\\\n", "") // a backslash continues the command on the next line
			if at := startsNode.FindStringIndex(text); at != nil {
				nodes++
				assert.NotContains(t, text[at[0]:], "\n", file)
			}
		}
		assert.GreaterOrEqual(t, nodes, 3, file)
	}
}

func TestBook_Figure10LabelsJointEntry(t *testing.T) {
	p := openSite(t, "stage7-membership/index.html")
	p.reduceMotion()
	p.load(`window.figure = [...document.querySelectorAll('.book-figure')]
		.find(e => e.querySelector('figcaption').textContent.includes('figure-10-one-leader'))
		figure.scrollIntoView()`)
	p.wait(`figure.querySelector('.row')`)

	rows := eval[[]string](p, `{
		const rows = []
		for (const next = figure.querySelector('[data-do=next]'); next.ariaDisabled !== 'true'; next.click()) {
			if (figure.querySelector('.joint')) rows.push(figure.querySelector('[data-log=n3]').innerText)
		}
		rows
	}`)
	require.NotEmpty(t, rows, "no step has two tallies")
	for _, row := range rows {
		require.Contains(t, row, "joint")
	}
}

// figureFrames steps through each figure on a page. A scene has no script of captions, because the player narrates it.
const figureFrames = `[...document.querySelectorAll('.book-figure')].map(figure => {
	const text = selector => [...figure.querySelectorAll(selector)].map(e => e.textContent).join(' ').trim()
	const events = JSON.parse(text('script'))
	const script = events[0].cluster.figure ? events.flatMap(event => event.caption ?? []) : []

	const [counters, captions] = [[], []]
	for (const next = figure.querySelector('[data-do=next]'); ; next.click()) {
		counters.push(text('.counter span'))
		captions.push(text('.caption [aria-live] p'))
		if (next.ariaDisabled === 'true') return { command: text('figcaption code'), script, counters, captions }
	}
})`

// Every recording on the site counts its frames from first to last, and shows each caption of its script exactly once.
// If a caption had two frames, the first would stop before the events that the caption describes.
func TestBook_FiguresShowEachCaptionInOneFrame(t *testing.T) {
	type figure struct {
		Command                    string
		Script, Counters, Captions []string
	}

	site := readSite(t)
	var figures []figure
	for _, name := range site.ending(".html") {
		if strings.Contains(string(site[name]), `<figure class="book-figure">`) {
			p := openSite(t, name)
			p.reduceMotion()
			p.wait(`document.querySelector('.book-figure .counter')`)
			figures = append(figures, eval[[]figure](p, figureFrames)...)
		}
	}
	require.NotEmpty(t, figures)

	for _, f := range figures {
		for i, counter := range f.Counters {
			assert.Equal(t, fmt.Sprintf("%d of %d", i+1, len(f.Counters)), counter, f.Command)
		}
		if len(f.Script) > 0 {
			assert.Equal(t, f.Script, f.Captions, f.Command)
		}
	}
}

func TestBook_FigureTakesKeysOnlyWithFocus(t *testing.T) {
	p := openSite(t, chapter5)
	const step = `parseInt(document.querySelector('.counter').innerText)`

	p.do(chromedp.KeyEvent(kb.ArrowRight))
	require.Equal(t, 1, eval[int](p, step))

	p.click("[data-do=next]")
	p.do(chromedp.KeyEvent(kb.ArrowRight))
	require.Equal(t, 3, eval[int](p, step))

	p.click("figcaption button")
	p.wait(`document.querySelector('dialog[open] .player.full .node')`)
	p.audit("the full view")
	p.do(chromedp.KeyEvent(kb.ArrowLeft), chromedp.KeyEvent(kb.Escape))
	p.wait(`!document.querySelector('dialog')`)
	require.Equal(t, 2, eval[int](p, step))
}

func TestBook_KeysScrollTextAfterClickInContents(t *testing.T) {
	p := openSite(t, chapter5)
	p.click(`.book-contents > div [href="#elections"]`)
	p.wait(`document.querySelector(':target')?.getBoundingClientRect().top < 100`)
	require.Equal(t, "elections", eval[string](p, `document.activeElement.id`))

	p.do(chromedp.KeyEvent(kb.ArrowDown))

	p.wait(`document.querySelector(':target').getBoundingClientRect().top < 0`)
	require.Equal(t, "none", eval[string](p, `getComputedStyle(document.activeElement).outlineStyle`))
}

// inContents returns a script that reports whether the contents' link to the current page or location is in view.
func inContents(current string) string {
	return fmt.Sprintf(`(box => box?.top >= 0 && box.bottom <= innerHeight)
		(document.querySelector('.book-contents > div [aria-current=%s]')?.getBoundingClientRect())`, current)
}

func TestBook_ContentsShowCurrentPageAndSection(t *testing.T) {
	const shortWindow = 500 // the contents are much taller than this
	p := openSite(t, chapter7)
	p.do(chromedp.EmulateViewport(laptop.width, shortWindow))

	p.load(`document.querySelector('#recap').scrollIntoView()`)
	p.wait(`document.querySelector('[aria-current=location]')?.hash === '#recap'`)
	assert.True(t, eval[bool](p, inContents("location")), "the section that is being read")

	p.do(chromedp.Navigate(serveSite(t) + pageOf("common/docs/operations.md")))
	assert.True(t, eval[bool](p, inContents("page")), "the page that was just opened")
	assert.Zero(t, eval[int](p, `scrollY`), "the text must not move")
}

func TestBook_ContentsStayWhereReaderScrollsThem(t *testing.T) {
	const contents = `document.querySelector('.book-contents')`
	p := openSite(t, chapter7)
	p.do(chromedp.EmulateViewport(laptop.width, laptop.height))
	p.load(`document.querySelector('#recap').scrollIntoView()`)
	p.wait(`document.querySelector('[aria-current=location]')?.hash === '#recap'`)

	p.load(contents + `.scrollTop = 0; scrollBy(0, 10); dispatchEvent(new Event('scroll'))`)
	assert.Zero(t, eval[int](p, contents+`.scrollTop`), "the reader is still in the same section")

	// Scrolling past the end of the contents scrolls the text, which must not pull the contents to its new section.
	left := eval[float64](p, contents+`.getBoundingClientRect().x`)
	p.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, left+20, 300))
	p.wait(contents + `.matches(':hover')`)
	p.load(`document.querySelector('#challenge').scrollIntoView()`)
	p.wait(`document.querySelector('[aria-current=location]')?.hash === '#challenge'`)
	assert.Zero(t, eval[int](p, contents+`.scrollTop`), "the pointer is over the contents")
}

func TestSearch_WorksByKeyboard(t *testing.T) {
	p := openSite(t, "stage0-kvserver/index.html")

	// chromedp.KeyEvent would type the slash even if the page called preventDefault.
	slash := input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: "/", Text: "/"}
	_, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, slash)
	require.NoError(t, err)
	p.do(chromedp.KeyEvent("one VOTE per"))
	p.wait(`document.querySelector('.site-results b')?.innerText === 'One vote per term'`)

	_, err = chromedp.RunResponse(p.ctx, chromedp.KeyEvent(kb.ArrowDown), chromedp.KeyEvent(kb.Enter))
	require.NoError(t, err)
	p.wait(`document.querySelector(':target')?.innerText === 'One vote per term'`)
}

func TestSearch_WorksOnPhone(t *testing.T) {
	p := openSite(t, "common/docs/operations.html")
	p.do(chromedp.EmulateViewport(phone.width, phone.height))

	p.click(".site-search input")
	p.do(chromedp.KeyEvent("replace a node"))
	p.wait(`document.querySelector('.site-results b')?.innerText === 'Replace a node'`)
	require.Equal(t, phone.width, eval[int64](p, `document.documentElement.scrollWidth`))

	p.click(".site-results a")
	p.wait(`location.hash === '#replace-a-node' && !document.querySelector('.site-results').offsetWidth`)

	p.click(".site-search input")
	p.do(chromedp.KeyEvent("<qqq"))
	p.wait(`document.querySelector('.site-results').innerText.startsWith('No section')`)
}

func TestSearch_OpensBoxThatContainsMatch(t *testing.T) {
	const words = "Bash can open a TCP connection"
	p := openSite(t, chapter5)

	p.do(chromedp.Navigate(p.search(words)))
	require.Contains(t, p.text(), words)

	// A result on the current page opens its box too, although nothing is loaded.
	p.click(":target + details summary")
	require.NotContains(t, p.text(), words)
	p.load(`history.replaceState(null, '', 'index.html' + location.hash)`) // This undoes the file server's redirect.
	p.search(words)
	p.click(".site-results a")
	p.wait(`document.querySelector(':target + [open]')`)
}

func TestSearch_FindsTerms(t *testing.T) {
	p := openSite(t, "stage0-kvserver/index.html")
	for query, want := range map[string]string{
		"split brain":     "stage5-election/index.html#one-vote-per-term",
		"Split-brain":     "stage5-election/index.html#one-vote-per-term",
		"linearizability": "stage5-election/index.html#linearizable-reads",
		"learner":         "stage7-membership/index.html#learners",
		"pre-vote":        "stage7-membership/index.html#prevote",
		"pre votes":       "stage7-membership/index.html#prevote",
	} {
		assert.Contains(t, p.search(query), want, query)
	}
}

func TestSearch_IgnoresPunctuation(t *testing.T) {
	p := openSite(t, "stage0-kvserver/index.html")
	for typed, plain := range map[string]string{
		`"split vote"`:   "split vote",
		"“split brain”?": "split brain",
		"nextIndex[]":    "nextIndex",
		"`votedFor`,":    "votedFor",
		"(§5.4.1)":       "§5.4.1",
		"leader’s log":   "leader's log",
		"pre–vote":       "pre-vote",
	} {
		want := p.search(plain)
		require.NotEmpty(t, want, plain)
		assert.Equal(t, want, p.search(typed), typed)
	}
}

// search types a query and returns the URL of the top result.
func (p *page) search(query string) string {
	p.t.Helper()
	p.load(`document.querySelector('.site-search input').value = ''
		document.querySelector('.site-results p').textContent = ''`)
	p.click(".site-search input")

	_, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: query})
	require.NoError(p.t, err)
	p.wait(`document.querySelector('.site-results p').textContent`)
	return eval[string](p, `document.querySelector('.site-results a')?.href ?? ''`)
}

func TestBook_PrintsAnswersAndNoControls(t *testing.T) {
	p := openSite(t, chapter5)
	p.click(".site-theme")
	p.pressRun(0)
	const answer = "Only a round that begins after the read arrives can prove"
	require.NotContains(t, p.text(), answer)

	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	require.NoError(t, err)

	assert.Contains(t, p.text(), answer)
	assert.Contains(t, p.text(), "because n5 has voted for itself", "a choice of a guess")
	assert.Contains(t, p.text(), guessReason)
	assert.Contains(t, p.text(), "error unavailable: there is no leader", "the output of the running experiment")
	assert.Contains(t, p.text(), "The vote is split", "a later caption of a figure")
	assert.Equal(t, "rgb(27, 31, 36)", eval[string](p, `getComputedStyle(document.body).color`))
	assert.Equal(t, "none", eval[string](p, `getComputedStyle(document.querySelector('.book-diagram img')).filter`))

	const node = `document.querySelector('.figure .node')`
	assert.Equal(t, "exact", eval[string](p, `getComputedStyle(`+node+`).printColorAdjust`))
	assert.True(t, eval[bool](p, node+`.checkVisibility()`))
	assert.Empty(t, eval[[]string](p, `[...document.querySelectorAll('nav, aside, input, button')]
		.filter(e => e.checkVisibility() && !e.closest('.cluster')).map(e => e.outerHTML)`))
}

func TestFile_WorksOrSaysMakeRead(t *testing.T) {
	require.NoError(t, makeSite())
	dir, err := filepath.Abs(siteDir)
	require.NoError(t, err)
	site := "file://" + dir + "/"

	p := open(t, site+chapter5)
	p.click(".book-figure [data-do=next]")
	p.wait(`parseInt(document.querySelector('.book-figure .counter').innerText) === 2`)
	assert.Contains(t, p.search("split brain"), site+chapter5)

	p.pressRun(0)
	assert.Contains(t, p.screen(), "Use “make read”")

	for _, name := range []string{"puzzles/node_votes_twice.html", "playground/index.html"} {
		p.do(chromedp.Navigate(site + name))
		p.wait(`document.body.innerText.includes('Use “make read”')`)
	}
}

func TestTheme_FollowsSystemUntilChosen(t *testing.T) {
	p := openSite(t, "index.html")
	const isDark = `getComputedStyle(document.body).backgroundColor === 'rgb(20, 22, 26)'`

	dark := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: dark})
	require.NoError(t, err)
	p.wait(isDark)

	p.click(".site-theme")
	require.False(t, eval[bool](p, isDark))
	p.do(chromedp.Reload())
	require.False(t, eval[bool](p, isDark))

	p.click(".site-theme")
	require.True(t, eval[bool](p, isDark))
	require.Zero(t, eval[int](p, `localStorage.length`), "it follows the system again")
}
