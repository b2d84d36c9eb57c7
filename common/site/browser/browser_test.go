package browser

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
	"raftworkbook/common/site/browser/webdriver"
)

// inRoot runs the go command in the workbook's root directory.
var inRoot = toolchain.Go{Dir: "../../.."}

// To keep tests from hanging, timeout limits the lifetime of a tab and waitTimeout limits each wait for a page to
// change.
const (
	timeout     = 3 * time.Minute
	waitTimeout = time.Minute
)

var (
	browser context.Context
	stage5  string // the path of the stage 5 binary
)

func TestMain(m *testing.M) {
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runTests starts the browser and runs the tests. It returns only setup errors, since m records the tests' result.
func runTests(m *testing.M) error {
	// chromedp finds the browser by itself. We disable Chromium's sandbox, which doesn't work as root or in most
	// containers. That's safe because we open only our own pages.
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox)
	// Every test opens a window, and Chromium would spend time rendering the address bar's popups for each one. This
	// flag replaces chromedp's own list of disabled features, so it begins with those two.
	options = append(options,
		chromedp.Flag("disable-features", "Translate,BlinkGenPropertyTrees,WebUIOmniboxPopup,WebUIOmniboxAimPopup"))
	allocator, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	defer cancel()

	browser, cancel = chromedp.NewContext(allocator)
	defer cancel()
	if err := chromedp.Do(browser); err != nil {
		return fmt.Errorf("these tests need a browser; install Chromium or Chrome: %w", err)
	}

	dir, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	stage5 = filepath.Join(dir, "stage5")
	if _, err := inRoot.Output(context.Background(), "build", "-o", stage5, "./stage5-election"); err != nil {
		return err
	}

	m.Run()
	return nil
}

// buildWithBug builds stage 5 with the named bug and returns the binary's path.
func buildWithBug(t *testing.T, name string) (bin string) {
	t.Helper()
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	stage := w.Stages[5]

	bugs, err := catalogue.Load(w)
	require.NoError(t, err)
	bug, err := bugs.Find(name)
	require.NoError(t, err)
	mutant, err := mutate.New(stage, bug.In(stage))
	require.NoError(t, err)

	bin = filepath.Join(t.TempDir(), name)
	_, err = toolchain.Go{Dir: stage.Dir, Overlay: mutant.Files}.Output(t.Context(), "build", "-o", bin, ".")
	require.NoError(t, err)
	return bin
}

// forward listens on a free port and forwards its connections to target, like ssh -L.
func forward(t *testing.T, target string) (port int) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(conn, target)
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func relay(near net.Conn, target string) {
	defer near.Close()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()

	go io.Copy(far, near)
	io.Copy(near, far)
}

// A page is a browser tab under test.
type page struct {
	t   *testing.T
	ctx context.Context
	lab *lab.Lab // nil unless the tab shows a running lab

	// other is set when testing Firefox or WebKit, where tests can only click, press keys and evaluate expressions.
	other *webdriver.Browser
}

// show starts a cluster led by n1 and opens its live view. The election timeout is an hour, so the test controls who
// leads even on a busy machine.
func show(t *testing.T, program string, nodes int) *page {
	t.Helper()
	flags := []string{"-election", "1h"}
	p := showLab(t, lab.Options{Stage: 5, Program: program, Nodes: nodes, Flags: flags, Page: true})

	p.waitForLogs(nodes, "[data-key=ready]") // now any node can win an election
	return p
}

func showLab(t *testing.T, options lab.Options) *page {
	t.Helper()
	l, err := lab.Start(t.Context(), options)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })

	p := open(t, l.URL())
	p.lab = l
	p.wait(fmt.Sprintf(`document.querySelectorAll('.node').length === %d`, options.Nodes))

	_, err = l.Run(t.Context(), "put ready 1")
	require.NoError(t, err)
	p.see(`document.querySelector('[data-key=ready]')`)
	return p
}

// open opens a page in a new tab. An error on the console fails the test.
func open(t *testing.T, address string) *page {
	t.Helper()
	tab, cancel := chromedp.NewContext(browser)
	ctx, stop := context.WithTimeout(tab, timeout)
	require.NoError(t, chromedp.Do(ctx))

	var messages []string
	watched := make(chan struct{})
	watch, unwatch := context.WithCancel(ctx)
	console := chromedp.Console(watch)
	go func() {
		defer close(watched)
		for m, err := range console {
			if err != nil {
				return
			}
			messages = append(messages, m.String())
		}
	}()

	t.Cleanup(func() {
		unwatch()
		<-watched
		stop()
		cancel()
		require.Empty(t, messages)
	})

	p := &page{t: t, ctx: ctx}
	p.do(chromedp.EmulateViewport(laptop.width, laptop.height), chromedp.Navigate(address))
	return p
}

