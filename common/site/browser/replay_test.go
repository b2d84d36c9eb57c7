package browser

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

var replays = flag.Int("replays", 6, "the number of random runs for TestPlayground_ReloadReplaysSameRun")

// noteReports stores everything that the worker reports. The run so far is in window.reports, and the part of it that
// ends with the latest command is in window.run. It also shortens the playground's wait between two idle steps.
const noteReports = `{
	Object.assign(window, { reports: [], run: [], idleSteps: 0 })

	window.Worker = class extends Worker {
		constructor(address) {
			super(address)
			this.addEventListener('message', ({ data }) => {
				reports.push(JSON.stringify(data))
				if (data.ready && this.isIdle) idleSteps++
				else if (data.ready) run = [...reports]
			})
		}
		postMessage(message) {
			this.isIdle = message === ''
			super.postMessage(message)
		}
	}

	const original = setTimeout
	window.setTimeout = (callback, delay) => original(callback, delay === 250 ? 20 : delay)
}`

// pause lets the playground's cluster run by itself for at least the given number of steps.
func (p *page) pause(steps int) {
	p.t.Helper()
	const end = `document.querySelector('.terminal').dispatchEvent(new KeyboardEvent('keydown', { key: 'End' }))`
	p.wait(fmt.Sprintf("(%s, idleSteps >= %d)", end, eval[int](p, "idleSteps")+steps))
}

// A reload repeats every answer and every event, down to its time, however long the reader paused between commands.
func TestPlayground_ReloadReplaysSameRun(t *testing.T) {
	const commands, longestPause = 10, 12
	lines := []string{
		"put x 1", "put x 2 @n#", "append x 3", "get x", "get x @n#", "status", "kill leader", "kill leader", "kill n#",
		"restart n#", "isolate n#", "heal", "slow n1>n# 100ms", "after 1s restart n#", "run put y 4", "snapshot",
		"add n6", "remove n#", "reset",
	}

	for seed := range *replays {
		stage := 7 - seed%6
		t.Run(fmt.Sprintf("seed%d-stage%d", seed, stage), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			p := open(t, "about:blank")
			p.loadFirst(noteReports)
			p.do(chromedp.Navigate(fmt.Sprintf("%splayground/index.html#stage=%d", serveSite(t), stage)))
			p.waitForTerminal()

			for range commands {
				p.pause(random.IntN(longestPause))
				p.typeLine(strings.ReplaceAll(lines[random.IntN(len(lines))], "#", fmt.Sprint(1+random.IntN(5))))
			}
			first := eval[[]string](p, "run")
			link := eval[string](p, "location.hash")

			p.do(chromedp.Reload())
			p.waitForTerminal()

			second := eval[[]string](p, "run")
			for i := range min(len(first), len(second)) {
				require.Equal(t, first[i], second[i], "report %d of %s", i, link)
			}
			require.Equal(t, len(first), len(second), link)
			require.Equal(t, link, eval[string](p, "location.hash"))
		})
	}
}

func TestPlayground_BackRestoresRunOfEarlierStage(t *testing.T) {
	p := openPlayground(t, "stage=1")
	p.typeLine("put kept 1")

	p.load(`const menu = document.querySelector('.playground select')
		menu.value = 'make run STAGE=0'
		menu.dispatchEvent(new Event('change'))`)
	p.wait(`location.hash === '#stage=0' && document.querySelector('.terminal[aria-busy=false]')`)
	p.load(`history.back()`)

	p.wait(`document.querySelector('.screen').innerText.includes('put kept 1')`)
	require.Equal(t, "1", p.typeLine("get kept"))
}

func TestPage_ReloadShowsPresent(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 3)
	p.run("kill n1")
	p.elect("n2")

	// On this busy machine, a second passes between any two readings of the clock.
	p.loadFirst(`{
		let now = 0
		performance.now = () => (now += 1000)
		window.leaders = new Set()
		const noteLeader = () => {
			const leader = document.querySelector('.node.leader')?.dataset.node ?? 'none'
			if (document.querySelector('.node')) leaders.add(leader)
		}
		new MutationObserver(noteLeader).observe(document, { subtree: true, childList: true, attributes: true })
	}`)
	p.do(chromedp.Reload())

	p.wait(`leaders.has('n2')`)
	require.Equal(t, []string{"n2"}, eval[[]string](p, `[...leaders]`))
}
