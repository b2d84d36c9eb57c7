package toolchain

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"raftworkbook/common/internal/stages"
)

// Interact builds the program in g.Dir, and runs it as [HandOver] does. ctx bounds only the build.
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
	return HandOver(g.Env, program, args...)
}

// HandOver runs a program in the current directory, with this process's input and outputs. The program decides what
// Ctrl-C means, and gets it from the terminal. Signals that end this process end the program first.
// env has further variables, as NAME=value.
func HandOver(env []string, program string, args ...string) error {
	untilEnded, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	cmd := Command(untilEnded, "", program, args...)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return end(cmd.Process, syscall.SIGTERM) }
	return cmd.Run()
}
