package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"raftworkbook/common/node/host"
)

// A result holds a command's output and exit code.
type result struct {
	stdout, stderr string
	code           Exit
}

var operations = map[string]Operation{
	"get":     {Args: []string{"key"}},
	"put":     {Args: []string{"key", "value"}},
	"cas":     {Args: []string{"key", "expect", "value"}, Optional: []string{"expect"}},
	"delete":  {Args: []string{"key"}},
	"list":    {Args: []string{"prefix"}, Optional: []string{"prefix"}},
	"status":  {},
	"log":     {},
	"members": {},
	"rename":  {Args: []string{"key", "to"}},
}

// runWith runs a test program that passes its requests to send. Every environment variable is set to "e:1, e:2".
func runWith(send Send, args ...string) result { return runWithInput("", send, args...) }

func runWithInput(stdin string, send Send, args ...string) result {
	request := func(call *Call) error {
		c := NewClient(call, "a:1", 0)
		if call.Command.Name == "members" {
			c.ServersFrom("SERVERS")
		}
		return c.Request(send)
	}
	first := Command{Name: "first", Help: "comes first", Run: func(call *Call) error {
		call.Flags.String("data", "default", "a `directory`")
		if err := call.Parse(); err != nil {
			return err
		}
		return call.Print("ran first")
	}}

	var stdout, stderr strings.Builder
	h := host.OS()
	h.AbortOnCrash = nil
	h.Stdin = strings.NewReader(stdin)
	h.Stdout = &stdout
	h.Stderr = &stderr
	h.Getenv = func(string) string { return "e:1, e:2" }

	program := Program{Name: "kv", Commands: []Command{first}, Operations: operations, Request: request}
	code := program.Run(h, args)
	return result{stdout.String(), stderr.String(), Exit(code)}
}

func responds(line string) Send {
	return func(context.Context, []string, []byte) ([]byte, error) { return []byte(line), nil }
}

func TestRun_FirstCommandIsDefault(t *testing.T) {
	assert.Equal(t, result{stdout: "ran first\n"}, runWith(nil))
}

func TestHelp_StatesExitCodes(t *testing.T) {
	for line, want := range map[string]string{
		"help":     "  first    comes first\n  version  show which version of the program this is\n  cas  ",
		"--help":   "usage: kv [COMMAND]",
		"get -h":   "usage: get KEY [flags]\n",
		"help cas": "-absent",
	} {
		got := runWith(nil, strings.Fields(line)...)
		assert.Contains(t, got.stdout, want)
		assert.Contains(t, got.stdout, "4  outcome unknown")
		assert.Equal(t, result{stdout: got.stdout}, got)
	}
}

// Stage 0 defines operations for the lab's prompt, but has no commands that send them.
func TestHelp_OmitsExitCodesOfMissingCommands(t *testing.T) {
	node := Command{Name: "node", Run: (*Call).Parse}
	program := Program{Commands: []Command{node}, Operations: operations}

	for _, line := range []string{"-h", "node -h"} {
		var stdout strings.Builder
		program.Run(&host.Host{Stdout: &stdout}, words(line))

		assert.Contains(t, stdout.String(), "Exit codes:", line)
		assert.NotRegexp(t, `\b(3|4|get|cas|delete)\b`, stdout.String(), line)
	}
}

func TestHelp_ListsUnknownOutcomeIfProgramSendsWrites(t *testing.T) {
	help := Program{Commands: []Command{{Name: "copy"}}, SendsWrites: true}.help()

	assert.Contains(t, help, "4  outcome unknown")
	assert.NotRegexp(t, `\b(3|get|cas|delete)\b`, help)
}

type requestError struct{ definite bool }

func (requestError) Error() string    { return "why" }
func (e requestError) Definite() bool { return e.definite }

func TestExit_TellsFailedFromUnknown(t *testing.T) {
	for err, code := range map[error]Exit{
		errors.New("why"):                Failed,
		requestError{definite: true}:     Failed,
		requestError{}:                   Unknown,
		fmt.Errorf("%w", requestError{}): Unknown,
		Usagef("why"):                    Usage,
	} {
		fails := func(context.Context, []string, []byte) ([]byte, error) { return nil, err }
		assert.Equal(t, result{stderr: "why\n", code: code}, runWith(fails, "put", "k", "v", "-json"))
	}
}
