package browser

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// siteDir is the output directory of "make site".
var siteDir = filepath.Join(inRoot.Dir, ".site")

var makeSite = sync.OnceValue(func() error {
	out, err := toolchain.Command(context.Background(), inRoot.Dir, "make", "site").CombinedOutput()
	if err != nil {
		return fmt.Errorf("make site: %w\n%s", err, out)
	}
	return nil
})

// serveSite serves the site from a subdirectory of a static file server and returns its base URL.
func serveSite(t *testing.T) string {
	t.Helper()
	require.NoError(t, makeSite())

	files := http.StripPrefix("/below/a path", http.FileServer(http.Dir(siteDir)))
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Cache-Control", "max-age=600") // as on GitHub Pages
		files.ServeHTTP(w, q)
	}))
	t.Cleanup(host.Close)
	return host.URL + "/below/a%20path/"
}

// openSite opens a page of the site.
func openSite(t *testing.T, path string) *page {
	t.Helper()
	return open(t, serveSite(t)+path)
}

// readScript reads a file whose path is relative to the workbook's root.
func readScript(t *testing.T, name string) string {
	t.Helper()
	script, err := os.ReadFile(filepath.Join(inRoot.Dir, name))
	require.NoError(t, err, `"make browser" installs what the tests need`)
	return string(script)
}

// load runs a script in the page, bypassing its Content Security Policy.
func (p *page) load(script string) {
	p.t.Helper()
	_, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script+"\n;true"))
	require.NoError(p.t, err)
}

// loadFirst runs a script in every page that the tab loads from now on, before the page's own scripts.
func (p *page) loadFirst(script string) {
	p.t.Helper()
	params := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: script}
	_, err := chromedp.Call(p.ctx, cdppage.AddScriptToEvaluateOnNewDocument, params)
	require.NoError(p.t, err)
}

// siteFiles maps each path on the site to the file's contents.
type siteFiles map[string][]byte

func readSite(t *testing.T) siteFiles {
	t.Helper()
	require.NoError(t, makeSite())

	files, err := stages.ReadTree(siteDir) // without hidden files, which some hosts don't serve
	require.NoError(t, err)
	return files
}

// ending returns the sorted paths of the files with the given extension.
func (s siteFiles) ending(extension string) []string {
	isOther := func(name string) bool { return path.Ext(name) != extension }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), isOther)
}

func (s siteFiles) compressedSize(t *testing.T, name string) int {
	t.Helper()
	require.NotEmpty(t, s[name], name)

	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	w.Write(s[name])
	require.NoError(t, w.Close())
	return compressed.Len()
}

var reference = regexp.MustCompile(` (href|src)="([^"]*)"`)

func TestStatic_SiteHasNoDeadLink(t *testing.T) {
	site := readSite(t)
	for _, name := range site.ending(".html") {
		for _, match := range reference.FindAllStringSubmatch(string(site[name]), -1) {
			link, err := url.Parse(html.UnescapeString(match[2]))
			require.NoError(t, err, name)

			isExternal := link.IsAbs() && match[1] == "href"
			assert.True(t, isExternal || site.has(name, link), "%s has the dead link %s", name, link)
		}
	}
}

// has reports whether a link on the page from is relative and points to an existing file and anchor.
func (s siteFiles) has(from string, link *url.URL) bool {
	if link.Host != "" || path.IsAbs(link.Path) {
		return false
	}

	target := from
	if link.Path != "" {
		target = path.Join(path.Dir(from), link.Path)
	}
	content, exists := s[target]
	if link.Fragment == "" || isProgram(target) { // these pages keep their state in the fragment
		return exists
	}
	return bytes.Contains(content, []byte(` id="`+link.Fragment+`"`))
}

func isProgram(name string) bool {
	return strings.HasPrefix(name, "playground/") || strings.HasPrefix(name, "puzzles/")
}

func TestStatic_WebAssemblyIsSmall(t *testing.T) {
	site := readSite(t)
	programs := site.ending(".gzip")

	require.NotEmpty(t, programs)
	for _, name := range programs {
		limit := 2_500_000
		if strings.HasPrefix(name, "playground/") { // these programs contain a whole stage
			limit = 4_500_000
		}
		assert.LessOrEqual(t, len(site[name]), limit, name)
	}
}

// loaded lists the URLs that a page has requested. Failed or blocked requests are also caught as console errors.
const loaded = `performance.getEntriesByType('resource').map(entry => entry.name)`

