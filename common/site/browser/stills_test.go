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
	{"retry.png", "stage4-smart-client", "retry", ".entry.retry"},
	{"refused-vote.png", "stage5-election", "lead n5", ".entry.compared"},
	{"snapshot.png", "stage6-compaction", "restart n5", "[data-log=n5] .snapshot"},
}

// demo is the front page's animation, which goes through every frame of its experiment.
var demo = still{name: "demo.gif", dir: ".", command: "kill leader"}

// Each still's experiment reaches the frame that it shows. We don't compare pixels, which depend on the fonts.
func TestStills_ComeFromExperiments(t *testing.T) {
	for _, s := range stills {
		t.Run(s.name, func(t *testing.T) {
			p, _ := s.start(t)
			isThere := fmt.Sprintf(`document.querySelector('.book-lab .counter kbd')?.textContent === %q &&
				document.querySelector(%q) !== null`, s.command, ".book-lab .rows "+s.shows)
			p.pressNextUntil(isThere + " || " + readsOn)
			require.True(t, eval[bool](p, isThere), "no frame of %q shows %s", s.command, s.shows)

			if *update {
				var file bytes.Buffer
				require.NoError(t, png.Encode(&file, p.photograph(".caption")))
				s.save(t, file.Bytes())
			}
			s.requireSmallerThan(t, 60_000)
		})
	}
}

// The animation tells the same story as the transcript above it, down to the winner of the election.
func TestStills_DemoMatchesItsTranscript(t *testing.T) {
	const delay = 300 // for each frame, in hundredths of a second
	p, experiment := demo.start(t)

	var animation gif.GIF
	for {
		if *update {
			animation.Image = append(animation.Image, p.photograph("header"))
			animation.Delay = append(animation.Delay, delay)
		}
		if eval[bool](p, readsOn) {
			break
		}
		p.click(next)
		p.waitForTerminal()
	}

	got := eval[[]string](p, answers)
	for i, c := range experiment.Commands {
		require.Equal(t, strings.Join(c.Output, "\n"), got[i], "README.md must show this answer to %q", c.Typed)
	}

	if *update {
		var file bytes.Buffer
		require.NoError(t, gif.EncodeAll(&file, &animation))
		demo.save(t, file.Bytes())
	}
	demo.requireSmallerThan(t, 500_000)
}

func (s still) file() string { return path.Join(book.StillDir, s.name) }

// start opens the still's page and sets up its experiment, with a live view about as wide as a forge's text.
func (s still) start(t *testing.T) (*page, book.Experiment) {
	t.Helper()
	readme := path.Join(s.dir, "README.md")
	number, experiment := s.findExperiment(t, readme)

	p := openSite(t, pageOf(readme))
	p.reduceMotion()
	p.pressRun(number)
	p.load(`document.documentElement.dataset.theme = 'light'
		document.querySelector('.book-lab .player-box').style = 'inset: 0; width: 860px; border: 0'
		document.styleSheets[0].insertRule('.row [data-line] { visibility: hidden }')`)
	p.load(`document.querySelector('.book-lab .player').click()`) // redraws it at the new width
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

// photograph returns the live view from the top of one of its elements down to the end of the rows.
func (p *page) photograph(from string) *image.Paletted {
	p.t.Helper()
	p.waitForFrame()
	clip := eval[cdppage.Viewport](p, fmt.Sprintf(`{
		const box = selector => document.querySelector('.book-lab ' + selector).getBoundingClientRect()
		const top = Math.max(0, box(%q).top - 8)
		const height = box('.rows').bottom - top
		;({ x: 0, y: scrollY + top, width: box('.player').width, height, scale: 1.25 })
	}`, from))

	shot, err := chromedp.Call(p.ctx, cdppage.CaptureScreenshot, cdppage.CaptureScreenshotParams{Clip: &clip})
	require.NoError(p.t, err)
	picture, err := png.Decode(bytes.NewReader(shot.Data))
	require.NoError(p.t, err)
	return withPalette(picture)
}

// withPalette reduces a picture to its 256 most common colors, which GIF requires and which makes a PNG much smaller.
func withPalette(picture image.Image) *image.Paletted {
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

	reduced := image.NewPaletted(bounds, palette[:min(len(palette), 256)])
	draw.Draw(reduced, bounds, picture, image.Point{}, draw.Src)
	return reduced
}
