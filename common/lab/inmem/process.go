package inmem

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/fake/seeded"
	"raftworkbook/common/lab/machine"
	"raftworkbook/common/node/host"
)

// minLag is the minimum delay when a process starts or receives data. Each process picks a delay between minLag and
// twice minLag.
const minLag = 100 * time.Microsecond

// A process is one run of the program. Goroutines can't be stopped from outside, so pausing and killing are simulated.
// Pause stops the program's tickers and blocks its connections. Kill cuts it off from the network, the disk and its
// output, and then signals it to return.
type process struct {
	machine *Machine
	command machine.Command
	random  func(n int) int

	// lag differs between processes so that two of them rarely act at the same instant, when their order would be
	// nondeterministic.
	lag time.Duration

	life context.Context // ends with the process
	end  context.CancelFunc

	writing sync.Mutex // held while output is written

	mu      sync.Mutex
	resumed chan struct{} // closed by Resume; nil unless the process is paused
	exit    machine.Exit
	open    map[io.Closer]bool // resources to close when the process ends
	tickers map[*time.Ticker]time.Duration
}

func newProcess(m *Machine, c machine.Command) *process {
	p := &process{
		machine: m,
		command: c,
		random:  seeded.New(m.seed).IntNFor(c.Name),
		open:    map[io.Closer]bool{},
		tickers: map[*time.Ticker]time.Duration{},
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

// finish ends the process and closes its resources. Only the first call has any effect.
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

// An input is a process's standard input, which is always empty.
type input struct{ *process }

func (in input) Read([]byte) (int, error) {
	if in.command.HoldStdin {
		<-in.life.Done()
	}
	return 0, io.EOF
}

// An output is a process's standard output or standard error. It discards writes after the process has ended.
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
