package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/members"
)

// A config holds the flags of a node.
type config struct {
	id, listen, peer string
	members          []members.Member // sorted by name
	data             string           // data directory
	heartbeat        time.Duration
	election         time.Duration // minimum election timeout
	trace, json      bool
	etcd             []string // addresses of the etcd cluster
	engine           string   // a key in the engines map

	etcdTLS etcdFiles

	peers net.Listener  // accepts connections from other nodes
	dial  auth.DialFunc // connects to another node
	logf  func(format string, args ...any)
}

// member returns the named member, or the zero Member if there is none.
func (c config) member(id string) members.Member {
	m, _ := members.Find(c.members, id)
	return m
}

var (
	// etcdFlags are valid only with -engine etcd. They include the TLS flags, because etcd-raft nodes don't use TLS.
	etcdFlags = []string{"etcd", "etcd-ca", "etcd-cert", "etcd-key", "tls-ca", "tls-cert", "tls-key"}
	// raftFlags are valid only with -engine etcd-raft.
	raftFlags = []string{"cluster", "data", "election", "heartbeat", "json", "peer", "proxy", "trace"}
)

// parseFlags reads and checks the flags of a node.
func parseFlags(p *cli.Process) (config, error) {
	c := config{dial: p.Connect, logf: p.Logf}
	names := strings.Join(slices.Sorted(maps.Keys(engines)), ", ")

	flags := p.Flags
	flags.StringVar(&p.Name, "id", "n1", "`name` of this node")
	flags.StringVar(&c.listen, "listen", "",
		"`address` for clients (default: taken from -cluster; with etcd, 127.0.0.1:7001)")
	flags.StringVar(&c.peer, "peer", "", "`address` for other nodes (default: taken from -cluster)")
	cluster := flags.String("cluster", "n1",
		"all `members`: n1,n2,n3 on this machine, or n1=PEER/CLIENT,n2=PEER/CLIENT,...")
	flags.StringVar(&c.data, "data", "", "`directory` for the term, vote and log")
	flags.StringVar(&p.Proxy, "proxy", "", "connect to other nodes through the proxy at this `address`")
	flags.DurationVar(&c.heartbeat, "heartbeat", 50*time.Millisecond, "`interval` between heartbeats")
	flags.DurationVar(&c.election, "election", 300*time.Millisecond,
		"minimum election `timeout`; each timeout is random, up to twice this value")
	flags.BoolVar(&c.trace, "trace", false, "write a trace of the node's actions to standard error")
	flags.BoolVar(&c.json, "json", false, "write the trace as JSON, one event per line")
	flags.BoolVar(&p.ExitOnStdinClose, "exit-on-stdin-close", false, "exit when standard input is closed")
	flags.StringVar(&c.engine, "engine", "etcd-raft", "`name` of the engine: "+names)
	etcd := flags.String("etcd", "", "`addresses` of an etcd cluster, for -engine etcd: HOST:PORT,HOST:PORT,...")
	flags.StringVar(&c.etcdTLS.ca, "etcd-ca", "",
		"`file` containing etcd's CA certificate; enables TLS to etcd")
	flags.StringVar(&c.etcdTLS.cert, "etcd-cert", "", "`file` containing this node's client certificate for etcd")
	flags.StringVar(&c.etcdTLS.key, "etcd-key", "", "`file` containing the key for -etcd-cert")
	p.TLSFlagsIf(func() bool { return c.engine == "etcd" })
	if err := p.Parse(); err != nil {
		return c, err
	}
	c.id = p.Name

	var err error
	switch {
	case engines[c.engine] == nil:
		err = fmt.Errorf("unknown engine %q; use one of %s", c.engine, names)
	case c.engine == "etcd":
		err = c.completeEtcd(flags, *etcd)
	default:
		err = c.completeRaft(flags, *cluster)
	}
	if err != nil {
		return c, cli.Usagef("%v", err)
	}
	return c, nil
}

// completeEtcd validates the flags for -engine etcd and fills in the rest of c.
func (c *config) completeEtcd(flags *flag.FlagSet, addrs string) (err error) {
	if unused := given(flags, raftFlags); unused != "" {
		return fmt.Errorf("-engine etcd keeps no data and has no peers; leave out %s", unused)
	}
	hasCertificate := c.etcdTLS.cert != "" || c.etcdTLS.key != ""
	if hasCertificate && c.etcdTLS.ca == "" {
		return errors.New("-etcd-cert and -etcd-key need -etcd-ca, which turns on TLS")
	}

	c.listen = cmp.Or(c.listen, "127.0.0.1:7001")
	c.etcd, err = members.ParseAddresses(addrs)
	if err != nil {
		return fmt.Errorf("invalid address list for -etcd: %w", err)
	}
	return nil
}

// completeRaft validates the flags for -engine etcd-raft and fills in the rest of c.
func (c *config) completeRaft(flags *flag.FlagSet, cluster string) (err error) {
	if unused := given(flags, etcdFlags); unused != "" {
		return fmt.Errorf("the TLS and etcd flags require -engine etcd; set it, or leave out %s", unused)
	}
	if c.data == "" {
		return errors.New("-data is missing: the node needs a directory for its log; " +
			"if it has run before, it must keep its own directory")
	}
	if c.election < tick || c.election%tick != 0 || c.heartbeat%tick != 0 {
		return fmt.Errorf("-heartbeat and -election must be multiples of %v, such as 50ms and 300ms", tick)
	}
	if c.heartbeat < tick || c.election < 2*c.heartbeat {
		return fmt.Errorf("-heartbeat must be at least %v, and -election at least twice as long", tick)
	}

	c.members, err = members.Parse(cluster)
	if err != nil {
		return fmt.Errorf("-cluster: %w", err)
	}
	slices.SortFunc(c.members, func(a, b members.Member) int { return strings.Compare(a.ID, b.ID) })
	own, ok := members.Find(c.members, c.id)
	if !ok {
		return fmt.Errorf("-id %s is not in -cluster %s", c.id, cluster)
	}

	c.listen = cmp.Or(c.listen, own.Client)
	c.peer = cmp.Or(c.peer, own.Peer)
	if err := own.CheckListeners(c.peer, c.listen); err != nil {
		c.logf("warning: %v", err)
	}
	return nil
}

// given lists which of the named flags were set on the command line, for example "-data -peer".
func given(flags *flag.FlagSet, names []string) string {
	var found []string
	flags.Visit(func(f *flag.Flag) {
		if slices.Contains(names, f.Name) {
			found = append(found, "-"+f.Name)
		}
	})
	return strings.Join(found, " ")
}
