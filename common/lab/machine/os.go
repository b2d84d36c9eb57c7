package machine

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// pipeTimeout limits how long we keep reading a dead process's output when another process holds its pipes open.
const pipeTimeout = time.Second

// OS is the Machine backed by the operating system. It runs the current executable unless a Command names another
// program.
type OS struct{}

func (OS) Listen(network, addr string) (net.Listener, error) { return net.Listen(network, addr) }

func (OS) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (OS) TempDir() (string, error) {
	dir, err := os.MkdirTemp("", "raft-workbook-")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// HasData reports whether dir contains anything other than hidden files, such as .DS_Store.
func (OS) HasData(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}

	visible := func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }
	return slices.ContainsFunc(entries, visible)
}

func (OS) RemoveAll(dir string) error { return os.RemoveAll(dir) }

// ChildEnv is an environment variable that is set to 1 in every process that OS starts.
const ChildEnv = "LAB_CHILD"

func (OS) Start(c Command) (_ Process, err error) {
	if c.Program == "" {
		c.Program, err = os.Executable()
		if err != nil {
			return nil, err
		}
	}

	cmd := exec.Command(c.Program, c.Args...)
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	cmd.WaitDelay = pipeTimeout

	// Make a binary built with -race exit at the first data race, so that the lab notices it.
	own := []string{ChildEnv + "=1", "GORACE=halt_on_error=1 " + os.Getenv("GORACE")}
	defaults := []string{"GOTRACEBACK=single"} // after a panic, a reader needs only that goroutine's stack

	// The reader's certificates are for another cluster. A lab with TLS passes its own as flags.
	withoutTLS := []string{"RAFT_TLS_CERT=", "RAFT_TLS_KEY=", "RAFT_TLS_CA="}
	cmd.Env = slices.Concat(defaults, os.Environ(), own, withoutTLS, c.Env)

	if c.HoldStdin {
		if _, err := cmd.StdinPipe(); err != nil { // the pipe stays open until Wait
			return nil, err
		}
	}
	return startGroup(cmd)
}
