// Stage 1: the same server, with a client library and commands for the shell.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"syscall"

	"raftworkbook/common/lab"
	"raftworkbook/stage1-client/api"
	"raftworkbook/stage1-client/server"
)

const stage = 1

const usage = `usage: stage1-client [command]

  lab     start a server, and a prompt for commands (the default)
  node    run only the server
  get put cas append delete list status
          send a request to the server

"COMMAND -h" lists the flags of a command.
`

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	os.Exit(run(os.Args[1:]))
}

func run(args []string) int {
	name := "lab"
	if len(args) > 0 {
		name = args[0]
		args = args[1:]
	}

	switch name {
	case "lab":
		return lab.Command(stage, 1, args)
	case "node":
		return node(args)
	case "help", "-h", "-help", "--help":
		fmt.Print(usage)
		return exitOK
	}

	if _, ok := api.Operations[name]; ok {
		return request(name, args)
	}
	return usageError("unknown command %q\n%s", name, usage)
}

// node runs the command node.
func node(args []string) int {
	var c config
	flags := c.flags()
	if err := flags.Parse(args); err != nil {
		return exitCode(err)
	}
	if flags.NArg() > 0 {
		return usageError("unexpected argument %q: node takes only flags", flags.Arg(0))
	}

	if err := c.serve(); err != nil {
		return failure(fmt.Errorf("%s: %w", c.ID, err))
	}
	return exitOK
}

// A config holds the flags of a node.
type config struct {
	server.Config
	ClientAddr string

	exitOnStdinClose bool
}

// flags returns the flags that set c.
func (c *config) flags() *flag.FlagSet {
	flags := flag.NewFlagSet("node", flag.ContinueOnError)
	flags.StringVar(&c.ID, "id", "n1", "`name` of this node")
	flags.StringVar(&c.ClientAddr, "listen", "127.0.0.1:7001", "`address` for clients")
	flags.BoolVar(&c.exitOnStdinClose, "exit-on-stdin-close", false, "exit when standard input is closed")
	return flags
}

// serve runs the node until a signal arrives or, if the config says so, standard input is closed.
func (c *config) serve() error {
	clients, err := net.Listen("tcp", c.ClientAddr)
	if err != nil {
		return fmt.Errorf("cannot listen for clients; choose another address with -listen: %w", err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if c.exitOnStdinClose {
		go func() {
			io.Copy(io.Discard, os.Stdin)
			stop()
		}()
	}

	n := server.NewNode(c.Config)

	s := server.New(n)
	go s.Serve(clients)
	fmt.Printf("%s listening on %s\n", c.ID, clients.Addr())

	<-ctx.Done()
	stop() // a second signal ends the process at once

	s.Shutdown()
	return nil
}

// exitCode returns the exit code after an error of flag.Parse, which has printed it.
func exitCode(err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return exitOK
	}
	return exitUsage
}

// usageError prints a mistake in the command line, and returns the exit code for it.
func usageError(format string, args ...any) int {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	return exitUsage
}

// failure prints why a command has failed, and returns the exit code for it.
func failure(err error) int {
	fmt.Fprintln(os.Stderr, err)
	return exitFailed
}
