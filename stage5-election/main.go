// Stage 5: the servers elect their leader.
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
	"time"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/node/files"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/server"
)

const stage = 5

// nodes is the size of the lab's cluster.
const nodes = 5

const usage = `usage: stage5-election [command]

  lab     start a cluster, and a prompt for commands (the default)
  node    run one node of a cluster
  get put cas append delete list status
          send a request to the cluster
  lead log trace
          start an election on a node, show its log, explain what it does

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
	trace bool

	exitOnStdinClose bool
}

func node(args []string) int {
	var c config
	flags := flag.NewFlagSet("node", flag.ContinueOnError)
	flags.StringVar(&c.ID, "id", "n1", "`name` of this node")
	flags.StringVar(&c.ClientAddr, "listen", "", "`address` for clients (default: as in -cluster)")
	flags.StringVar(&c.PeerAddr, "peer", "", "`address` for other nodes (default: as in -cluster)")
	cluster := flags.String("cluster", "n1", "all `members`: n1,n2,n3 on this machine, or n1=PEER/CLIENT,n2=PEER/CLIENT,...")
	flags.StringVar(&c.Data, "data", "", "`directory` for what the node saves (default on loopback: .data/stageN/NAME)")
	proxy := flags.String("proxy", "", "connect to other nodes through the proxy at this `address`")
	flags.DurationVar(&c.Heartbeat, "heartbeat", 50*time.Millisecond, "`interval` between heartbeats")
	flags.DurationVar(&c.Election, "election", 300*time.Millisecond, "minimum election `timeout`; each timeout is random, up to twice this")
	flags.BoolVar(&c.trace, "trace", false, "explain on standard error what the node does")
	asJSON := flags.Bool("json", false, "write the trace as JSON, one event per line")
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
	if c.Data == "" {
		if c.Data, err = defaultData(c.ID, c.ClientAddr, c.PeerAddr); err != nil {
			return usageError("-data is missing: %v", err)
		}
	}
	c.Files, c.Explain = files.OS{}, explainer(*asJSON)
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
	data := describeData(c.Data)
	n, err := server.NewNode(c.Config)
	if err != nil {
		return fmt.Errorf("cannot start: %w", err)
	}
	defer context.AfterFunc(n.Context(), stop)()
	n.Trace(c.trace)
	go n.ServePeers(peers)
	s := server.New(n)
	go s.Serve(clients)
	fmt.Printf("%s listening on %s\n", c.ID, clients.Addr())
	fmt.Printf("%s keeps its data in %s\n", c.ID, data)
	<-ctx.Done()
	stop()          // a second signal ends the process at once
	err = n.Close() // answers the writes that wait for a majority, or Shutdown would wait too
	s.Shutdown()
	return err
}

// explainer returns a function that writes events to standard error.
func explainer(asJSON bool) func(trace.Event) {
	return func(e trace.Event) {
		if asJSON {
			trace.Stderr().Write(e.Line())
			return
		}
		io.WriteString(trace.Stderr(), e.String())
	}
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
