package inmem

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/lab/machine"
	"raftworkbook/common/node/host"
)

// minLag is the least time that a process takes to start, or to receive something. It takes up to twice this.
const minLag = 100 * time.Microsecond

// A process is one run of the program. Goroutines can't be stopped from outside. So a pause holds back all that would
// make the program act, and a kill takes away all by which it could, before it's asked to return.
type process struct {
	machine *Machine
	command machine.Command

	// lag differs between processes, so that two hardly ever act at the same moment. Their order would be chance.
	lag time.Duration

	life context.Context // ends with the process
	end  context.CancelFunc

	writing sync.Mutex // held while output is written

	mu      sync.Mutex
	resumed chan struct{} // nil unless it's paused
	exit    machine.Exit
	open    map[io.Closer]bool // what the end of the process closes
	tickers map[*time.Ticker]time.Duration
	randoms map[int]*rand.Rand
}

func newProcess(m *Machine, c machine.Command) *process {
	p := &process{
		machine: m,
		command: c,
		open:    map[io.Closer]bool{},
		tickers: map[*time.Ticker]time.Duration{},
		randoms: map[int]*rand.Rand{},
	}
	p.life, p.end = context.WithCancel(context.Background())
	p.lag = minLag + time.Duration(p.random(int(minLag)))
	return p
}

func (p *process) run() {
	time.Sleep(p.lag)
	code := p.machine.program(p.host(), p.command.Args)
	p.finish(machine.Exit{Code: code, Text: fmt.Sprint("exit status ", code)})
}

func (p *process) host() *host.Host {
	stderr := output{process: p, to: p.command.Stderr}
	return &host.Host{
		Listen: p.listen,
		Dial:   p.dial,
		Files:  disk{p},
		Getenv: p.getenv,

		Random:      p.random,
		Tick:        p.tick,
		UntilSignal: func() (context.Context, context.CancelFunc) { return context.WithCancel(p.life) },

		Stdin:  input{p},
		Stdout: output{process: p, to: p.command.Stdout},
		Stderr: stderr,
		Log:    func() host.Log { return stderr },
	}
}

func (p *process) getenv(name string) string {
	for _, pair := range p.command.Env {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// random has a sequence for each name and each n. So a node's election timeouts don't depend on which other numbers its
// goroutines have drawn before.
func (p *process) random(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.randoms[n] == nil {
		key := fnv.New64a()
		fmt.Fprintln(key, p.command.Name, n)
		p.randoms[n] = rand.New(rand.NewPCG(p.machine.seed, key.Sum64()))
	}
	return p.randoms[n].IntN(n)
}

func (p *process) tick(interval time.Duration) <-chan time.Time {
	p.awaitResume()
	p.mu.Lock()
	defer p.mu.Unlock()

	ticker := time.NewTicker(interval)
	p.tickers[ticker] = interval
	return ticker.C
}

func (p *process) Pause() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed != nil {
		return nil
	}

	p.resumed = make(chan struct{})
	for ticker := range p.tickers {
		ticker.Stop()
	}
	return nil
}

func (p *process) Resume() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed == nil {
		return nil
	}

	close(p.resumed)
	p.resumed = nil
	for ticker, interval := range p.tickers {
		ticker.Reset(interval)
	}
	return nil
}

// awaitResume waits while the process is paused and alive.
func (p *process) awaitResume() {
	p.mu.Lock()
	resumed := p.resumed
	p.mu.Unlock()

	if resumed != nil {
		select {
		case <-resumed:
		case <-p.life.Done():
		}
	}
}

func (p *process) Kill() { p.finish(machine.Exit{Code: -1, Text: "signal: killed"}) }

// finish ends the process, unless it has ended.
func (p *process) finish(exit machine.Exit) {
	p.writing.Lock()
	defer p.writing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isDead() {
		return
	}

	for c := range p.open {
		c.Close()
	}
	p.exit = exit
	p.end()
}

func (p *process) isDead() bool { return p.life.Err() != nil }

func (p *process) Wait() machine.Exit {
	<-p.life.Done()
	return p.exit
}

func (p *process) PID() int { return 0 }

// An input is standard input, which has no data.
type input struct{ *process }

func (in input) Read([]byte) (int, error) {
	if in.command.HoldStdin {
		<-in.life.Done()
	}
	return 0, io.EOF
}

// An output drops what a program writes after its process has ended.
type output struct {
	*process
	to io.Writer
}

func (out output) Write(b []byte) (int, error) {
	out.writing.Lock()
	defer out.writing.Unlock()

	if out.isDead() {
		return len(b), nil
	}
	return out.to.Write(b)
}

func (output) Flush() {}
