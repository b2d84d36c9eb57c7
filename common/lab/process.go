package lab

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"raftworkbook/common/lab/wire"
)

const (
	// killTimeout bounds the time from a kill until the process is gone, and stopTimeout the time until a paused one
	// stands still.
	killTimeout = 5 * time.Second
	stopTimeout = time.Second

	// pipeTimeout is how long the output of a dead process may take to be read, if another process holds its pipes
	// open.
	pipeTimeout = time.Second

	// programTimeout bounds a run of the stage's own client, and maxOutput is how much of its output is shown, in
	// bytes: at least one response of a server.
	programTimeout = 30 * time.Second
	maxOutput      = wire.MaxLine

	// maxOutputLine is the longest line of a node's output, in bytes. A longer one is split.
	maxOutputLine = 64 << 10
)

// childEnv marks a process that a lab has started.
const childEnv = "LAB_CHILD"

// Child reports whether a lab started this process. A stage's tests ask it in TestMain, so that the test binary can
// also be the node:
//
//	func TestMain(m *testing.M) {
//		if lab.Child() {
//			main()
//			return
//		}
//		m.Run()
//	}
func Child() bool { return os.Getenv(childEnv) == "1" }

// childEnviron is the environment of a process that a lab starts. A binary with the race detector stops at the first
// race, so that the lab notices it.
func childEnviron(more ...string) []string {
	return append(os.Environ(), append(more, childEnv+"=1", "GORACE=halt_on_error=1 "+os.Getenv("GORACE"))...)
}

// A process is one run of a node's program.
//
// The node exits when its standard input is closed, which also happens if the lab is killed. It has its own process
// group, so that Ctrl-C at the terminal reaches only the lab.
type process struct {
	cmd    *exec.Cmd
	ready  chan struct{} // closed when the node has said that it listens
	exited chan struct{} // closed when the process is gone and its output has been read
	killed atomic.Bool

	// These belong to the goroutine that reads the output, until exited is closed.
	lastLine string // the last line that it wrote, or the first of a Go program's crash
	crashed  bool
}

// startProcess starts a node: bin node -id ID FLAGS... It doesn't wait until the node is ready. print receives the
// lines that the node writes, and ended is called once when it has exited.
func startProcess(bin, id string, flags []string, print func(lines []string), ended func(*process)) (*process, error) {
	p := &process{
		cmd:    exec.Command(bin, append([]string{"node", "-id", id}, flags...)...),
		ready:  make(chan struct{}),
		exited: make(chan struct{}),
	}
	p.cmd.Env = childEnviron()
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.cmd.WaitDelay = pipeTimeout
	out := &lineWriter{print: func(lines []string) {
		i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, id+" listening on ") })
		if i >= 0 && !isClosed(p.ready) {
			close(p.ready)
			lines = slices.Delete(lines, i, i+1)
		}
		lines = slices.DeleteFunc(lines, routine.MatchString)
		p.noteErrors(lines)
		print(lines)
	}}
	p.cmd.Stdout, p.cmd.Stderr = out, out        // one pipe, which keeps the order
	if _, err := p.cmd.StdinPipe(); err != nil { // cmd keeps it open
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.exited)
		p.cmd.Wait() // ProcessState has the result
		out.flush()
		ended(p)
	}()
	return p, nil
}

// routine matches what a node tells a person who runs it by hand. The lab has status and the page for that.
var routine = regexp.MustCompile(`^n\d+(: now .* in term \d+$| keeps its data in | is in no cluster, )`)

// lastWords matches the line with which a Go program's crash begins, or the explanation of its flags. What follows
// doesn't say why it exited.
var lastWords = regexp.MustCompile(`^(panic: |fatal error: |WARNING: DATA RACE|Usage of )`)

func (p *process) noteErrors(lines []string) {
	for _, line := range lines {
		if p.crashed || line == "" {
			continue
		}
		if p.crashed = lastWords.MatchString(line); !strings.HasPrefix(line, "Usage of ") {
			p.lastLine = line
		}
	}
}

