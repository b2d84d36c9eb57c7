package browser

import (
	"context"
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/site/browser/webdriver"
)

var others = flag.String("in", "", "the browsers for TestOtherBrowsers: firefox, webkit, or both with a comma")

var starters = map[string]func(ctx context.Context, dir string) (*webdriver.Browser, error){
	"firefox": webdriver.Firefox,
	"webkit":  webdriver.WebKit,
}

// TestOtherBrowsers is a smoke test of the main features in Firefox and WebKit. The detailed tests run only in
// Chromium.
func TestOtherBrowsers(t *testing.T) {
	if strings.Trim(*others, ",") == "" {
		t.Skip(`the flag -in is missing; choose the browsers with "make browser IN=firefox,webkit"`)
	}

	for name := range strings.FieldsFuncSeq(*others, func(r rune) bool { return r == ',' }) {
		t.Run(name, func(t *testing.T) {
			site := serveSite(t)
			other := startOther(t, name)
			visit := func(name, address string, use func(*page)) {
				t.Run(name, func(t *testing.T) {
					p := &page{t: t, ctx: t.Context(), other: other}
					require.NoError(t, other.Navigate(address))
					eval[bool](p, noteErrors)
					use(p)
					assert.Empty(t, eval[[]string](p, `errors`))
				})
			}

			visit("evening", site+pageOf(evening), doEvening)
			visit("figure", site+chapter5, stepFigure)
			visit("search", site+"common/docs/evening.html", searchAndFollow)
			visit("puzzle", site+"puzzles/node_votes_twice.html", solvePuzzle)
			visit("live page", startLab(t), healAtPrompt)
		})
	}
}

// noteErrors collects uncaught errors in window.errors, because WebDriver gives no access to the console.
const noteErrors = `window.errors = [],
	addEventListener('error', event => errors.push(event.message)),
	addEventListener('unhandledrejection', event => errors.push(String(event.reason))),
	true`

func startOther(t *testing.T, name string) *webdriver.Browser {
	t.Helper()
	require.Contains(t, starters, name)

	// t.Context would be canceled before Close runs.
	ctx, cancel := context.WithTimeout(context.Background(), 3*timeout)
	t.Cleanup(cancel)
	other, err := starters[name](ctx, t.TempDir())
	require.NoError(t, err, `".ci/full browsers" installs what this test needs`)
	t.Cleanup(func() { assert.NoError(t, other.Close()) })

	require.NoError(t, other.Resize(laptop.width, laptop.height))
	return other
}

// startLab starts a stage 5 lab and returns the URL of its live view.
func startLab(t *testing.T) string {
	t.Helper()
	l, err := lab.Start(t.Context(), lab.Options{Stage: 5, Program: stage5, Page: true})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l.URL()
}

func doEvening(p *page) {
	p.runExperiments(readExperiments(p.t, evening))
	assert.Equal(p.t, "isolated n1", p.typeLine("isolate n1"))
	assert.Equal(p.t, "healed all links", p.typeLine("heal"))
}

func stepFigure(p *page) {
	p.click(".book-figure [data-do=next]")
	p.wait(`parseInt(document.querySelector('.book-figure .counter').innerText) === 2`)
}

func searchAndFollow(p *page) {
	p.click(".site-search input")
	p.press("wrong leaders")
	p.wait(`document.querySelector('.site-results b')?.innerText === 'The wrong leader'`)

	p.click(".site-results a")
	p.wait(`location.hash === '#the-wrong-leader'`)
}

func solvePuzzle(p *page) {
	p.wait(`document.querySelector('#goal')`)
	for _, move := range eval[[]string](p, solutionOfPage) {
		p.click(moveButton(move))
	}
	assert.Contains(p.t, p.text(), "Solved")
}

// healAtPrompt types a command without arguments, to check that the list of suggestions doesn't swallow the Enter key.
func healAtPrompt(p *page) {
	p.wait(`document.querySelector('.node.leader')`)
	p.run("heal")
}
