package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
)

const evening = "common/docs/evening.md"

func readExperiments(t *testing.T, file string) []book.Experiment {
	t.Helper()
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	experiments, err := book.Experiments(w, file)
	require.NoError(t, err)
	return experiments
}

// answers is a script that returns the terminal's output for each command.
const answers = `[...document.querySelectorAll('.exchange')]
	.map(exchange => [...exchange.querySelectorAll('samp')].map(output => output.textContent).join('').trimEnd())`

const (
	next    = ".book-lab [data-do=next]"
	readsOn = `document.querySelector('` + next + `').innerText.startsWith('Read on')`
)

func (p *page) waitForTerminal() {
	p.t.Helper()
	p.wait(`document.querySelector('.terminal[aria-busy=false]')`)
}

// pressRun starts the page's experiment with the given zero-based number and waits for its setup to finish.
func (p *page) pressRun(number int) {
	p.t.Helper()
	button := eval[string](p, fmt.Sprintf(`(block => {
		const fold = block.closest('details')
		const guess = fold?.open ? null : block.closest('.book-guess')
		if (fold && !guess) fold.open = true

		const owner = guess ?? block
		owner.id = 'experiment%d' + (guess ? '-guess' : '')
		return '#' + owner.id + (guess ? ' [data-do=try]' : ' [data-do=run]')
	})(document.querySelectorAll('[data-experiment]')[%[1]d])`, number))

	p.click(button)
	p.waitForTerminal()
}

// pressNextUntil presses Next until condition is true. Like an impatient reader, it doesn't wait for frames to finish.
func (p *page) pressNextUntil(condition string) {
	p.t.Helper()
	for !eval[bool](p, "Boolean("+condition+")") {
		p.click(next)
		p.waitForTerminal()
	}
}

func (p *page) waitForFrame() {
	p.t.Helper()
	p.wait(`document.querySelector('.book-lab .player[aria-busy=false]')`)
}

// runExperiment steps through an experiment and compares its output with the book's.
func (p *page) runExperiment(number int, e book.Experiment) {
	p.t.Helper()
	p.pressRun(number)
	p.pressNextUntil(readsOn)
	p.waitForFrame()

	got := eval[[]string](p, answers)
	require.Len(p.t, got, len(e.Earlier)+len(e.Commands), "line %d\n%s", e.Opening+1, p.screen())
	got = got[len(e.Earlier):]
	for i, c := range e.Commands {
		lines := strings.FieldsFunc(got[i], func(r rune) bool { return r == '\n' })
		assert.True(p.t, c.Allows(lines), "line %d: %s\nprints\n%s", e.Opening+1, c.Typed, got[i])
	}
}

func (p *page) runExperiments(experiments []book.Experiment) {
	p.t.Helper()
	for i, e := range experiments {
		p.runExperiment(i, e)
	}
}

func (p *page) screen() string {
	return eval[string](p, `document.querySelector('.screen').innerText`)
}

// typeLine types a command at the terminal's prompt and returns its output.
func (p *page) typeLine(line string) string {
	p.t.Helper()
	p.click(".terminal input")
	p.press(line + "\r")
	p.waitForTerminal()
	if eval[bool](p, `Boolean(document.querySelector('.book-lab'))`) {
		p.pressNextUntil(readsOn)
		p.waitForFrame()
	}
	return eval[string](p, answers+`.at(-1)`)
}

// Each experiment prints what the book shows, and no frame of its live view contradicts those answers or itself.
func TestExperiments_GiveTheBooksAnswers(t *testing.T) {
	site := readSite(t)
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	files, err := book.Pages(w)
	require.NoError(t, err)

	for _, file := range files {
		experiments := readExperiments(t, file)
		html := string(site[pageOf(file)])
		require.Equal(t, len(experiments), strings.Count(html, " data-experiment="), file)

		if len(experiments) > 0 {
			t.Run(file, func(t *testing.T) {
				p := openSite(t, pageOf(file))
				p.load(collectRecordings)
				p.runExperiments(experiments)
				requireConsistentFrames(t, p.saveRecordings())
			})
		}
	}
}

// collectRecordings is a script that keeps a copy of the events from each cluster that the page starts.
const collectRecordings = `{
	window.recordings = []
	window.Worker = class extends Worker {
		constructor(url) {
			super(url)
			this.addEventListener('message', ({ data }) => {
				for (const event of JSON.parse(data.events ?? '[]')) {
					if (event.cluster) recordings.push([])
					recordings.at(-1).push(event)
				}
			})
		}
	}
}`

