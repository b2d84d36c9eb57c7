package cli

import (
	"context"
	"flag"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"raftworkbook/common/node/host"
)

// words splits a command line at every space, so a double or trailing space produces an empty argument.
func words(line string) []string { return strings.Split(line, " ") }

func TestParse_UsesInputAsGiven(t *testing.T) {
	for line, want := range map[string]string{
		"put k v":                       `"op":"put","key":"k","value":"v"`,
		"put k ":                        `"op":"put","key":"k","value":""`,
		"put -json k --timeout=1s -- -": `"op":"put","key":"k","value":"-"`,
		"put - v":                       `"op":"put","key":"-","value":"v"`,
		"put -- -k -h":                  `"op":"put","key":"-k","value":"-h"`,
		"cas k absent v":                `"op":"cas","key":"k","expect":"absent","value":"v"`,
		"cas k v -absent":               `"op":"cas","key":"k","value":"v"`,
		"list -delimiter -- a -limit 2": `"op":"list","prefix":"a","delimiter":"--","limit":2`,
		"list -after ":                  `"op":"list","limit":10000`,
		"list -delimiter ":              `"op":"list","limit":10000`,
		"rename a b":                    `"op":"rename","key":"a","to":"b"`,
	} {
		var sent string
		got := runWith(func(_ context.Context, _ []string, request []byte) ([]byte, error) {
			sent = string(request)
			return []byte(`{"ok":true}`), nil
		}, words(line)...)

		assert.Equal(t, Done, got.code, line)
		assert.JSONEq(t, `{"id":1,`+want+`}`, sent, line)
	}
}

func TestParse_ExpandsHomeInPaths(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	t.Setenv("USERPROFILE", "/home/me") // for Windows

	for _, tc := range []struct{ kind, given, want string }{
		{"directory", "~/raft", "/home/me/raft"},
		{"directory", "~", "/home/me"},
		{"file", "~/a.html", "/home/me/a.html"},
		{"program", "~/node", "/home/me/node"},
		{"file", "a/~b", "a/~b"},
		{"text", "~/raft", "~/raft"},
	} {
		call := &Call{Flags: new(flag.FlagSet), words: []string{"-x=" + tc.given}}
		got := call.Flags.String("x", "", "a `"+tc.kind+"`")

		assert.NoError(t, call.Parse())
		assert.Equal(t, tc.want, *got)
	}
}

func TestParse_AcceptsSettingsFromWindowsFiles(t *testing.T) {
	env := map[string]string{"SERVERS": "\ufeffa:1,b:1 \r", "RAFT_CLUSTER_ID": "c\r"}
	for _, args := range [][]string{nil, {"-servers", env["SERVERS"], "-cluster-id", env["RAFT_CLUSTER_ID"]}} {
		h := &host.Host{Getenv: func(name string) string { return env[name] }}
		c := NewClient(&Call{Host: h, Flags: new(flag.FlagSet), words: args}, "", 0)
		c.ServersFrom("SERVERS")
		c.IdentityFlags()

		assert.NoError(t, c.Parse())
		assert.Equal(t, []string{"a:1", "b:1"}, c.Servers)
		assert.Equal(t, "c", c.Cluster)
	}
}

func TestParse_RejectsWithAdvice(t *testing.T) {
	for line, want := range map[string]string{
		"frob":                 `unknown command "frob"; these are the commands`,
		"put k v -tiemout 1s":  "argument 3 isn't a flag of put; did you mean -timeout?\n",
		"get k -raw -json":     "either -raw or -json",
		"set k v":              "did you mean put?\n",
		"get k -server a:1":    "did you mean -servers?\n",
		"-data x":              "put a command such as first before the flags",
		"-json get k":          "the command must come before its flags",
		"first x":              `unexpected argument "x": first takes only flags`,
		"first -frob":          `"-frob" isn't a flag of first; -h lists its flags` + "\n",
		"first -data":          "-data needs a value; write -data DIRECTORY",
		"first -data ":         "-data needs a value",
		"first -data=~bob/x":   "write the full path",
		"get":                  "usage: get KEY\n",
		"get a b":              "usage: get KEY\n",
		"cas a b":              "usage: cas KEY EXPECT? VALUE\n",
		"cas a b c -absent":    "usage: cas KEY EXPECT? VALUE\n",
		"put k -5":             "write -- before the arguments",
		"put k -h":             "write -- before the arguments",
		"get \xff":             "argument 1 is not valid UTF-8",
		"list -after \xff":     "not valid UTF-8",
		"list -limit -1":       "non-negative decimal integer",
		"list -limit 0x10":     "non-negative decimal integer",
		"list -limit 010":      "non-negative decimal integer",
		"get k -json=maybe":    "use the flag without a value",
		"get k -timeout 5":     "such as 500ms",
		"get k -timeout -1s":   "non-negative",
		"get k -timeout 500us": "in whole milliseconds",
		"get k -servers a:1,":  "invalid server list: ",
		"get k -servers 7001":  "HOST:PORT",
		"members":              "invalid server list: ",
	} {
		got := runWith(nil, words(line)...)
		assert.Contains(t, got.stderr, want, line)
		assert.Equal(t, result{stderr: got.stderr, code: Usage}, got, line)
	}
}

func TestParse_LimitsNumbersAndDurations(t *testing.T) {
	for word, want := range map[string]bool{
		"-number=-1":                  false,
		"-number=0":                   true,
		"-number=9223372036854775807": true,
		"-number=9223372036854775808": false,
		"-duration=-1ms":              false,
		"-duration=0s":                true,
		"-duration=999us":             false,
		"-duration=1ms":               true,
	} {
		call := &Call{Flags: new(flag.FlagSet), words: []string{word}}
		call.Flags.Uint64("number", 1, "")
		call.Flags.Duration("duration", 1, "")

		assert.Equal(t, want, call.Parse() == nil, word)
	}
}

func TestPrint_ErrorIsNoCertainFailure(t *testing.T) {
	_, closed := io.Pipe()
	closed.Close()

	call := &Call{Host: &host.Host{Stdout: closed, Stderr: io.Discard}}
	assert.Equal(t, Unknown, call.finish(call.Print("swapped")))
}

func TestOperationsOf_AsksTheProgram(t *testing.T) {
	push := Operation{Args: []string{"key", "value"}, Optional: []string{"value"}, InSession: true}
	p := Program{Operations: map[string]Operation{"push": push}}
	assert.Equal(t, p.Operations, OperationsOf(p.Run))
}