func (p *page) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	require.NoError(p.t, chromedp.Do(p.ctx, actions...))
}

// wait waits until a JavaScript expression is true.
func (p *page) wait(condition string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, waitTimeout)
	defer cancel()

	promise := `new Promise(resolve => {
		const check = () => ` + condition + ` ? resolve(true) : requestAnimationFrame(check)
		check()
	})`
	_, err := evaluate[bool](ctx, p, promise)
	require.NoError(p.t, err, "%s\nThe page: %s", condition, p.text())
}

// see is like wait, but keeps skipping the live view to its latest frame instead of letting it play at reading speed.
func (p *page) see(condition string) {
	p.t.Helper()
	const end = `document.body.dispatchEvent(new KeyboardEvent('keydown', { key: 'End', bubbles: true }))`
	p.wait("(" + end + ", " + condition + ")")
}

// reduceMotion turns off animations, so that a test can press Next without waiting.
func (p *page) reduceMotion() {
	p.t.Helper()
	p.emulateMedia("prefers-reduced-motion", "reduce")
}

// emulateMedia sets one media feature, as the reader's system would, and resets any others.
func (p *page) emulateMedia(name, value string) {
	p.t.Helper()
	features := []*emulation.MediaFeature{{Name: name, Value: value}}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
	require.NoError(p.t, err)
	p.wait(fmt.Sprintf(`matchMedia('(%s: %s)').matches`, name, value))
}

// evaluate runs a script and returns its value, awaiting it if it's a promise.
func evaluate[T any](ctx context.Context, p *page, script string) (value T, err error) {
	if p.other != nil {
		err := p.other.Evaluate(script, &value)
		return value, err
	}
	return chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

func eval[T any](p *page, expression string) T {
	p.t.Helper()
	value, err := evaluate[T](p.ctx, p, expression)
	require.NoError(p.t, err, expression)
	return value
}

func (p *page) text() string {
	text, _ := evaluate[string](p.ctx, p, `document.body.innerText`)
	return text
}

func (p *page) click(selector string) {
	p.t.Helper()
	if p.other != nil {
		p.wait(fmt.Sprintf(`document.querySelector(%q)?.checkVisibility({opacityProperty: true})`, selector))
		require.NoError(p.t, p.other.Click(selector), selector)
		return
	}
	p.do(chromedp.Click(chromedp.CSS(selector)))
}

// press presses a key for each character. "\r" is Enter.
func (p *page) press(keys string) {
	p.t.Helper()
	if p.other != nil {
		require.NoError(p.t, p.other.Type(keys))
		return
	}
	p.do(chromedp.KeyEvent(keys))
}

// run types a command and waits for its output.
func (p *page) run(line string) {
	p.t.Helper()
	answers := eval[int](p, `document.querySelectorAll('.answers .answer').length`)
	eval[bool](p, `document.querySelector('[name=line]').focus(), true`)
	p.press(line + "\r")
	p.wait(fmt.Sprintf(`document.querySelectorAll('.answers .answer').length > %d`, answers))
}

// elect has node start an election and waits until the page shows it as the leader.
func (p *page) elect(node string) {
	p.t.Helper()
	p.run("lead " + node)
	p.see(fmt.Sprintf(`document.querySelector('[data-node=%s].leader')`, node))
}

// waitForLogs waits until the given number of rows contain an element that matches selector, and every running node has
// committed its whole log.
func (p *page) waitForLogs(rows int, selector string) {
	p.t.Helper()
	p.see(fmt.Sprintf(`document.querySelectorAll('.row:has(%s)').length === %d &&
		!document.querySelector('.row:not(.dead) .entry:not(.committed, .erased)')`, selector, rows))
}

// replay opens a recording of the page's cluster in a new tab, with animations turned off.
func (p *page) replay() *page {
	p.t.Helper()
	file := filepath.Join(p.t.TempDir(), "recording.html")
	require.NoError(p.t, p.lab.WriteRecording(file))

	r := open(p.t, "file://"+file)
	r.reduceMotion()
	return r
}

func TestPage_CommitsWriteOnAllNodes(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("put x 1")
	p.wait(`[...document.querySelectorAll('.entry.committed .text')]
		.filter(e => e.textContent === 'x=1').length === 5`)
	p.run(`put <b>k</b> "<img src=x onerror=alert(1)>"`)
	p.run(`put <b> 1`) // short enough to be shown in full in its log cell
	p.see(`[...document.querySelectorAll('.entry.committed .text')].some(e => e.textContent.includes('<b>'))`)
	require.Zero(t, eval[int](p, `document.querySelectorAll('.text *, [data-key] *, .caption p *, img').length`))
}

func TestPage_WorksThroughForwardedPort(t *testing.T) {
	l, err := lab.Start(t.Context(), lab.Options{Stage: 5, Bin: stage5, Page: true})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })

	direct, err := url.Parse(l.URL())
	require.NoError(t, err)
	p := open(t, fmt.Sprintf("http://localhost:%d%s", forward(t, direct.Host), direct.Path))

	p.wait(`document.querySelector('.node.leader')`)
	p.run("put x 1")
	p.wait(`[...document.querySelectorAll('.entry.committed .text')].some(e => e.textContent === 'x=1')`)
}

