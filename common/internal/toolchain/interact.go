package toolchain

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"raftworkbook/common/internal/stages"
)

// Interact builds the program in g.Dir and runs it with [HandOver]. ctx only applies to the build.
func (g Go) Interact(ctx context.Context, args ...string) error {
	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	program := ProgramFile(temp, filepath.Base(g.Dir))
	if _, err := g.Output(ctx, "build", "-o", program, "."); err != nil {
		return err
	}
	return HandOver(program, args...)
}

// HandOver runs a program in the current directory, attached to this process's standard streams. The program receives
// Ctrl-C directly from the terminal and handles it itself. If this process gets SIGTERM or SIGHUP, it terminates the
// program first.
func HandOver(program string, args ...string) error {
	untilEnded, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	cmd := Command(untilEnded, "", program, args...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return end(cmd.Process, syscall.SIGTERM) }
	return cmd.Run()
}