// saveRecordings writes the recordings that collectRecordings has kept to files, and returns their paths.
func (p *page) saveRecordings() (files []string) {
	p.t.Helper()
	dir := p.t.TempDir()
	for i, events := range eval[[]string](p, `recordings.map(events => JSON.stringify(events))`) {
		file := filepath.Join(dir, fmt.Sprintf("cluster-%d.json", i+1))
		require.NoError(p.t, os.WriteFile(file, []byte(events), 0o600))
		files = append(files, file)
	}
	return files
}

func TestStatic_OtherCommandsSayThatTheyNeedShell(t *testing.T) {
	site := readSite(t)
	for _, name := range site.ending(".html") {
		for _, block := range strings.Split(string(site[name]), `<div class="book-code"`)[1:] {
			if !strings.Contains(block, `class="book-prompt"`) {
				continue
			}
			runs := strings.HasPrefix(block, " data-experiment=")
			hasShellCommand := shellCommand.MatchString(block)
			needsRecorder := name == pageOf("common/docs/histories.md") // it runs in a second terminal, beside the lab
			assert.NotEqual(t, runs, hasShellCommand || needsRecorder, "%s: %.200s", name, block)
			assert.NotEqual(t, runs, strings.Contains(block, "needs a shell"), "%s: %.200s", name, block)
		}
	}
}

// shellCommand matches a rendered shell command other than "make run" or "make read".
var shellCommand = regexp.MustCompile(`\$ </span><kbd>(make [^r]|[^m]|m[^a])`)

// findExperiment returns the first experiment in the one-page tutorial that contains line, along with its number.
func findExperiment(t *testing.T, line string) (int, book.Experiment) {
	experiments := readExperiments(t, evening)
	i := slices.IndexFunc(experiments, func(e book.Experiment) bool { return slices.Contains(e.Lines, line) })
	require.NotEqual(t, -1, i)
	return i, experiments[i]
}

// continuing returns the tutorial's first experiment that depends on a fault injected by an earlier one.
func continuing(t *testing.T) (int, book.Experiment) {
	i, _ := findExperiment(t, "log")
	return i + 1, readExperiments(t, evening)[i+1]
}

func TestExperiment_AnswerWaitsForThePicture(t *testing.T) {
	p := openSite(t, pageOf(evening))
	number, _ := findExperiment(t, "put x right @n3")
	p.pressRun(number)
	require.Contains(t, p.screen(), "Setup: stage 5")
	require.NotContains(t, p.screen(), "partitioned into", "the set-up is folded")

	const answer = answers + `.at(-1)`
	p.pressNextUntil(`document.querySelector('.exchange[aria-current]')`)
	p.waitForFrame()
	require.Empty(t, eval[string](p, answer), "the leader has only appended it")

	p.press(kb.ArrowRight)
	p.waitForFrame()
	require.Equal(t, "ok", eval[string](p, answer))

	p.click(".terminal input")
	p.press(kb.ArrowLeft)
	require.Empty(t, eval[string](p, answer))
}

func TestExperiment_LinesFollowThePicture(t *testing.T) {
	const current = `document.querySelector('.exchange[aria-current]').innerText`
	p := openSite(t, pageOf(evening))
	p.runExperiment(findExperiment(t, "put x right @n3"))

	p.press(kb.ArrowLeft + kb.ArrowLeft)
	require.Contains(t, eval[string](p, current), "put x right @n3")
	require.Contains(t, eval[string](p, `document.querySelector('.book-lab .headline').innerText`), "so it’s committed")
}

func TestExperiment_DiagramLeadsBackToItsBeginning(t *testing.T) {
	const labels = `[...document.querySelectorAll('.diagram text')].map(e => e.textContent)`
	p := openSite(t, pageOf(evening))
	p.runExperiment(findExperiment(t, "get x @n2"))
	require.NotContains(t, eval[[]string](p, labels), "put x new")
	require.Contains(t, eval[[]string](p, labels), "‹ earlier")

	at := eval[[2]float64](p, "("+middleOf+")('‹ earlier')")
	p.do(chromedp.MouseClickXY(at[0], at[1]))
	require.Contains(t, eval[[]string](p, labels), "put x new")
}

func TestExperiment_DiagramShowsTimeoutOfWriteThatWasHeldBack(t *testing.T) {
	p := runInChapter(t, "stage1-client", "stall client>n1")
	labels := eval[[]string](p, `[...document.querySelectorAll('.book-lab .diagram text')].map(e => e.textContent)`)

	require.Subset(t, labels, []string{"put x 1", "timeout", "heal"})
	require.NotContains(t, labels, "ok")
}

