package cli

import (
	"context"
	"slices"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/members"
)

// A Send function sends a request to servers and returns the response if the request succeeded. The request and the
// response are protocol lines without the trailing newline. The function must be safe for concurrent use. For an
// invalid request, it must return an error from [Usagef], even if ctx has ended.
type Send func(ctx context.Context, servers []string, request []byte) (response []byte, err error)

// Request runs the command of an operation: it parses the command line, sends the request, and prints the response.
func (c *Client) Request(send Send) error {
	r, err := c.parseRequest()
	if err != nil {
		return err
	}

	ctx, cancel := c.Context()
	defer cancel()
	if r.Op == "status" && len(c.Servers) > 1 {
		return c.statusOfAll(ctx, send, r.encode())
	}

	var response []byte
	switch r.Op {
	case "list":
		response, err = c.list(ctx, send, r)
	case "snapshot":
		response, err = c.snapshotAll(ctx, send, r.encode())
	default:
		response, err = c.sendToOneCluster(ctx, send, r.encode())
	}
	if err != nil {
		return err
	}

	if r.Op == "status" {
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
	Remove    []string          `json:"remove,omitzero"`
	Add       []members.Member  `json:"add,omitzero"`
}

func (r request) encode() []byte {
	line, _ := json.Marshal(r) // only invalid UTF-8 could fail, and parseRequest rejects that
	return line
}

// parseRequest parses the command line, and reads any files that it names.
func (c *Client) parseRequest() (request, error) {
	r := request{ID: 1, Op: c.Command.Name, Arguments: map[string]string{}}
	files := c.valueFileFlags()
	absent := false
	switch r.Op {
	case "get":
		c.Flags.BoolVar(&c.raw, "raw", false, "print exactly the value, without a newline after it")
	case "cas":
		c.Flags.BoolVar(&absent, "absent", false, "swap only if the key doesn't exist; omit EXPECT")
	case "list":
		c.Flags.StringVar(&r.Delimiter, "delimiter", "",
			"list one level: group keys by what comes before this `text`")
		c.Flags.StringVar(&r.After, "after", "", "list only keys that come after this `text`")
		c.Flags.Uint64Var(&r.Limit, "limit", 0, "maximum `number` of keys; 0 means all of them")
	case "log":
		c.Flags.Uint64Var(&r.Limit, "limit", 0, "`number` of entries, counted from the end; 0 means 20")
	}
	err := c.Call.Parse()
	switch {
	case err != nil:
		return r, err
	case c.raw && c.JSON:
		return r, Usagef("use either -raw or -json")
	case absent && files["expect"] != "":
		return r, Usagef("use either -absent or -expect-file")
	case !utf8.ValidString(r.Delimiter) || !utf8.ValidString(r.After):
		return r, Usagef("-delimiter or -after %s", notUTF8)
	}
	for i, arg := range c.Args {
		if !utf8.ValidString(arg) {
			return r, Usagef("argument %d %s", c.positions[i], notUTF8)
		}
	}

	if r.Op == "change" {
		r.Remove, r.Add, err = c.parseChange()
	} else {
		err = c.assignArguments(r.Arguments, files, absent)
	}
	if err != nil {
		return r, err
	}
	c.expectsWordAbsent = r.Arguments["expect"] == "absent"

	// Check the flags only now. If one has swallowed a value, as in "put k -servers $UNSET secret", an argument is
	// missing, and that has been reported before an error about the flag could quote the value.
	if err := c.configure(); err != nil {
		return r, err
	}
	return r, c.readValueFiles(r.Arguments, files)
}

const notUTF8 = "is not valid UTF-8; encode binary data first, for example as base64"

// assignArguments stores the positional arguments in fields, skipping the fields that a flag stands in for.
func (c *Client) assignArguments(fields map[string]string, files valueFiles, absent bool) error {
	op := c.Operations[c.Command.Name]
	next := 0
	for _, name := range op.Args {
		switch {
		case name == "expect" && absent, files[name] != "":
		case next < len(c.Args):
			if _, isValue := files[name]; isValue && c.isBareDash(next) {
				return Usagef("argument %d is a dash; write -%s-file - to read standard input, "+
					"or write -- before the arguments if you mean the character", c.positions[next], name)
			}
			fields[name] = c.Args[next]
			next++
		case !slices.Contains(op.Optional, name):
			return c.Misused()
		}
	}
	if next < len(c.Args) {
		return c.Misused()
	}
	return nil
}
