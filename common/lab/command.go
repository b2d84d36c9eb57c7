package lab

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"
)

// Exit statuses.
const (
	succeeded = 0
	failed    = 1
	misused   = 2
)

// Command is the "lab" command of a stage. It starts a cluster, of this many nodes unless args say otherwise, and reads
// commands from a scene, a pipe or a prompt. It returns the exit status: 0, 1 if something failed, or 2 if args are
// wrong.
func Command(stage, nodes int, args []string) int {
	opt := Options{Stage: stage, Out: os.Stderr}
	scene, record := "", ""
	flags := flag.NewFlagSet("lab", flag.ContinueOnError)
	flags.IntVar(&opt.Nodes, "nodes", nodes, "`number` of nodes")
	flags.StringVar(&opt.Bin, "bin", "", "`program` to run as the nodes, in any language (default: the stage's own); see common/lab/protocol")
	flags.StringVar(&opt.Dir, "dir", "", "`directory` for the nodes' data (default: a temporary one, deleted at the end)")
	flags.Func("flags", "more `flags` for every node, such as '-election 1s'", func(list string) error {
		opt.Flags = strings.Fields(list)
		return nil
	})
	flags.BoolVar(&opt.TLS, "tls", false, "nodes and clients authenticate each other with certificates (stage 7)")
	flags.IntVar(&opt.Pace, "pace", 1, "make elections and links this many `times` slower, to watch them")
	flags.StringVar(&record, "record", "", "write what happens to this `file`, an HTML page on which one can go back in time")
	flags.StringVar(&scene, "scene", "", "`file` of commands to run instead of the prompt")
	flags.Usage = func() {} // an error is one line
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		flags.SetOutput(os.Stdout)
		fmt.Println("usage: lab [flags]")
		flags.PrintDefaults()
		return succeeded
	case err != nil:
		return misused
	case flags.NArg() > 0:
		return fail(misused, fmt.Errorf("unexpected argument %q; type commands at the prompt, or pipe them in", flags.Arg(0)))
	case opt.Nodes < 1:
		return fail(misused, fmt.Errorf("-nodes is at least 1, not %d", opt.Nodes))
	}
	if err := opt.check(); err != nil {
		return fail(misused, err)
	}
	var p *prompt
	use := func(ctx context.Context, l *Lab) error { return l.pipe(ctx, os.Stdin, os.Stdout, os.Stderr) }
	switch {
	case scene != "":
		f, err := os.Open(scene)
		if err != nil {
			return fail(failed, err)
		}
		defer f.Close()
		use = func(ctx context.Context, l *Lab) error {
			if err := l.Scene(ctx, f, os.Stdout); err != nil {
				return fmt.Errorf("%s: %w", scene, err)
			}
			return nil
		}
	case term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())):
		var err error
		if p, err = newPrompt(); err != nil {
			return fail(failed, err)
		}
		opt.Out, opt.Page, use = p, true, p.run
	}
	opt.Record = record != "" || scene != ""
	return withLab(opt, p, func(ctx context.Context, l *Lab) error {
		err := use(ctx, l)
		if record != "" {
			return errors.Join(err, l.WriteRecording(record))
		}
		if scene != "" && err != nil {
			err = fmt.Errorf("%w\n%s", err, l.SaveRecording())
		}
		return err
	})
}

// withLab starts a lab, calls use, and closes the lab, also if a signal ends all that early. Ctrl-C ends only the
// running command if there is a prompt and a command runs. p may be nil.
func withLab(opt Options, p *prompt, use func(context.Context, *Lab) error) int {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	// Writing to a closed pipe or connection is an error there, and must not end the lab.
	signal.Ignore(syscall.SIGPIPE)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	go func() {
		for sig := range signals {
			if sig != os.Interrupt || p == nil || !p.interruptCommand() {
				cancel(fmt.Errorf("stopped by a signal: %v", sig))
			}
		}
	}()

	l, err := Start(ctx, opt)
	if err == nil {
		done := make(chan error, 1)
		go func() { done <- use(ctx, l) }()
		select {
		case err = <-done:
		case <-ctx.Done(): // use may still read standard input, which can't be interrupted, but the process exits soon
		}
		if crashes := l.Close(); crashes != nil {
			err = errors.Join(err, crashes)
		}
	}
	if p != nil {
		p.end()
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return fail(succeeded, err)
}

// fail prints an error, if there is one, and returns the exit status. It gives up after a while if it is not read.
func fail(status int, err error) int {
	if err == nil {
		return status
	}
	if !errors.Is(err, errReported) {
		o := startOutput(os.Stderr)
		o.print(strings.Split(err.Error(), "\n")...)
		o.close()
	}
	return max(status, failed)
}
