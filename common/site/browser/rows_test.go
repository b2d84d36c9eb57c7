package browser

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

func TestRows_CutLinkByHand(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)

	p.click("[data-node=n1]")
	p.click(".inspector [data-link='n1>n2']")
	p.click(".inspector [data-line='cut n2>n1']")

	p.see(`document.querySelector('.arcs [data-link="n2>n1"] .head')`)
	require.Contains(t, eval[string](p, `document.querySelector('[data-log=n1]').innerText`), "n2 → n1 cut")
}

func TestRows_ButtonRestartsDeadNode(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)
	p.click(".row [data-line='kill n3']")
	p.see(`document.querySelector('[data-node=n3].dead')`)

	p.click(".row [data-line='restart n3']")
	p.see(`document.querySelector('[data-node=n3].follower')`)
}

// The recording includes a partition, the client's row, two tallies and an erased entry.
func TestRows_KeepTheirHeightInAllFrames(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("partition n1,n2")
	p.run("put x left @n1")
	p.elect("n3")
	p.run("heal")
	p.waitForLogs(5, `.entry[data-term="2"]`)

	const heights = `{
		const found = new Set()
		const next = document.querySelector('[data-do=next]')
		while (next.ariaDisabled !== 'true') {
			next.click()
			found.add(['.rows', '[data-log]'].map(part => document.querySelector(part).offsetHeight).join())
		}
		[...found]
	}`
	r := p.replay()
	for _, s := range []screen{laptop, phone} {
		r.resize(s)
		r.do(chromedp.KeyEvent(kb.Home))
		require.Len(t, eval[[]string](r, heights), 1, "%v", s)
	}
}

// doubleClick clicks twice at the same place, waiting in between until the first click has had its effect.
func (p *page) doubleClick(selector, effect string) {
	p.t.Helper()
	at := eval[[2]float64](p, fmt.Sprintf(`{
		const { x, y, width, height } = document.querySelector(%q).getBoundingClientRect();
		[x + width / 2, y + height / 2]
	}`, selector))

	p.do(chromedp.MouseClickXY(at[0], at[1]))
	p.wait(effect)
	p.do(chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(2)))
}

func TestRows_DoubleClickOnlyKills(t *testing.T) {
	p := openPlayground(t, "stage=5")
	p.wait(`document.querySelector(".row [data-line='kill n3']")`)

	p.doubleClick(".row [data-line='kill n3']", `document.querySelector('[data-node=n3].dead')`)

	p.waitForTerminal()
	require.NotContains(t, p.screen(), "restart n3")
}

// marks is a script that lists the marked keys that the reader can see, each with its node's name.
const marks = `[...document.querySelectorAll('.pair:is(.wrong, .differs)')]
	.filter(pair => pair.getBoundingClientRect().right <= pair.parentElement.getBoundingClientRect().right + 1)
	.map(pair => pair.parentElement.dataset.store + ' ' + pair.textContent)`

func TestRows_MarkEveryNodeThatDiffers(t *testing.T) {
	var manyKeys []string
	for key := 'a'; key <= 'm'; key++ {
		manyKeys = append(manyKeys, fmt.Sprintf("put %c 1", key))
	}
	missesWrite := []string{"put x 1", "isolate n3", "put x 2"}

	for name, test := range map[string]struct {
		lines []string
		want  string
	}{
		"key beyond the first twelve": {append(manyKeys, "isolate n3", "put x 2", "get a"), "n3 ✗ no x"},
		"another link is slow":        {append(missesWrite, "slow n2>n3 100ms", "status"), "n3 ✗ x = 1"},
		"its link has become slow":    {append(missesWrite, "heal", "slow n1>n3 100ms"), "n3 ✗ x = 1"},
		"it has been paused since":    {append(missesWrite, "pause n3"), "n3 ✗ x = 1"},
		"the write is held up":        {[]string{"put x 1", "stall n1>n3", "put x 2"}, "n3 ≠ x = 1"},
		"the write waits for it":      {[]string{"put x 1", "pause n3", "put x 2"}, "n3 ≠ x = 1"},
	} {
		t.Run(name, func(t *testing.T) {
			p := openPlayground(t, "stage=2&"+url.Values{"line": test.lines}.Encode())
			p.click(".terminal input")
			p.press(kb.End)

			for _, s := range []screen{laptop, phone} {
				p.resize(s)
				require.Equal(t, []string{test.want}, eval[[]string](p, marks), "%v", s)
			}
		})
	}
}

func TestRows_MarkValueThatIsCut(t *testing.T) {
	p := openPlayground(t, "stage=0")
	p.typeLine(`put x "The quick brown fox jumps over the lazy dog"`)
	p.typeLine("get x")
	p.press(kb.End)

	require.Regexp(t, `✓ "The quick .*(\.\.\.|…)`, eval[string](p, `document.querySelector('.call b').textContent`))
}

func TestRows_RemovedNodeIsNoMember(t *testing.T) {
	p := openPlayground(t, "stage=7&line=add+n6&line=isolate+n2&line=remove+n2")
	p.click(".terminal input")
	p.press(kb.End)
	p.click("[data-node=n2]")

	require.Contains(t, eval[string](p, `document.querySelector('[data-log=n2]').innerText`), "removed")
	offers := eval[[]string](p, `[...document.querySelectorAll('.inspector [data-line]')].map(e => e.dataset.line)`)
	require.Contains(t, offers, "kill n2")
	require.NotContains(t, offers, "remove n2")
	require.NotContains(t, offers, "transfer n2")
}
