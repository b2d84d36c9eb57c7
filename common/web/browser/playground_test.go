package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlayground_ChangedPastHasNewFuture(t *testing.T) {
	p := openSite(t, "playground/index.html")
	p.wait(`document.querySelectorAll('.node').length === 5`)
	p.wait(`document.querySelector('.node.leader')`)
	p.run("put x 1")
	p.wait(`[...document.querySelectorAll('.entry.committed .text')]
		.filter(e => e.textContent === 'put x 1').length === 5`)
	require.False(t, eval[bool](p, `document.querySelector('.answers').innerText
		.includes(document.querySelector('.caption').innerText)`))

	old := p.leader()
	term := p.term()
	p.click("[data-node=" + old + "]")
	p.click(fmt.Sprintf("[data-line='kill %s']", old))
	p.waitForLeader(old, term)
	next := p.leader()

	p.click("[data-do=play]")
	for !eval[bool](p, fmt.Sprintf(`document.querySelector('[data-node=%s]').matches('.leader')`, old)) {
		p.click("[data-do=back]")
	}
	p.run("kill " + next)
	p.wait(fmt.Sprintf(`document.querySelector('[data-node=%s]').matches('.dead') &&
		document.querySelector('[data-node=%s]').matches('.leader')`, next, old))
	require.Equal(t, term, p.term(), "the first leader isn't dead any more")
}
