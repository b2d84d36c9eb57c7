// Package machine says what a lab needs to run a cluster: a network, directories and processes. [OS] has those of the
// operating system, and package inmem has them in memory.
package machine

import (
	"context"
	"io"
	"net"
)

// A Machine is where a lab runs. Its methods may be called from many goroutines at once.
type Machine interface {
	// Listen and Dial work like those of package net.
	Listen(network, addr string) (net.Listener, error)
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	// CheckPort says why a process can't listen on a port of 127.0.0.1 now.
	CheckPort(port int) error

	// TempDir creates a new directory, and returns its full path.
	TempDir() (string, error)
	// HasData reports whether a node has left anything in a directory.
	HasData(dir string) bool
	// RemoveAll removes a directory with all that is in it, if it exists.
	RemoveAll(dir string) error

	// Start starts a process. The caller must call its Wait.
	Start(Command) (Process, error)
}

// A Command says what to start.
type Command struct {
	// Name is that of a node, or "client".
	Name string
	// Program is an executable file. Empty means the stage's own program.
	Program string
	Args    []string
	// Env has more variables, as NAME=value.
	Env []string

	// HoldStdin keeps standard input open while the process runs. It never has any data.
	HoldStdin bool
	// Stdout and Stderr may be the same writer, which then gets both in order.
	Stdout, Stderr io.Writer
}

// A Process is one run of a program, with all that it starts.
type Process interface {
	// Pause returns once the process stands still. Its connections stay open.
	Pause() error
	Resume() error
	// Kill ends the process like a crash, paused or not. It doesn't wait.
	Kill()
	// Wait returns once the process is gone, its output is written, and its ports and files are free.
	Wait() Exit
	// PID is the number by which the operating system knows the process; 0 if it doesn't.
	PID() int
}

// An Exit is how a process has ended.
type Exit struct {
	Code int    // -1 if it was killed
	Text string // such as "exit status 1"
}
