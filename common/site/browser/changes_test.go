package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// sideBySide is true if the first removed line that has a successor is in one row with it.
const sideBySide = `{
	const block = document.querySelector('.code > .block:has(del mark, ins mark):has(del)')
	const top = line => block.querySelector(line).getBoundingClientRect().top
	top('del') === top('ins')
}`

func TestChanges_ViewIsRemembered(t *testing.T) {
	site := serveSite(t)
	p := open(t, site+"changes/5/1.html")
	require.True(t, eval[bool](p, sideBySide))

	p.do(chromedp.EmulateViewport(phone.width, phone.height))
	require.False(t, eval[bool](p, sideBySide))
	p.do(chromedp.EmulateViewport(laptop.width, laptop.height))

	p.click("[value=unified]")
	require.False(t, eval[bool](p, sideBySide))
	p.do(chromedp.Navigate(site + "changes/5/3.html"))
	require.False(t, eval[bool](p, sideBySide))
}

func TestChanges_ContextUnfolds(t *testing.T) {
	p := openSite(t, "changes/5/2.html")
	const signature = "func (r *Raft) becomeLeader()"
	require.NotContains(t, p.text(), signature)

	p.click(".file:last-of-type .piece:last-child summary")
	require.Contains(t, p.text(), signature)
}

const visibleVerdicts = `[...document.querySelectorAll('.verdict')]
	.filter(e => e.checkVisibility()).map(e => e.textContent)`

func TestChanges_StepsThroughVersions(t *testing.T) {
	p := openSite(t, "changes/functions/raft/Raft.handleAppendEntries.html#stage4")
	shows := func(hash, verdict string) {
		t.Helper()
		p.wait(`document.querySelector('.stepper [aria-current]').hash === '` + hash + `'`)
		require.Equal(t, hash, eval[string](p, `location.hash`))
		require.Equal(t, []string{verdict}, eval[[]string](p, visibleVerdicts))
		require.Zero(t, eval[int](p, `scrollY`))
	}
	shows("#stage4", "changed in stage 4.")

	p.do(chromedp.KeyEvent(kb.ArrowLeft), chromedp.KeyEvent(kb.ArrowLeft))
	shows("#stage3", "new in stage 3.")

	p.click("[href='#stage6']")
	shows("#stage6", "unchanged in stage 6.")

	p.click("[data-by='1']")
	shows("#stage7", "changed in stage 7.")

	const changeIsInSight = `document.querySelector('#stage7 ins').getBoundingClientRect().bottom < innerHeight`
	require.False(t, eval[bool](p, changeIsInSight))
	p.click("#stage7 button")
	p.wait(changeIsInSight)
}