func TestPage_FollowsNextLab(t *testing.T) {
	first, err := lab.Start(t.Context(), lab.Options{Stage: 5, Bin: stage5, Page: true})
	require.NoError(t, err)
	t.Cleanup(func() { first.Close() })

	// We can't use open here, because the failed connections between the two labs are logged as console errors.
	tab, cancel := chromedp.NewContext(browser)
	defer cancel()
	p := &page{t: t, ctx: tab}
	p.do(chromedp.Navigate(first.URL()))
	p.wait(`document.querySelector('.node.leader')`)

	address, err := url.Parse(first.URL())
	require.NoError(t, err)
	port, err := strconv.Atoi(address.Port())
	require.NoError(t, err)

	require.NoError(t, first.Close())
	next, err := lab.Start(t.Context(), lab.Options{Stage: 5, Bin: stage5, Page: true, Port: port, Label: "the next"})
	require.NoError(t, err)
	t.Cleanup(func() { next.Close() })

	follows := func() bool { return strings.Contains(p.text(), "the next") }
	require.Eventually(t, follows, waitTimeout, 50*time.Millisecond)
}

// setHidden tells the page that its tab was hidden or shown. In these tests, the browser itself shows every tab.
func (p *page) setHidden(hidden bool) {
	p.t.Helper()
	eval[bool](p, fmt.Sprintf(`Object.defineProperty(document, 'hidden', { value: %t, configurable: true })
		.dispatchEvent(new Event('visibilitychange'))`, hidden))
}

func TestPage_HiddenTabsFreeTheirConnectionsAndCatchUp(t *testing.T) {
	t.Parallel()
	const maxConnections = 6 // a browser's limit for one server
	oldest := show(t, stage5, 1)
	oldest.click("[data-node=n1]")

	newest := oldest
	for range maxConnections - 1 {
		newest.setHidden(true)
		newest = open(t, oldest.lab.URL())
		newest.wait(`document.querySelector('.node')`)
	}
	newest.run("put x 1")

	oldest.setHidden(false)
	oldest.see(`document.querySelector('[data-key=x]')`)
	require.Equal(t, 2, eval[int](oldest, `document.querySelectorAll('.answers .answer').length`))
	require.True(t, eval[bool](oldest, `!!document.querySelector('.node[aria-pressed=true]')`), "the page started over")
}

// A failed connection would log a console error, which fails the test.
func TestPage_StaysConnectedDuringReset(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, free.Close())
	_, port, _ := net.SplitHostPort(free.Addr().String())

	program := exec.Command(stage5, "lab", "-port", port)
	lines, err := program.StdinPipe()
	require.NoError(t, err)
	output, printed := io.Pipe()
	program.Stderr = printed
	require.NoError(t, program.Start())
	t.Cleanup(func() {
		lines.Close()
		output.Close()
		program.Wait()
	})

	var address string
	_, err = fmt.Fscanf(output, "Live view: %s\n", &address)
	require.NoError(t, err)
	go io.Copy(io.Discard, output)
	p := open(t, address)
	p.wait(`document.querySelectorAll('.node').length === 5`)

	fmt.Fprintln(lines, "reset 3")
	p.wait(`document.querySelectorAll('.node').length === 3`)

	p.do(chromedp.SendKeys(chromedp.CSS("[name=line]"), "reset 2\r"))
	p.wait(`document.querySelectorAll('.node').length === 2`)
	p.run("put x 1")
	p.waitForLogs(2, "[data-key=x]")
}

