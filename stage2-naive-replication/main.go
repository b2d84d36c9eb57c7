// Stage 2: five servers. The leader copies each write to the others. That's unsafe, on purpose.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/server"
)

const stage = 2

// nodes is the size of the lab's cluster.
const nodes = 5

const usage = `usage: stage2-naive-replication [command]

  lab     start a cluster, and a prompt for commands (the default)
  node    run one node of a cluster
  get put cas append delete list status
          send a request to the cluster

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
	if len(args) == 0 {
		args = []string{"lab"}
	}
	switch name, args := args[0], args[1:]; name {
	case "lab":
		return lab.Command(stage, nodes, args)
	case "node":
		return node(args)
	case "help", "-h", "-help", "--help":
		fmt.Print(usage)
		return exitOK
	default:
		if _, ok := api.Operations[name]; ok {
			return request(name, args)
		}
		return usageError("unknown command %q\n%s", name, usage)
	}
}

// A config holds the flags of a node.
type config struct {
	server.Config

	exitOnStdinClose bool
}

func node(args []string) int {
	var c config
	flags := flag.NewFlagSet("node", flag.ContinueOnError)
	flags.StringVar(&c.ID, "id", "n1", "`name` of this node")
	flags.StringVar(&c.ClientAddr, "listen", "", "`address` for clients (default: as in -cluster)")
	flags.StringVar(&c.PeerAddr, "peer", "", "`address` for other nodes (default: as in -cluster)")
	cluster := flags.String("cluster", "n1", "all `members`: n1,n2,n3 on this machine, or n1=PEER/CLIENT,n2=PEER/CLIENT,...")
	flags.StringVar(&c.Leader, "leader", "n1", "`name` of the node that accepts writes")
	proxy := flags.String("proxy", "", "connect to other nodes through the proxy at this `address`")
	flags.BoolVar(&c.exitOnStdinClose, "exit-on-stdin-close", false, "exit when standard input is closed")
	if err := flags.Parse(args); err != nil {
		return exitCode(err)
	}
	if flags.NArg() > 0 {
		return usageError("unexpected argument %q: node takes only flags", flags.Arg(0))
	}
	var err error
	if c.Members, err = server.ParseCluster(*cluster); err != nil {
		return usageError("-cluster: %v", err)
	}
	own := slices.IndexFunc(c.Members, func(m server.Member) bool { return m.ID == c.ID })
	if own < 0 {
		return usageError("-id %s is not in -cluster %s", c.ID, *cluster)
	}
	c.ClientAddr = cmp.Or(c.ClientAddr, c.Members[own].Client)
	c.PeerAddr = cmp.Or(c.PeerAddr, c.Members[own].Peer)
	if !slices.ContainsFunc(c.Members, func(m server.Member) bool { return m.ID == c.Leader }) {
		return usageError("-leader %s is not in -cluster %s", c.Leader, *cluster)
	}
	c.Logf = log.New(trace.Stderr(), c.ID+": ", 0).Printf
	c.Dial = dialer(*proxy, c.ID)
	if err := c.serve(); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", c.ID, err)
		return exitFailed
	}
	return exitOK
}

// serve runs the node until a signal arrives or, if the config says so, standard input is closed.
func (c config) serve() error {
	defer trace.Stderr().Flush()
	clients, err := net.Listen("tcp", c.ClientAddr)
	if err != nil {
		return fmt.Errorf("cannot listen for clients; check -id, or choose another address with -listen: %w", err)
	}
	peers, err := net.Listen("tcp", c.PeerAddr)
	if err != nil {
		return fmt.Errorf("cannot listen for other nodes; choose another address with -peer: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if c.exitOnStdinClose {
		go func() { io.Copy(io.Discard, os.Stdin); stop() }()
	}
	n := server.NewNode(c.Config)
	go n.ServePeers(peers)
	s := server.New(n)
	go s.Serve(clients)
	fmt.Printf("%s listening on %s\n", c.ID, clients.Addr())
	<-ctx.Done()
	stop()    // a second signal ends the process at once
	n.Close() // answers the writes that wait for a majority, or Shutdown would wait too
	s.Shutdown()
	return nil
}

// dialer returns a function that connects node id to other nodes, through the proxy if there's one.
func dialer(proxy, id string) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if proxy == "" {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
		return netfault.Dial(ctx, proxy, id, addr)
	}
}

// exitCode returns the exit code after an error of flag.Parse, which has printed it.
func exitCode(err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return exitOK
	}
	return exitUsage
}

func usageError(format string, args ...any) int {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	return exitUsage
}
