//go:build unix

package machine

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// signalTimeout bounds the time from a signal until all processes of a group stand still, or are gone.
const signalTimeout = 5 * time.Second

// A group is a process with all that it starts, such as a script and the node that it wraps. Signals go to all of
// them. It's apart from the lab's own group, so that Ctrl-C at the terminal reaches only the lab.
type group struct {
	id  int
	cmd *exec.Cmd

	// guard kills the group if the lab dies. It has a group of its own, so it's never paused.
	guard *exec.Cmd
}

// guardScript waits for the end of its input, which only the lab holds open.
const guardScript = `read line; kill -s KILL -- -%d`

// startGroup starts cmd in a new group.
func startGroup(cmd *exec.Cmd) (Process, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	g := &group{id: cmd.Process.Pid, cmd: cmd}
	if err := g.startGuard(); err != nil {
		g.Kill()
		cmd.Wait()
		return nil, err
	}
	return g, nil
}

func (g *group) startGuard() error {
	g.guard = exec.Command("/bin/sh", "-c", fmt.Sprintf(guardScript, g.id))
	g.guard.Env = []string{} // with TMOUT, for example, read would give up
	g.guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	if _, err := g.guard.StdinPipe(); err != nil { // it stays open until Wait
		return err
	}
	return g.guard.Start()
}

// signal fails if the group is gone.
func (g *group) signal(s syscall.Signal) error { return syscall.Kill(-g.id, s) }

// States of a thread, as ps shows them.
const (
	exitedStates  = "ZX"
	stoppedStates = "Tt"
	blockedStates = "DU" // in a system call, after which it sees its signals
)

// Pause stops the group and returns once it stands still. The signal alone isn't enough: threads may handle another
// request or two before they see it.
func (g *group) Pause() error {
	if err := g.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return g.await(stoppedStates + blockedStates + exitedStates)
}

func (g *group) Resume() error { return g.signal(syscall.SIGCONT) }

func (g *group) Kill() { g.signal(syscall.SIGKILL) } // it may be gone already

func (g *group) PID() int { return g.id }

// Wait waits for the first process, and kills what is left of the group.
func (g *group) Wait() Exit {
	g.cmd.Wait() // ProcessState has the result
	if err := g.signal(syscall.SIGKILL); err == nil {
		g.await(exitedStates) // if that fails, there is nothing more to try
	}

	g.guard.Process.Kill()
	g.guard.Wait()
	return Exit{Code: g.cmd.ProcessState.ExitCode(), Text: g.cmd.ProcessState.String()}
}

// IsGone reports whether a process of [OS] has exited, with all that it has started.
func IsGone(pid int) (bool, error) {
	states, err := (&group{id: pid}).states()
	return strings.Trim(states, exitedStates) == "", err
}

// await waits until each thread of the group is in one of these states.
func (g *group) await(wanted string) error {
	unwanted := func(state rune) bool { return !strings.ContainsRune(wanted, state) }

	for began := time.Now(); time.Since(began) < signalTimeout; time.Sleep(time.Millisecond) {
		states, err := g.states()
		if err != nil {
			return err
		}
		if !strings.ContainsFunc(states, unwanted) {
			return nil
		}
	}
	return fmt.Errorf("process group %d still runs after %v", g.id, signalTimeout)
}