// TestSite_EveryPageWorks visits every page, reusing a few tabs because opening a tab is slower than loading a page.
func TestSite_EveryPageWorks(t *testing.T) {
	const tabs = 12 // each tab has its own timeout
	site := readSite(t)
	host := serveSite(t)
	pages := site.ending(".html")
	audited := site.toAudit()
	t.Logf("%d pages, and axe-core on %d", len(pages), len(audited))

	for tab := range tabs {
		t.Run(fmt.Sprint("tab", tab), func(t *testing.T) {
			t.Parallel()
			p := open(t, "about:blank")
			p.do(chromedp.EmulateViewport(phone.width, phone.height))

			for i := tab; i < len(pages); i += tabs {
				p.visit(host, pages[i])
				if slices.Contains(audited, pages[i]) {
					p.audit(pages[i])
				}
			}
		})
	}
}

// visit loads a page and expands its <details>. It checks that the page doesn't scroll sideways, offer its code for
// translation, or load from other hosts.
func (p *page) visit(host, name string) {
	p.t.Helper()
	p.do(chromedp.Navigate(host + name))
	p.wait(`!document.querySelector('[aria-busy=true]')`)

	overflow := eval[int](p, `{
		const overflow = () => document.documentElement.scrollWidth - document.documentElement.clientWidth
		const folded = overflow()
		document.querySelectorAll('details').forEach(details => details.open = true)
		Math.max(folded, overflow())
	}`)
	assert.Zero(p.t, overflow, "%s scrolls sideways", name)

	const translatable = `[...document.querySelectorAll('pre, samp, button.command, .book-entry, .row .entry')]
		.find(e => e.translate)?.outerHTML ?? ''`
	assert.Empty(p.t, eval[string](p, translatable), "%s lets a browser translate code or logs", name)

	for _, address := range eval[[]string](p, loaded) {
		assert.True(p.t, strings.HasPrefix(address, host), "%s loads %s", name, address)
	}
}

// toAudit selects the pages to check with axe-core, which is too slow to run on all of them. It returns the book, the
// playground and the puzzles, plus the first, middle and last of each kind of generated page.
func (s siteFiles) toAudit() []string {
	var chosen []string
	generated := map[string][]string{}
	for _, name := range s.ending(".html") {
		if isProgram(name) || bytes.Contains(s[name], []byte(`<article class="book-text`)) {
			chosen = append(chosen, name)
		} else {
			generated[kindOf(name)] = append(generated[kindOf(name)], name)
		}
	}

	for _, names := range generated {
		chosen = append(chosen, names[0], names[len(names)/2], names[len(names)-1])
	}
	slices.Sort(chosen)
	return slices.Compact(chosen)
}

// kindOf returns the same string for generated pages that look alike.
func kindOf(name string) string {
	if path.Base(name) == "listing.html" {
		return "listing"
	}
	return "source"
}

// seriousFindings is a script that lists serious accessibility problems. The %s stands for extra options to axe.run.
const seriousFindings = `axe.run({ resultTypes: ['violations'], preload: false, ...%s })
	.then(result => result.violations
		.filter(rule => ['serious', 'critical'].includes(rule.impact))
		.map(rule => rule.id + ': ' + rule.nodes[0].html + ' ' + rule.nodes[0].failureSummary))`

const colourRules = `{ runOnly: ['color-contrast', 'link-in-text-block'] }`

// audit runs all accessibility checks in the light theme at phone size, then repeats the color checks in the dark theme
// at laptop size. It waits until the page is at rest, since contrast depends on what is behind the text.
func (p *page) audit(name string) {
	p.t.Helper()
	p.load(readScript(p.t, ".ci/node_modules/axe-core/axe.min.js"))
	p.wait(`!document.querySelector('[aria-busy=true]')`)

	p.resize(phone)
	p.load(`document.documentElement.dataset.theme = 'light'`)
	assert.Empty(p.t, eval[[]string](p, fmt.Sprintf(seriousFindings, `{}`)), "%s, light", name)

	p.resize(laptop)
	p.load(`document.documentElement.dataset.theme = 'dark'`)
	assert.Empty(p.t, eval[[]string](p, fmt.Sprintf(seriousFindings, colourRules)), "%s, dark", name)

	p.resize(phone) // reset the viewport for the next page
}
