// Command workbook holds the tools for working on all stages at once: it shows the
// step between two stages, carries a change from one stage into the later ones, and
// checks that code, text and tests agree. "make help" lists what each command does.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// A command is one tool. args are its flags and arguments. An error ends the program
// with status 1, errUsage with status 2.
type command struct {
	name, usage string
	run         func(ctx context.Context, w workbook, args []string) error
}

var commands = []command{
	{"bug", "[-stage N] [-keep] [NAME] | -undo", runBug},
	{"bugs", "[-stage N] [-pkg PACKAGE] [-sample] [-check]", runBugs},
	{"diff", "[-from N] [-to N] [-tests] [-file PATH]", diff},
	{"carry", "-from N -file PATH [-base REVISION]", carry},
	{"check", "", check},
	{"matrix", "[-stage N] [-bin PROGRAM] [-engine PROGRAM]", matrix},
	{"book", "[-stage N] [-update]", book},
	{"learn", "[-stage N] [-dir DIR] [-check COUNT]", learn},
	{"hunt", "[-stage N] [-seed NUMBER] [-check]", hunt},
	{"modelcheck", "[-stage N] [-bug NAME] [-states N] [-record FILE]", runModelCheck},
}

// errUsage says that the command line makes no sense. The command has printed why.
var errUsage = errors.New("usage")

func main() {
	signal.Ignore(syscall.SIGPIPE) // a pager that quits early is no error
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	switch {
	case err == nil, errors.Is(err, syscall.EPIPE):
	case errors.Is(err, errUsage):
		os.Exit(2)
	default:
		fmt.Fprintln(os.Stderr, "workbook:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	w, err := openWorkbook(".")
	if err != nil {
		return err
	}
	for _, c := range commands {
		if len(args) > 0 && c.name == args[0] {
			return c.run(ctx, w, args[1:])
		}
	}
	fmt.Fprintln(os.Stderr, "usage:")
	for _, c := range commands {
		fmt.Fprintf(os.Stderr, "  workbook %s %s\n", c.name, c.usage)
	}
	return errUsage
}
