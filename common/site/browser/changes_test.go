package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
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

func TestChanges_CornerCaseLeadsToItsTest(t *testing.T) {
	p := openSite(t, "changes/5/index.html")
	const link = `document.querySelector('.corners li a')`
	name := eval[string](p, link+".textContent")

	p.do(chromedp.Navigate(eval[string](p, link+".href")))

	p.wait(`document.querySelector('details[open] :target')`)
	require.Contains(t, p.text(), "func "+name+"(")
}
