// Command workbook is the command line of the tools in common/internal. The Makefile calls it: see "make help".
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// commandLine has a field for each command. A command's fields are its options. Its method Run may ask for a
// context.Context, the stages.Workbook, and an io.Writer for its output.
type commandLine struct {
	Test  testCommand  `cmd:"" help:"Run a stage's tests, and list its new corner cases."`
	Diff  diffCommand  `cmd:"" help:"Show the step between two stages."`
	Watch watchCommand `cmd:"" help:"Open a figure or the recording of a scene, or list them."`
	Carry carryCommand `cmd:"" help:"Merge the changes to a stage into the later ones."`
	Check checkCommand `cmd:"" help:"Check the imports, and all that quotes or names the code."`

	Bug        bugCommand        `cmd:"" help:"Show a bug and the tests that fail with it, or list the bugs."`
	Bugs       bugsCommand       `cmd:"" help:"Check that the tests catch each bug."`
	Learn      learnCommand      `cmd:"" help:"Write a stage's functions yourself."`
	Grade      gradeCommand      `cmd:"" help:"Test all steps of the project in a folder, or in those of a class."`
	Exercises  exercisesCommand  `cmd:"" help:"Check that each exercise fails when empty, and that its solutions pass."`
	Mistakes   mistakesCommand   `cmd:"" help:"Check that the project's steps catch typical mistakes."`
	Modelcheck modelcheckCommand `cmd:"" help:"Explore every order of events in a small cluster."`
	Book       bookCommand       `cmd:"" help:"Check the code, commands, links and names in the chapters."`

	Run         runCommand         `cmd:"" help:"Start a cluster, with a prompt and a live page."`
	Matrix      matrixCommand      `cmd:"" help:"Play each scene in each stage."`
	Conformance conformanceCommand `cmd:"" help:"Test the client protocol."`
}

func main() {
	command := kong.Parse(&commandLine{}, kong.Name("workbook"), kong.UsageOnError())

	signal.Ignore(syscall.SIGPIPE) // a pager that quits early is no error
	err := run(command)
	if err != nil && !errors.Is(err, syscall.EPIPE) {
		fmt.Fprintln(os.Stderr, "workbook:", err)
		os.Exit(1)
	}
}

func run(command *kong.Context) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	toolchain.Adopt()
	w, err := stages.Open(".")
	if err != nil {
		return err
	}

	command.BindTo(ctx, (*context.Context)(nil))
	command.BindTo(os.Stdout, (*io.Writer)(nil))
	err = command.Run(w)
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}
