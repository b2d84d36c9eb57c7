package browser

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/png"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
)

// A still is an image of the live view during one of a page's experiments. It names its frame by what the rows
// contain, so rewording a caption or a chapter doesn't affect it.
type still struct {
	name    string // the image's file name in book.StillDir
	dir     string // the directory whose README.md shows the image
	command string // selects the nearest experiment above the image that has this command
	shows   string // a CSS selector; the still is the command's first frame in which it matches
}

var stills = []still{
	{"divergence.png", "stage2-naive-replication", "append word c", ".wrong"},
	{"lost-write.png", "stage3-log-replication", "lead n5", "[data-log=n4] .erased"},
	{"retry.png", "stage4-smart-client", "retry", `[title^="append word x (index 4"] ~ .retry[data-index="7"]`},
	{"refused-vote.png", "stage5-election", "lead n5", ".entry.compared"},
	{"snapshot.png", "stage6-compaction", "restart n5", "[data-log=n5] .snapshot"},
}

// stillStyle makes the live view as wide as a phone, and leaves out the parts that no still needs.
const stillStyle = `
	& { inset: 0; width: 390px; border: 0 }
	.caption { min-height: 0; padding-block: 10px }
	.legend, .timer, .poll { display: none }`

// retouches holds more CSS for some of the stills. The live view's own caption says what has just happened, so we
// replace it where the chapter is making a different point.
var retouches = map[string]string{
	"divergence.png": caption(
		"n5 missed “b” but applied “c”, so its store has diverged from the others.",
		"It still confirms the write, and nobody notices."),

	"refused-vote.png": `.poll { display: flex }`,

	// The log needs a wider view to label entry 4, so the arcs and the terms go, and each store moves below its log.
	"retry.png": caption(
		"Entries 4 and 7 are two copies of one write.",
		"Every node skips the second copy, so the word is still axy.") + `
		.stage { overflow: visible }
		.cluster { width: 504px; margin-left: -42px }
		.middle { margin-left: -18px }
		.arcs, .term, .words, .row.client, .head .store { display: none }
		.head .name { visibility: hidden }
		.row > .store { position: absolute; top: 36px; left: 44px; width: auto }
		[data-log=n1] {
			[data-index="4"] { anchor-name: --first; outline: 2px solid }
			[data-index="7"] { anchor-name: --retry; outline: 2px solid }
			.cells::after {
				content: "the same write"; position: absolute; top: 100%;
				left: anchor(--first center); right: anchor(--retry center);
				border: 2px solid; border-top: 0; border-radius: 0 0 8px 8px; font-weight: 700; text-align: center;
			}
		}`,
}

// caption returns CSS that replaces the live view's caption. Unlike a change to the text, it survives a redraw.
func caption(headline, detail string) string {
	return fmt.Sprintf(`
		.caption :is(.headline, .detail) { font-size: 0 }
		.headline::before { content: %q; font-size: var(--headline) }
		.detail::before { content: %q; font-size: var(--detail) }`, headline, detail)
}

// demo is the front page's animation, which is filmed from the ring of five nodes at the top of the site.
var demo = still{name: "demo.gif", dir: ".", command: "kill leader"}

// scale is the number of pixels in an image for each pixel on the page. An image that is as wide as a phone then fills
// most of a forge's column of text on a laptop.
const scale = 1.5

// Each still's experiment reaches the frame that it shows. We don't compare pixels, which depend on the fonts.
func TestStills_ComeFromExperiments(t *testing.T) {
	for _, s := range stills {
		t.Run(s.name, func(t *testing.T) {
			p, _ := s.start(t)
			p.addStyle(".book-lab .player-box", stillStyle+retouches[s.name])
			isThere := fmt.Sprintf(`document.querySelector('.book-lab .counter kbd')?.textContent === %q &&
				document.querySelector(%q) !== null`, s.command, ".book-lab .rows "+s.shows)
			p.pressNextUntil(isThere + " || " + readsOn)
			require.True(t, eval[bool](p, isThere), "no frame of %q shows %s", s.command, s.shows)

			if *update {
				p.waitForFrame()
				picture := p.photograph(".book-lab :is(.caption, .row, .words, .store, .poll)")

				var file bytes.Buffer
				require.NoError(t, png.Encode(&file, withPalette(picture, 256)))
				s.save(t, file.Bytes())
			}
			s.requireSmallerThan(t, 60_000)
		})
	}
}

// The animation tells the same story as the transcript above it, down to the winner of the election, and so does the
// transcript's Run button.
func TestStills_DemoMatchesItsTranscript(t *testing.T) {
	lab, experiment := demo.start(t)
	lab.pressNextUntil(readsOn)
	got := eval[[]string](lab, answers)
	for i, c := range experiment.Commands {
		require.Equal(t, strings.Join(c.Output, "\n"), got[i], "README.md must show this answer to %q", c.Typed)
	}

	const (
		leader = `document.querySelector('.front-node[data-role=leader] b')?.textContent ?? ''`
		pause  = 3 * time.Second // to read the first caption, and the last one
	)
	p := openFront(t)
	p.addStyle(".front-film", demoStyle)
	p.load(`window.setTimeout = f => f()`) // draws a frame at every step of virtualTime
	ring := film{page: p}

	ring.record(pause)
	killed := eval[string](p, leader)
	p.load(`document.querySelector('.front-node[data-role=leader]').click()`)
	for eval[string](p, leader) == "" {
		ring.record(frameTime)
	}
	winner := eval[string](p, leader)
	ring.record(pause)

	const advice = "the animation must agree with README.md; see common/site/front/crashes.scene"
	require.Contains(t, got, "killed "+killed, advice)
	require.Contains(t, got, "ok ("+winner+" is the leader now)", advice)

	if *update {
		var file bytes.Buffer
		require.NoError(t, gif.EncodeAll(&file, &ring.GIF))
		demo.save(t, file.Bytes())
	}
	demo.requireSmallerThan(t, 500_000)
}

