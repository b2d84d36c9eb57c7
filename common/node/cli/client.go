package cli

import (
	"context"
	"fmt"
	"sync"
	"time"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/members"
)

// operationHelp holds a one-line description of each of the workbook's built-in operations.
var operationHelp = map[string]string{
	"get":      "print the value of a key",
	"put":      "set a key",
	"cas":      "set a key if it has the expected value",
	"append":   "append to a value and print its new length",
	"delete":   "remove a key",
	"list":     "list the keys that start with a prefix",
	"status":   "show the status of each server",
	"lead":     "tell a node to become the leader",
	"log":      "show the last entries of a node's log",
	"trace":    "turn a node's tracing on or off",
	"register": "open a session and print its ID",
	"snapshot": "make each server take a snapshot and compact its log",
	"members":  "list the members",
	"change":   `change the membership by node ID ("add", "remove" and "replace" accept names)`,
}

// A Client is an invocation of a command that sends requests to servers.
type Client struct {
	*Call
	Servers []string // at least one; set by Parse
	JSON    bool     // whether to print responses as JSON

	// Tracef prints a step of the call on standard error. It's safe for concurrent use, and nil without -v.
	Tracef func(format string, args ...any)

	// Parse sets these if IdentityFlags has been called.
	Cluster     string            // the required cluster ID; empty to accept any cluster
	Credentials *auth.Credentials // nil without TLS

	raw               bool // whether to print a value without a newline
	expectsWordAbsent bool // whether this is a cas whose user may have meant -absent

	servers  string
	timeout  time.Duration
	verbose  bool
	tlsFlags *auth.Credentials // not loaded yet; nil without IdentityFlags
}

// NewClient returns a Client for call. It declares -json, as well as -servers and -timeout with the given defaults.
func NewClient(call *Call, servers string, timeout time.Duration) *Client {
	c := &Client{Call: call}
	call.Flags.StringVar(&c.servers, "servers", servers,
		"`addresses` of the servers, as A,B,C; "+
			"status and snapshot ask all of them, and other node-specific commands use the first")
	call.Flags.DurationVar(&c.timeout, "timeout", timeout, "maximum `duration` of the command")
	call.Flags.BoolVar(&c.JSON, "json", false, "print the response as JSON")
	return c
}

// ServersFrom lets the named environment variable override the default for -servers.
func (c *Client) ServersFrom(variable string) {
	c.Flags.Lookup("servers").Usage += "; " + variable + " sets the default"
	if servers := setting(c.Getenv(variable)); servers != "" {
		c.servers = servers
	}
}

// IdentityFlags declares -cluster-id and the flags for TLS.
func (c *Client) IdentityFlags() {
	c.Flags.StringVar(&c.Cluster, "cluster-id", setting(c.Getenv("RAFT_CLUSTER_ID")),
		"use only the cluster with this `ID`; RAFT_CLUSTER_ID sets the default")
	c.tlsFlags = c.declareTLS()
}

// VerboseFlag declares -v.
func (c *Client) VerboseFlag() {
	c.Flags.BoolVar(&c.verbose, "v", false, "show each step of the call on standard error")
}

// StepMarkEnv names an environment variable whose value is printed before each step. The lab reads both output streams
// as one, and sets this to tell the steps from a stored value that looks like one.
const StepMarkEnv = "RAFT_STEP_MARK"

// Parse calls [Call.Parse], sets Servers and Tracef, and loads the Credentials.
func (c *Client) Parse() error {
	if err := c.Call.Parse(); err != nil {
		return err
	}
	return c.configure()
}

// configure does the part of Parse that follows [Call.Parse].
func (c *Client) configure() (err error) {
	if c.verbose {
		var mu sync.Mutex // keeps the lines apart, and their times in order
		began := time.Now()
		c.Tracef = func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			c.Notef("%s%5d ms  %s", c.Getenv(StepMarkEnv), time.Since(began).Milliseconds(), fmt.Sprintf(format, args...))
		}
	}

	c.Servers, err = members.ParseAddresses(c.servers)
	if err != nil {
		return Usagef("invalid server list: %v", err)
	}

	if c.tlsFlags != nil {
		c.Credentials, err = c.loadTLS(c.tlsFlags)
	}
	return err
}

// Context returns a context that is canceled when the timeout expires or a signal arrives.
func (c *Client) Context() (context.Context, context.CancelFunc) {
	untilSignal, stop := c.UntilSignal()
	ctx, cancel := context.WithTimeout(untilSignal, c.timeout)
	return ctx, func() {
		cancel()
		stop()
	}
}