func TestExperiment_PhoneShowsFirstWriteAsSaved(t *testing.T) {
	p := openSite(t, pageOf(evening))
	p.do(chromedp.EmulateViewport(phone.width, phone.height))
	p.pressRun(0)
	p.pressNextUntil(`document.querySelector('.exchange[aria-current]')`)
	p.waitForFrame()

	require.Equal(t, 5, eval[int](p, `[...document.querySelectorAll('.pair.saved')]
		.filter(e => e.offsetWidth <= e.parentElement.offsetWidth).length`))
}

func TestExperiment_TextStaysInPlace(t *testing.T) {
	const column = `(({left, right}) => [left, right])(document.querySelector('.book-text').getBoundingClientRect())`
	p := openSite(t, pageOf(evening))

	for _, s := range []screen{phone, {width: 1100, height: 768}, laptop, {width: 1920, height: 1080}} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		before := eval[[2]float64](p, column)

		p.pressRun(0)
		assert.Equal(t, before, eval[[2]float64](p, column), "after Run on %v", s)

		p.click("[data-do=close]")
		assert.Equal(t, before, eval[[2]float64](p, column), "after Close on %v", s)
	}
}

func TestExperiment_TutorialHasOneOnItsFirstScreen(t *testing.T) {
	p := openSite(t, pageOf(evening))

	for _, s := range []screen{laptop, phone} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		bottom := eval[float64](p, `document.querySelector('[data-do=run]').getBoundingClientRect().bottom`)
		assert.Positive(t, bottom, "the Run button is hidden on %v", s)
		assert.LessOrEqual(t, bottom, float64(s.height), "the Run button is below the first screen on %v", s)
	}
}

func TestExperiment_LeavesRoomForDiagrams(t *testing.T) {
	for _, file := range []string{evening, "stage1-client/README.md", "stage2-naive-replication/README.md"} {
		p := openSite(t, pageOf(file))
		p.pressRun(0)
		assert.Empty(t, eval[[]string](p, `[...document.querySelectorAll('.book-diagram')]
			.filter(e => e.scrollWidth > e.clientWidth).map(e => e.querySelector('img').alt)`), file)
	}
}

func TestExperiment_PictureStaysWithItsText(t *testing.T) {
	const isShown = `document.querySelector('.book-lab .player').checkVisibility({visibilityProperty: true})`
	p := openSite(t, pageOf(evening))
	p.pressRun(0)

	p.load(`document.querySelector('#one-log').scrollIntoView()`)
	p.wait("!" + isShown)

	p.load(`document.querySelectorAll('[data-experiment]')[1].scrollIntoView({block: 'center'})`)
	p.wait(isShown) // the second experiment uses the same cluster
}

// runInChapter opens a chapter on a large laptop, and runs the first experiment that contains line to its end.
func runInChapter(t *testing.T, dir, line string) *page {
	t.Helper()
	experiments := readExperiments(t, dir+"/README.md")
	i := slices.IndexFunc(experiments, func(e book.Experiment) bool { return slices.Contains(e.Lines, line) })
	require.NotEqual(t, -1, i)

	p := openSite(t, dir+"/index.html")
	p.do(chromedp.EmulateViewport(1440, 900))
	p.reduceMotion()
	p.runExperiment(i, experiments[i])
	return p
}

// A removed node never hears how its removal ended, so its own latest configuration is still the joint one.
func TestExperiment_LabelsCurrentConfiguration(t *testing.T) {
	for line, want := range map[string]string{"add n5": "4 voters", "cut n1 n5": "+n4 +n5"} {
		p := runInChapter(t, "stage7-membership", line)
		assert.Contains(t, eval[string](p, `document.querySelector('.book-lab [data-log=n1] .cells').innerText`), want)
	}
}

func TestExperiment_TwoViolationsLeaveRoomForDiagram(t *testing.T) {
	const bottomOf = `document.querySelector('.book-lab %s').getBoundingClientRect().bottom`
	p := runInChapter(t, "stage7-membership", "put x right @n2")
	require.Equal(t, 2, eval[int](p, `document.querySelectorAll('.book-lab [data-violated]').length`))
	require.True(t, eval[bool](p, `document.querySelector('.book-lab .diagram').checkVisibility()`))

	diagram := eval[float64](p, fmt.Sprintf(bottomOf, ".diagram"))
	require.LessOrEqual(t, diagram, eval[float64](p, fmt.Sprintf(bottomOf, ".stage")))
}