func TestPage_KillsLeaderByMouse(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.click(".row [data-line='kill n1']")
	p.wait(`document.querySelector('[data-node=n1].dead')`)
	p.elect("n2")
}

func TestPage_KillsLeaderByKeyboard(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	for tabs := 0; !eval[bool](p, `document.activeElement.dataset.node === 'n1'`); tabs++ {
		require.Less(t, tabs, 50, "Tab doesn't reach n1")
		p.do(chromedp.KeyEvent(kb.Tab))
	}

	p.do(chromedp.KeyEvent(kb.Enter))
	p.wait(`document.activeElement.dataset.line === 'kill n1'`)
	p.do(chromedp.KeyEvent(kb.Enter))
	p.wait(`document.querySelector('[data-node=n1].dead')`)
}

func TestPage_MarksCutDirection(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("cut n1>n2")
	p.wait(`document.querySelectorAll('.link').length === 1`)
	require.Equal(t, "n1>n2", eval[string](p, `document.querySelector('.link').dataset.link`))
	status, err := p.lab.Run(t.Context(), "status")
	require.NoError(t, err)
	require.Contains(t, status, "\nfaults: cut n1>n2")
}

func TestPage_UncommittedEntryDisappears(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("isolate n1")
	p.run("put lost 1 @n1")

	const lost = `[...document.querySelectorAll('.entry:not(.erased) .text')].filter(e => e.textContent === 'lost=1')`
	p.wait(lost + `.length === 1`)
	require.True(t, eval[bool](p, lost+`[0].closest('.entry').matches(':not(.committed)')`))
	require.Equal(t, "n1", eval[string](p, lost+`[0].closest('.row').dataset.log`))

	p.elect("n2")
	p.run("heal")
	p.see(lost + `.length === 0`)
}

func TestPage_SameTimeIsSamePicture(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("put x 1")
	p.waitForLogs(5, "[data-key=x]")
	p.run("kill n1")
	p.wait(`document.querySelector('[data-node=n1].dead')`)

	const picture = `document.querySelector('.caption').innerText + document.querySelector('.rows').innerText`
	p.reduceMotion()
	last := eval[string](p, picture)
	p.click("[data-do=back]")
	before := eval[string](p, picture)
	require.NotEqual(t, last, before)

	p.click("[data-do=back]")
	p.click("[data-do=next]")
	require.Equal(t, before, eval[string](p, picture))

	p.run("restart n1") // running a command jumps back to the present
	p.wait(`document.querySelector('.caption').innerText.includes('n1 restarts')`)
}

func TestPage_RecordingEndsInSamePicture(t *testing.T) {
	t.Parallel()
	p := show(t, stage5, 5)
	p.run("put x 1")
	p.waitForLogs(5, "[data-key=x]")
	p.run("kill n1")
	p.elect("n2")
	p.waitForLogs(4, `.entry[data-term="2"]`)

	const logs = `[...document.querySelectorAll('.entry')].map(e => e.title).join()`
	live := eval[string](p, logs)
	r := p.replay()
	require.NotContains(t, eval[string](r, logs), "put x 1", "it opens at its start")

	r.do(chromedp.KeyEvent(kb.End))
	require.Equal(t, live, eval[string](r, logs))
}

func TestSafety_HoldsDuringRandomClicks(t *testing.T) {
	t.Parallel()
	p := showLab(t, lab.Options{Stage: 5, Program: stage5, Nodes: 5, Page: true})
	random := rand.New(rand.NewPCG(1, 0))
	p.run("timeout 100ms")

	for range 40 {
		p.click(fmt.Sprintf("[data-node=n%d]", 1+random.IntN(5)))
		// Find and click the button in one script, because the buttons change with the node's state. Skip wipe, since
		// losing a disk really can violate safety.
		eval[bool](p, fmt.Sprintf(`{
			const buttons = document.querySelectorAll('.inspector [data-line]:not([data-line^=wipe])')
			buttons[%d %% buttons.length]?.click()
			true
		}`, random.IntN(100)))
	}
	require.Zero(t, eval[int](p, `document.querySelectorAll('[data-violated]').length`), p.text())
}

func TestSafety_NamesViolatedProperty(t *testing.T) {
	t.Parallel()
	p := show(t, buildWithBug(t, "one_vote_is_enough"), 5)
	p.run("partition n1,n2")
	p.elect("n2")
	p.elect("n3")
	p.wait(`document.querySelector('[data-violated]')`)
	require.Contains(t, p.text(), "Election Safety: n")
}
