// Baseline is the reference server for "make bench": a store built on hashicorp/raft and tuned to be as fast as we
// could make it. It shares no code with the workbook, supports only put, get and status, and trusts its clients.
//
// It accepts the flags that the lab uses to start a stage 5 node, and runs until its standard input is closed.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

var (
	id      = flag.String("id", "", "`name` of this node")
	listen  = flag.String("listen", "", "`address` for clients")
	peer    = flag.String("peer", "", "`address` for other nodes")
	cluster = flag.String("cluster", "", "all `members`: n1=PEER/CLIENT,n2=PEER/CLIENT,...")
	data    = flag.String("data", "", "`directory` for the log")
	_       = flag.Bool("exit-on-stdin-close", true, "exit when standard input is closed (always enabled)")
)

const (
	maxAppendEntries = 1024 // the most that the library allows; its default is 64
	cachedEntries    = 4 * maxAppendEntries
	idleConns        = 3 // pooled connections per peer
	rpcTimeout       = 10 * time.Second
	election         = 300 * time.Millisecond // the stages' minimum election timeout
)

const usage = `usage: baseline node -id NAME -listen ADDRESS -peer ADDRESS -cluster MEMBERS -data DIRECTORY
This program is normally started by "make bench". -cluster must include this node and contain no spaces.
-data must not begin with ~.
Exit codes: 0 success, 1 failure, 2 invalid command line.`

func main() {
	log.SetFlags(0)
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, usage)
		flag.PrintDefaults()
	}
	args, isNode := cutCommand(os.Args[1:])
	flag.CommandLine.Parse(args)
	if !isNode || flag.NArg() > 0 || !flagsAreValid() {
		flag.Usage()
		os.Exit(2)
	}

	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	log.Fatal(run())
}

func cutCommand(args []string) (flags []string, isNode bool) {
	if len(args) > 0 && args[0] == "node" {
		return args[1:], true
	}
	return args, false
}

var isMemberList = regexp.MustCompile(`^(,[^\s,=/]+=[^\s,=/]+/[^\s,=/]+)+$`).MatchString

func flagsAreValid() bool {
	complete := !slices.Contains([]string{*id, *listen, *peer, *data}, "")
	isMember := strings.Contains(","+*cluster, ","+*id+"=")
	return complete && isMember && isMemberList(","+*cluster) && !strings.HasPrefix(*data, "~")
}

// run serves clients until it fails.
func run() error {
	s := newServer()
	if err := s.startRaft(); err != nil {
		return err
	}
	go s.confirmReads()

	clients, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	fmt.Printf("%s listening on %s\n", *id, clients.Addr())

	for {
		client, err := clients.Accept()
		if err != nil {
			return err
		}
		go s.serve(client)
	}
}

// startRaft starts Raft from the state in the data directory. Like the stages' log, raft-wal does one fsync per batch.
func (s *server) startRaft() error {
	if err := os.MkdirAll(*data, 0o755); err != nil {
		return err
	}
	disk, err := wal.Open(*data)
	if err != nil {
		return err
	}
	cached, err := raft.NewLogCache(cachedEntries, disk)
	if err != nil {
		return err
	}
	transport, err := raft.NewTCPTransport(*peer, nil, idleConns, rpcTimeout, io.Discard)
	if err != nil {
		return err
	}

	s.raft, err = raft.NewRaft(options(), s.store, cached, disk, raft.NewDiscardSnapshotStore(), transport)
	if err != nil {
		return err
	}

	err = s.raft.BootstrapCluster(members()).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // already bootstrapped by an earlier run
	}
	return err
}

func options() *raft.Config {
	o := raft.DefaultConfig()
	o.LocalID = raft.ServerID(*id)

	o.BatchApplyCh = true
	o.MaxAppendEntries = maxAppendEntries
	o.NoLegacyTelemetry = true
	o.LogOutput = io.Discard
	o.LogLevel = "off"

	// These timeouts keep the proportions of the library's defaults, which use an election timeout of 1 s.
	o.HeartbeatTimeout = election
	o.ElectionTimeout = election
	o.LeaderLeaseTimeout = election / 2
	return o
}

// members parses the -cluster flag.
func members() raft.Configuration {
	var c raft.Configuration
	for member := range strings.SplitSeq(*cluster, ",") {
		name, addresses, _ := strings.Cut(member, "=")
		address, _, _ := strings.Cut(addresses, "/")
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(address)})
	}
	return c
}
