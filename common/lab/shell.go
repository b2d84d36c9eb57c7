package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"raftworkbook/common/lab/prompt"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/quote"
)

// shell connects a prompt to the console.
func (c *console) shell() prompt.Shell {
	return prompt.Shell{Banner: c.lab().banner(), Candidates: c.candidates, Run: c.runTyped}
}

func (c *console) candidates(before []string) []string {
	cluster := c.lab().cluster(c.ctx)
	_, cluster.Scenes = c.opt.findScenes()
	return cluster.Candidates(before)
}

// runTyped runs a line typed at the prompt. It turns the cluster's error responses into errors, so that the prompt
// shows them like the lab's own.
func (c *console) runTyped(ctx context.Context, line string, out io.Writer) (string, error) {
	answer, err := c.run(ctx, line, out)
	switch {
	case errors.Is(err, errExit):
		return "", io.EOF
	case err != nil:
		return "", errors.New(wording.OneLine(err.Error())) // if the answer was unexpected, err already quotes it
	case isError(answer):
		return "", errors.New(answer)
	default:
		return answer, nil
	}
}

// title returns the lab's title for the banner and the live view.
func (o Options) title() string {
	if o.Label == "" {
		return fmt.Sprintf("Stage %d", o.Stage)
	}
	return fmt.Sprintf("Stage %d (%s)", o.Stage, o.Label)
}

// promptText returns the prompt shown before each line that the user types.
func (o Options) promptText() string {
	if o.Label == "" {
		return "> "
	}
	return "(" + o.Label + ") > "
}

// banner returns the welcome message, which lists the nodes and suggests some first commands.
func (l *Lab) banner() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s is running. Clients can connect to:\n\n", l.opt.title())
	for _, n := range l.nodes() {
		fmt.Fprintf(&b, "  %s  %s\n", n.ID, n.Client)
	}

	fmt.Fprintf(&b, "\nLive view: %s\n", l.URL())
	if l.manualFailover() && l.hadData {
		fmt.Fprintf(&b, "\nThe data is from an earlier run, so %s; %s.\n", noLeader, leadAdvice)
	}

	fmt.Fprintf(&b, "\nTry \"put x 1\", then \"get x\". Type help for more commands, or exit to leave.\n")
	fmt.Fprintf(&b, "You can also send a request from another terminal:\n\n")
	fmt.Fprintf(&b, "  %s\n", l.exampleRequest())
	return b.String()
}

// exampleRequest returns a shell command that sends a request to the cluster from another terminal.
func (l *Lab) exampleRequest() string {
	addr := l.nodes()[0].Client
	if l.identity == nil {
		return `printf '{"id":1,"op":"put","key":"x","value":"1"}\n' | nc -w 1 ` + strings.Replace(addr, ":", " ", 1)
	}

	self, _ := os.Executable() // if we need this path, the same call already succeeded when the nodes started
	command := quote.Shell(cmp.Or(l.opt.Program, self)) + " get"
	for _, arg := range l.identity.Args() {
		command += " " + quote.Shell(arg)
	}
	return command + " -servers " + addr + " x"
}