// exitReason says how a process ended that is gone: "exit status 1: disk full".
func (p *process) exitReason() string {
	return strings.TrimSuffix(p.cmd.ProcessState.String()+": "+p.lastLine, ": ")
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// kill ends the process like a crash, paused or not, and returns once it's gone.
func (p *process) kill() error {
	p.killed.Store(true)
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(killTimeout):
		return fmt.Errorf("process %d still exists %v after it was killed", p.cmd.Process.Pid, killTimeout)
	}
}

// pause stops the process and returns once it stands still. The signal alone isn't enough: threads may handle another
// request or two before they see it.
func (p *process) pause() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < stopTimeout; time.Sleep(time.Millisecond) {
		if isStopped(p.cmd.Process.Pid) {
			return nil
		}
	}
	return fmt.Errorf("it hasn't stopped within %v", stopTimeout)
}

func (p *process) resume() error { return p.cmd.Process.Signal(syscall.SIGCONT) }

// isStopped reports whether a child stands still. It doesn't take the child's exit status, which cmd.Wait needs.
func isStopped(pid int) bool {
	const onlyThis = 1 // P_PID
	var info struct {  // siginfo_t, which begins with the signal on every system
		signal int32
		_      [124]byte
	}
	_, _, errno := syscall.Syscall6(syscall.SYS_WAITID, onlyThis, uintptr(pid), uintptr(unsafe.Pointer(&info)),
		syscall.WSTOPPED|syscall.WNOHANG|syscall.WNOWAIT, 0, 0)
	return errno == 0 && info.signal == int32(syscall.SIGCHLD)
}

// A lineWriter splits what is written to it into lines. It passes on together what was written together.
type lineWriter struct {
	print func(lines []string)
	rest  []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	end := bytes.LastIndexByte(w.rest, '\n') + 1
	if len(w.rest)-end >= maxOutputLine {
		end = len(w.rest)
	}
	if end > 0 {
		w.print(strings.Split(strings.TrimSuffix(string(w.rest[:end]), "\n"), "\n"))
		w.rest = w.rest[end:]
	}
	return len(b), nil
}

// flush passes on a last line without a newline.
func (w *lineWriter) flush() {
	if len(w.rest) > 0 {
		w.print([]string{string(w.rest)})
	}
}

// serversEnv is the variable that tells a client where the servers are, from stage 4 on.
const serversEnv = "RAFT_SERVERS"

// runProgram runs the stage's own client, like a shell does. It connects to the nodes itself, without the forwarder,
// because a node may redirect it to any address. It has exited when runProgram returns.
func runProgram(ctx context.Context, l *Lab, a arguments) (string, error) {
	if err := l.beginTask(); err != nil {
		return "", err
	}
	defer l.tasks.Done()
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()

	var servers []string
	for _, n := range l.members() {
		servers = append(servers, n.Client)
	}
	line := []string{a.words[0].text}
	if l.opt.Stage < firstSession { // these clients know only one server, and no environment
		line = append(line, "-servers", l.initial[0].Client)
	}
	if l.identity != nil {
		line = append(line, l.identity.Args()...)
	}
	for _, arg := range a.words[1:] {
		line = append(line, arg.text)
	}
	var out, errs limitedBuffer
	cmd := exec.CommandContext(ctx, l.program, line...)
	cmd.Env = childEnviron(serversEnv + "=" + strings.Join(servers, ","))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = pipeTimeout
	cmd.Stdout, cmd.Stderr = &out, &errs
	began := time.Now()
	switch err := cmd.Run(); {
	case cmd.ProcessState == nil:
		return "", err // it didn't start
	case cmd.ProcessState.Success():
		return cmp.Or(out.String(), `""`), nil
	case ctx.Err() != nil:
		return fmt.Sprintf("error timeout: outcome unknown: killed after %v", time.Since(began).Round(time.Millisecond)), nil
	case errs.kept == nil:
		return "error " + cmd.ProcessState.String(), nil
	}
	why, _, _ := strings.Cut(errs.String(), "\n")
	return "error " + oneLine(why), nil
}

// A limitedBuffer keeps the first maxOutput bytes that are written to it.
type limitedBuffer struct{ kept []byte }

func (l *limitedBuffer) Write(b []byte) (int, error) {
	l.kept = append(l.kept, b[:min(len(b), maxOutput-len(l.kept))]...)
	return len(b), nil
}

func (l *limitedBuffer) String() string { return printable(strings.TrimSuffix(string(l.kept), "\n")) }