func TestExperiment_SafetyLineNamesNodeThatLostWrite(t *testing.T) {
	p := runInChapter(t, "stage6-compaction", "lead n5")
	require.Equal(t, "✗ n5 lost a write", eval[string](p, `document.querySelector('.book-lab .safety summary').innerText`))
}

func TestExperiment_WhyDoesNotDenyRuleInCaption(t *testing.T) {
	p := runInChapter(t, "stage3-log-replication", "put x lost")
	p.click(".book-lab [data-do=why]")
	p.pressUntil("back", `document.querySelector('.book-lab .headline').innerText.includes('so it isn’t committed')`)

	why := eval[string](p, `document.querySelector('.book-lab .why').innerText`)
	require.Equal(t, "There are no further details for this frame.", why)
}

func TestGuess_ChoiceRunsTheCommandOnItsCluster(t *testing.T) {
	const reason = "hasn't heard of term 2"
	p := openSite(t, pageOf(evening))
	p.runExperiment(findExperiment(t, "status"))

	p.click(".book-guess .book-right button")
	p.waitForTerminal()
	p.waitForFrame()
	require.Contains(t, p.screen(), "put x left @n1")
	require.NotContains(t, p.text(), reason)

	p.pressNextUntil(readsOn)
	p.waitForFrame()
	require.Contains(t, p.screen(), "error timeout")
	require.Contains(t, p.text(), reason)
}

func TestExperiment_GetsStateOfEarlierOnes(t *testing.T) {
	p := openSite(t, pageOf(evening))
	number, e := continuing(t)
	p.runExperiment(number, e)

	require.Equal(t, "ok", p.typeLine("put x mine"))
	p.runExperiment(number-1, readExperiments(t, evening)[number-1])
	require.Equal(t, "ok", p.typeLine("put x mine"))
	p.runExperiment(number, e) // must not be affected by the command typed above
}

func TestExperiment_LinkHoldsStageAndLines(t *testing.T) {
	p := openSite(t, pageOf(evening))
	p.runExperiment(continuing(t))
	p.typeLine(`put "a&b" "#1 + 100%"`)

	p.do(chromedp.Navigate(eval[string](p, `document.querySelector('.terminal a').href`)))
	p.waitForTerminal()

	require.Contains(t, p.screen(), "make run STAGE=3")
	require.Equal(t, "new", p.typeLine("get x"))
	require.Equal(t, `"#1 + 100%"`, p.typeLine(`get "a&b"`))
	require.Contains(t, eval[string](p, `location.hash`), "&line=get+x&")
}

func TestExperiment_PhoneShowsTheLesson(t *testing.T) {
	p := openSite(t, pageOf(evening))
	p.do(chromedp.EmulateViewport(phone.width, phone.height))
	p.runExperiment(findExperiment(t, "put x left @n1"))

	for _, part := range []string{"[aria-current] samp", ".headline", "[data-node=n5]", ".slots", "[data-do=next]"} {
		assert.True(t, eval[bool](p, fmt.Sprintf(`(element => {
			const { left, top, bottom } = element.getBoundingClientRect()
			return [top + 2, bottom - 2].every(y => element.contains(document.elementFromPoint(left + 16, y)))
		})(document.querySelector('.book-lab %s'))`, part)), part)
	}
}

func TestExperiment_PictureAndLinesFitTheWindow(t *testing.T) {
	const box = `(({left, top, right, bottom}) => [left, top, right, bottom].map(Math.round))
		(document.querySelector('%s').getBoundingClientRect())`

	for _, s := range []screen{laptop, phone} {
		p := openSite(t, pageOf(evening))
		p.do(chromedp.EmulateViewport(s.width, s.height))
		p.runExperiment(continuing(t))

		lines := eval[[4]int64](p, fmt.Sprintf(box, ".screen"))
		picture := eval[[4]int64](p, fmt.Sprintf(box, ".book-lab .player-box"))
		for _, edges := range [][4]int64{lines, picture} {
			assert.True(t, edges[0] >= 0 && edges[1] >= 0 && edges[2] <= s.width && edges[3] <= s.height, "%v", edges)
		}
		if s == phone {
			assert.LessOrEqual(t, lines[3], picture[1], "the live view is below the commands")
		} else {
			assert.LessOrEqual(t, lines[2], picture[0], "the live view is beside the commands")
			p.audit("a running experiment")
		}

		p.click("[data-do=close]")
		assert.Equal(t, "▶ Run", eval[string](p, `document.activeElement.innerText`))
	}
}
