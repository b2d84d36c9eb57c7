// Engine serves the workbook's protocol on consensus libraries that companies run. It takes the flags of stage 5's
// node, so the lab can start it:
//
//	make run ENGINE=etcd-raft
//
// README.md maps stage 5's code to this one.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	etcdtls "go.etcd.io/etcd/client/pkg/v3/transport"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/host"
	"raftworkbook/common/node/members"
	"raftworkbook/common/node/proxy"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage5-election/api"
)

// An engine keeps the store.
type engine interface {
	// do executes a request and passes the response to reply, once, from any goroutine. reply never blocks.
	do(r api.Request, reply func(api.Response))
	// close ends the engine. Requests that still wait may get no response.
	close()
}

// engines has each engine's name with the function that starts it.
var engines = map[string]func(config) (engine, error){
	"etcd":           startEtcd,
	"etcd-raft":      startEtcdRaft,
	"hashicorp-raft": startHashicorpRaft,
}

// A config holds the flags of a node.
type config struct {
	id, listen, peer string
	members          []members.Member // sorted by name
	data             string           // directory
	heartbeat        time.Duration
	election         time.Duration // minimum timeout
	trace, json      bool
	etcd             string // addresses of a cluster
	engine           string // a key of engines
	proxy            string
	exitOnStdinClose bool

	credentials *auth.Credentials // for clients; nil without TLS
	etcdTLS     etcdtls.TLSInfo

	logf func(format string, args ...any)
}

// member returns the member with this name; empty if there's none.
func (c config) member(id string) members.Member {
	for _, m := range c.members {
		if m.ID == id {
			return m
		}
	}
	return members.Member{}
}

// check returns an error if the engine lacks a flag that it needs.
func (c config) check() error {
	if c.engine == "etcd" {
		return c.checkEtcd()
	}
	if c.credentials != nil {
		return errors.New("only -engine etcd has TLS, because the other engines' nodes talk to each other without it")
	}

	isMember := c.member(c.id).ID != ""
	if !isMember || c.data == "" {
		return errors.New("-cluster must have the node's -id, and -data must name a directory")
	}
	return nil
}

func (c config) checkEtcd() error {
	hasCertificate := c.etcdTLS.CertFile != "" || c.etcdTLS.KeyFile != ""
	if hasCertificate && c.etcdTLS.TrustedCAFile == "" {
		return errors.New("-etcd-cert and -etcd-key need -etcd-ca, which turns on TLS")
	}
	return checkAddresses("-etcd", c.etcd)
}

// checkAddresses returns an error unless the value of a flag is a list of addresses.
func checkAddresses(flag, list string) error {
	for addr := range strings.SplitSeq(list, ",") {
		_, port, _ := net.SplitHostPort(addr)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return fmt.Errorf("%s needs addresses like HOST:PORT,HOST:PORT, and not %q", flag, list)
		}
	}
	return nil
}

// dial connects to another node, through the proxy if there's one.
func (c config) dial(ctx context.Context, addr string) (net.Conn, error) {
	if c.proxy != "" {
		return proxy.Dial(ctx, new(net.Dialer).DialContext, c.proxy, c.id, addr)
	}
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", addr)
}

const usage = `usage: engine node [flags]   run a node; to start a cluster, use: make run ENGINE=etcd-raft
       engine copy [flags]   copy all keys from one cluster to another`

func main() {
	command := ""
	if len(os.Args) > 1 {
		command = os.Args[1]
	}

	var err error
	switch command {
	case "node":
		err = run(os.Args[2:])
	case "copy":
		err = runCopy(os.Args[2:], os.Stdout)
	default:
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}

	if err != nil {
		host.OS().Log().Flush()
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// parseFlags reads and checks the flags of a node.
func parseFlags(args []string) (c config, err error) {
	names := strings.Join(slices.Sorted(maps.Keys(engines)), ", ")
	flags := flag.NewFlagSet("node", flag.ExitOnError)
	flags.StringVar(&c.id, "id", "n1", "`name` of this node")
	flags.StringVar(&c.listen, "listen", "127.0.0.1:7001", "`address` for clients")
	flags.StringVar(&c.peer, "peer", "127.0.0.1:7101", "`address` for other nodes")
	cluster := flags.String("cluster", "n1=127.0.0.1:7101/127.0.0.1:7001",
		"all `members`: n1=PEER/CLIENT,n2=PEER/CLIENT,...")
	flags.StringVar(&c.data, "data", "", "`directory` for the term, vote and log")
	flags.StringVar(&c.proxy, "proxy", "", "connect to other nodes through the proxy at this `address`")
	flags.DurationVar(&c.heartbeat, "heartbeat", 50*time.Millisecond, "`interval` between heartbeats")
	flags.DurationVar(&c.election, "election", 300*time.Millisecond,
		"minimum election `timeout`; each timeout is random, up to twice this")
	flags.BoolVar(&c.trace, "trace", false, "explain on standard error what the node does")
	flags.BoolVar(&c.json, "json", false, "write the trace as JSON, one event per line")
	flags.BoolVar(&c.exitOnStdinClose, "exit-on-stdin-close", false, "exit when standard input is closed")
	flags.StringVar(&c.engine, "engine", "etcd-raft", "`name` of the engine: "+names)
	flags.StringVar(&c.etcd, "etcd", "", "`addresses` of an etcd cluster, for -engine etcd: HOST:PORT,HOST:PORT,...")
	flags.StringVar(&c.etcdTLS.TrustedCAFile, "etcd-ca", "", "`file` with etcd's authority; turns on TLS to etcd")
	flags.StringVar(&c.etcdTLS.CertFile, "etcd-cert", "", "`file` with the certificate that this node shows to etcd")
	flags.StringVar(&c.etcdTLS.KeyFile, "etcd-key", "", "`file` with that certificate's key")
	files := auth.Flags(flags)
	flags.Parse(args)

	c.credentials, err = files.Load()
	if err != nil {
		return c, err
	}
	if engines[c.engine] == nil {
		return c, fmt.Errorf("-engine %s doesn't exist; use one of %s", c.engine, names)
	}
	c.members, err = members.Parse(*cluster)
	if err != nil {
		return c, fmt.Errorf("-cluster: %w", err)
	}

	slices.SortFunc(c.members, func(a, b members.Member) int { return strings.Compare(a.ID, b.ID) })
	c.logf = log.New(host.OS().Log(), c.id+": ", 0).Printf
	return c, c.check()
}

// run starts a node and serves it until a signal arrives or standard input is closed.
func run(args []string) error {
	c, err := parseFlags(args)
	if err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if c.exitOnStdinClose {
		go func() {
			io.Copy(io.Discard, os.Stdin)
			stop()
		}()
	}

	clients, err := net.Listen("tcp", c.listen)
	if err != nil {
		return fmt.Errorf("cannot listen for clients; choose another address with -listen: %w", err)
	}
	if c.engine == "etcd" {
		clients = c.credentials.Listen(clients, auth.Options{Log: c.logf, Refusal: transport.TLSOnly})
	}
	start := engines[c.engine]
	e, err := start(c)
	if err != nil {
		return fmt.Errorf("%s cannot start: %w", c.id, err)
	}

	context.AfterFunc(ctx, func() { clients.Close() })
	fmt.Printf("%s listening on %s\n", c.id, clients.Addr())
	serve(clients, e)
	e.close()
	return nil
}