// demoStyle makes the ring as wide as a phone, puts its caption on top, and hides the invitations to click.
const demoStyle = `
	position: fixed; z-index: 9; inset: 0 auto auto 0; width: 390px; padding: 12px 12px 4px;
	grid-template-rows: 56px 310px; gap: 8px; background: var(--card); outline: 8px solid var(--card);
	figcaption { order: -1; padding: 0; border: 0; text-align: center }
	figcaption b { display: block; font-size: 20px }
	.button, .front-hint { display: none }`

// frameTime is how long each frame of the animation is shown, which is one step of virtualTime.
const frameTime = 100 * time.Millisecond

// A film collects the frames of the front page's ring.
type film struct {
	gif.GIF
	page *page
	last image.Image
}

// record lets the ring play for a while. It takes pictures only with -update.
func (f *film) record(length time.Duration) {
	for range length / frameTime {
		if *update {
			picture := f.page.photograph(".front-film")
			f.Image = append(f.Image, withPalette(changes(f.last, picture), 64))
			f.Delay = append(f.Delay, int(frameTime.Milliseconds()/10))
			f.last = picture
		}
		eval[bool](f.page, fmt.Sprintf(`pass(%d)`, frameTime.Milliseconds()))
	}
}

// changes returns a picture that is transparent wherever nothing has changed, which makes a GIF much smaller.
func changes(before, after image.Image) image.Image {
	if before == nil {
		return after
	}

	bounds := after.Bounds()
	changed := image.NewRGBA(bounds)
	for y := range bounds.Dy() {
		for x := range bounds.Dx() {
			if c := after.At(x, y); c != before.At(x, y) {
				changed.Set(x, y, c)
			}
		}
	}
	return changed
}

func (s still) file() string { return path.Join(book.StillDir, s.name) }

// start opens the still's page and sets up its experiment.
func (s still) start(t *testing.T) (*page, book.Experiment) {
	t.Helper()
	readme := path.Join(s.dir, "README.md")
	number, experiment := s.findExperiment(t, readme)

	p := openSite(t, pageOf(readme))
	p.reduceMotion()
	p.pressRun(number)
	return p, experiment
}

func (s still) findExperiment(t *testing.T, readme string) (int, book.Experiment) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(inRoot.Dir, readme))
	require.NoError(t, err)
	above, _, found := strings.Cut(string(text), s.file())
	require.True(t, found, "%s doesn't show %s", readme, s.file())

	for i, e := range slices.Backward(readExperiments(t, readme)) {
		if e.Opening < strings.Count(above, "\n") && slices.Contains(e.Lines, s.command) {
			return i, e
		}
	}
	t.Fatalf("%s has no experiment with %q above %s", readme, s.command, s.name)
	return 0, book.Experiment{}
}

func (s still) save(t *testing.T, content []byte) {
	t.Helper()
	require.NoError(t, stages.WriteTree(inRoot.Dir, map[string][]byte{s.file(): content}))
}

func (s still) requireSmallerThan(t *testing.T, limit int64) {
	t.Helper()
	info, err := os.Stat(filepath.Join(inRoot.Dir, s.file()))
	require.NoError(t, err, `run "make browser UPDATE=1"`)
	require.Less(t, info.Size(), limit, "the size of %s in bytes", s.name)
}

// addStyle switches to the light theme, and applies CSS to the elements that match selector and to their contents.
func (p *page) addStyle(selector, css string) {
	p.t.Helper()
	rule := ":root:not(#none) " + selector + " {" + css + "}" // the ID makes it override the site's own rules
	p.load(fmt.Sprintf(`document.documentElement.dataset.theme = 'light'
		document.adoptedStyleSheets = [new CSSStyleSheet()]
		document.adoptedStyleSheets[0].replaceSync(%q)`, rule))
}

// photograph returns a strip at the window's left edge, as wide as a phone and just tall enough for the visible
// elements that match selector.
func (p *page) photograph(selector string) image.Image {
	p.t.Helper()
	clip := eval[cdppage.Viewport](p, fmt.Sprintf(`{
		const boxes = [...document.querySelectorAll(%q)].flatMap(element => [...element.getClientRects()])
		const top = Math.min(...boxes.map(box => box.top))
		const bottom = Math.max(...boxes.map(box => box.bottom))
		;({ x: 0, y: scrollY + top, width: %d, height: bottom - top + 8, scale: %g })
	}`, selector, phone.width, scale))

	shot, err := chromedp.Call(p.ctx, cdppage.CaptureScreenshot, cdppage.CaptureScreenshotParams{Clip: &clip})
	require.NoError(p.t, err)
	picture, err := png.Decode(bytes.NewReader(shot.Data))
	require.NoError(p.t, err)
	return picture
}

// withPalette reduces a picture to its most common colors, which GIF requires and which makes a PNG much smaller.
func withPalette(picture image.Image, colors int) *image.Paletted {
	bounds := picture.Bounds()
	counts := map[color.Color]int{}
	var palette color.Palette
	for y := range bounds.Dy() {
		for x := range bounds.Dx() {
			c := picture.At(x, y)
			if counts[c] == 0 {
				palette = append(palette, c)
			}
			counts[c]++
		}
	}
	slices.SortStableFunc(palette, func(a, b color.Color) int { return cmp.Compare(counts[b], counts[a]) })

	reduced := image.NewPaletted(bounds, palette[:min(len(palette), colors)])
	draw.Draw(reduced, bounds, picture, image.Point{}, draw.Src)
	return reduced
}
