package cli

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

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
	"snapshot": "make a node take a snapshot and compact its log",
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
			"status queries all of them, and other node-specific commands use the first")
	call.Flags.DurationVar(&c.timeout, "timeout", timeout, "maximum `duration` of the command")
	call.Flags.BoolVar(&c.JSON, "json", false, "print the response as JSON")
	return c
}

// ServersFrom lets the named environment variable override the default for -servers.
func (c *Client) ServersFrom(variable string) {
	c.Flags.Lookup("servers").Usage += "; " + variable + " sets the default"
	if servers := c.Getenv(variable); servers != "" {
		c.servers = servers
	}
}

// IdentityFlags declares -cluster-id and the flags for TLS.
func (c *Client) IdentityFlags() {
	c.Flags.StringVar(&c.Cluster, "cluster-id", c.Getenv("RAFT_CLUSTER_ID"),
		"use only the cluster with this `ID`; RAFT_CLUSTER_ID sets the default")
	c.tlsFlags = auth.Flags(c.Flags)
}

// VerboseFlag declares -v.
func (c *Client) VerboseFlag() {
	c.Flags.BoolVar(&c.verbose, "v", false, "show each step of the call on standard error")
}

// StepMarkEnv names an environment variable whose value is printed before each step. The lab reads both output streams
// as one, and sets this to tell the steps from a stored value that looks like one.
const StepMarkEnv = "RAFT_STEP_MARK"

// Parse calls [Call.Parse], sets Servers and Tracef, and loads the Credentials.
func (c *Client) Parse() (err error) {
	if err := c.Call.Parse(); err != nil {
		return err
	}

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
		c.Credentials, err = c.tlsFlags.Load()
		if err != nil {
			return Usagef("%v", err)
		}
	}
	return nil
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

// A Send function sends a request to servers and returns the response if the request succeeded. The request and the
// response are protocol lines without the trailing newline. The function must be safe for concurrent use.
type Send func(ctx context.Context, servers []string, request []byte) (response []byte, err error)

// Request runs the command of an operation: it parses the command line, sends the request, and prints the response.
func (c *Client) Request(send Send) error {
	line, err := c.parseRequest()
	if err != nil {
		return err
	}

	ctx, cancel := c.Context()
	defer cancel()
	if c.Command.Name == "status" && len(c.Servers) > 1 {
		return c.statusOfAll(ctx, send, line)
	}

	response, err := send(ctx, c.Servers, line)
	if err != nil {
		return err
	}
	if c.Command.Name == "status" {
		defer c.note(leaderNotes(readStatus(response))) // below the status, as with several servers
	}
	return c.PrintResponse(response)
}

// A request holds the request fields that can be set from the command line.
type request struct {
	ID        int               `json:"id"`
	Op        string            `json:"op"`
	Arguments map[string]string `json:",embed,inline"` // keyed by field name
	Delimiter string            `json:"delimiter,omitzero"`
	After     string            `json:"after,omitzero"`
	Limit     uint64            `json:"limit,omitzero"`
}

// parseRequest parses the command line and returns the encoded request.
func (c *Client) parseRequest() ([]byte, error) {
	r := request{ID: 1, Op: c.Command.Name, Arguments: map[string]string{}}
	absent := false
	switch r.Op {
	case "cas":
		c.Flags.BoolVar(&absent, "absent", false, "swap only if the key doesn't exist; omit EXPECT")
	case "list":
		c.Flags.StringVar(&r.Delimiter, "delimiter", "",
			"list one level: group keys by what comes before this `text`")
		c.Flags.StringVar(&r.After, "after", "", "list only keys that come after this `text`")
		c.Flags.Uint64Var(&r.Limit, "limit", 0, "maximum `number` of keys; 0 means 1000")
	case "log":
		c.Flags.Uint64Var(&r.Limit, "limit", 0, "`number` of entries, counted from the end; 0 means 20")
	}
	if err := c.Parse(); err != nil {
		return nil, err
	}

	for _, text := range append([]string{r.Delimiter, r.After}, c.Args...) {
		if !utf8.ValidString(text) {
			return nil, Usagef("%.40q is not valid UTF-8; encode binary data first, for example as base64", text)
		}
	}

	if r.Op == "change" {
		return c.changeRequest()
	}

	args := c.Args
	op := c.Operations[r.Op]
	for _, name := range op.Args {
		switch {
		case name == "expect" && absent:
		case len(args) > 0:
			r.Arguments[name] = args[0]
			args = args[1:]
		case !slices.Contains(op.Optional, name):
			return nil, c.Misused()
		}
	}
	if len(args) > 0 {
		return nil, c.Misused()
	}
	return json.Marshal(r)
}
