//go:build unix

package cli

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"raftworkbook/common/node/host"
)

// signalEnv turns the test binary into a program whose commands receive the signal with this number while they wait.
const signalEnv = "CLI_TEST_SIGNAL"

// crash stands for a panic instead of a signal.
const crash = syscall.Signal(0)

func TestMain(m *testing.M) {
	if number, err := strconv.Atoi(os.Getenv(signalEnv)); err == nil {
		os.Exit(signaledProgram(syscall.Signal(number)).Run(host.OS(), os.Args[1:]))
	}
	m.Run()
}

func signaledProgram(sig syscall.Signal) Program {
	node := func(call *Call) error {
		clients, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		p := NewProcess(call)
		p.Announce(clients)
		syscall.Kill(os.Getpid(), sig)
		p.Wait(context.Background())
		return nil
	}
	send := func(ctx context.Context, _ []string, _ []byte) ([]byte, error) {
		if sig == crash {
			panic("a bug")
		}
		syscall.Kill(os.Getpid(), sig)
		<-ctx.Done()
		return nil, errors.New("the outcome")
	}

	return Program{
		Commands:   []Command{{Name: "node", Run: node}},
		Operations: operations,
		Request:    func(call *Call) error { return NewClient(call, "a:1", time.Hour).Request(send) },
	}
}

// runSignaled runs a command of signaledProgram as a real process.
func runSignaled(t *testing.T, sig syscall.Signal, args ...string) (output string, status syscall.WaitStatus) {
	// A script's background jobs ignore SIGINT, and the process would inherit that unless we handle the signal.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Env = append(os.Environ(), signalEnv+"="+strconv.Itoa(int(sig)), "GOTRACEBACK=")
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.Sys().(syscall.WaitStatus)
}

func TestSignal_StopsNodeCleanly(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		output, status := runSignaled(t, sig, "node")
		assert.Zero(t, status.ExitStatus(), "%v: %s", sig, output)
	}
}

func TestCrash_DoesNotLookLikeUsageError(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGQUIT, crash} {
		output, status := runSignaled(t, sig, "put", "x", "1")
		assert.Equal(t, syscall.SIGABRT, status.Signal(), output)
	}
}

func TestSignal_KillsClientAfterItReportsOutcome(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		output, status := runSignaled(t, sig, "put", "x", "1")
		assert.Equal(t, "the outcome\n", output)
		assert.Equal(t, sig, status.Signal())
	}
}
