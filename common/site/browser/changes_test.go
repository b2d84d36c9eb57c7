package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

const changes5 = "stage5-election/CHANGES.html"

func TestChanges_OptionalPartUnfolds(t *testing.T) {
	p := openSite(t, changes5)
	const isShown = `document.querySelector('.book-text details .diff-added').checkVisibility()`
	require.False(t, eval[bool](p, isShown))

	p.click(".book-text > details:first-of-type > summary")
	require.True(t, eval[bool](p, isShown))
}

func TestChanges_CornerCaseLeadsToItsTest(t *testing.T) {
	p := openSite(t, changes5)
	const link = `document.querySelector('.book-text li sub a')`
	name := eval[string](p, link+".textContent")

	p.do(chromedp.Navigate(eval[string](p, link+".href")))

	p.wait(`document.querySelector(':target')`)
	require.Contains(t, p.text(), "func "+name+"(")
}

// misfits unfolds a tour, and lists the listings that scroll sideways, have text under 12px, or lack the room for a
// line of 120 columns and a diff's marker. Checking the room catches a listing that fits only because its lines wrap.
const misfits = `{
	document.querySelectorAll('.book-text details').forEach(details => details.open = true)
	const ruler = document.createElement('canvas').getContext('2d')

	Array.from(document.querySelectorAll('.book-code pre')).filter(pre => {
		const { fontSize, fontFamily, paddingLeft } = getComputedStyle(pre)
		ruler.font = fontSize + ' ' + fontFamily
		const isNarrow = pre.clientWidth - 2 * parseFloat(paddingLeft) < ruler.measureText('0'.repeat(121)).width
		return isNarrow || pre.scrollWidth > pre.clientWidth || parseFloat(fontSize) < 12
	}).map(pre => pre.textContent.split('\n')[0])
}`

func TestChanges_ListingsFitSmallLaptop(t *testing.T) {
	const scrollbar = 17 // the test browser hides its scrollbars, so we subtract the width of a classic one
	host := serveSite(t)
	p := open(t, "about:blank")
	p.do(chromedp.EmulateViewport(1280-scrollbar, 720))

	for _, stage := range workbook(t).Stages[1:] {
		p.do(chromedp.Navigate(host + stage.Name + "/CHANGES.html"))
		require.Empty(t, eval[[]string](p, misfits), stage.Name)
		require.LessOrEqual(t, eval[int](p, `document.querySelector('.book-text > p').offsetWidth`), 720, stage.Name)
	}
}
