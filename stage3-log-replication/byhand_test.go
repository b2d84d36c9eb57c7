package main

import (
	"bufio"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A terminal has a node that runs as a process, and what it has printed.
type terminal struct {
	t       *testing.T
	lines   *bufio.Scanner
	printed string
	stop    func()
}

// byHand starts a node in a working directory.
func byHand(t *testing.T, dir string, flags ...string) *terminal {
	cmd := program(t, append([]string{"node"}, flags...)...)
	cmd.Dir = dir
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	limit := time.AfterFunc(30*time.Second, func() { cmd.Process.Kill() })
	stop := func() {
		limit.Stop()
		cmd.Process.Kill()
		cmd.Wait()
	}
	t.Cleanup(stop)
	return &terminal{t: t, lines: bufio.NewScanner(out), stop: stop}
}

// expect waits until the node has printed something.
func (term *terminal) expect(pattern string) {
	term.t.Helper()
	for !regexp.MustCompile(pattern).MatchString(term.printed) {
		require.True(term.t, term.lines.Scan(), "no %q in:\n%s", pattern, term.printed)
		term.printed += term.lines.Text() + "\n"
	}
}

// freeName returns a bare name that no other test uses, and its address for clients. A test reserves the name with a
// port that no node has. Labs use the lower names.
func freeName(t *testing.T) (name, addr string) {
	for number := 98; number > 60; number-- {
		if reserved, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 6700+number)); err == nil {
			t.Cleanup(func() { reserved.Close() })
			return fmt.Sprintf("n%d", number), fmt.Sprintf("127.0.0.1:%d", 7000+number)
		}
	}
	require.FailNow(t, "no free name")
	return "", ""
}

// succeeds runs a command, and returns what it prints.
func succeeds(t *testing.T, args ...string) string {
	t.Helper()
	out, err := program(t, args...).CombinedOutput()
	require.NoError(t, err, "%s: %s", strings.Join(args, " "), out)
	return string(out)
}

func TestByHand_NamesAreEnough(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, addrA := freeName(t)
	b, addrB := freeName(t)
	start := func(flags ...string) *terminal {
		flags = append(flags, "-cluster", a+","+b)
		return byHand(t, dir, flags...)
	}
	start("-id", a).expect("listening on " + addrA)
	second := start("-id", b)
	second.expect("listening on " + addrB)
	second.expect(fmt.Sprintf(`[/\\]\.data[/\\]stage%d[/\\]%s \(new\)`, stage, b))
	succeeds(t, "lead", "-servers", addrA)
	second.expect(b + ": now (leader|follower of " + a + ") in term")
	require.NotContains(t, second.printed, "warning")

	status := succeeds(t, "status", "-servers", addrA+",127.0.0.1:1,"+addrB)
	require.Regexp(t, addrA+" +"+a+" .*\n"+addrB+" +"+b+" .*\n127.0.0.1:1 .*refused", status)

	second.stop()
	second = start("-id", b, "-listen", "127.0.0.1:0")
	second.expect("warning: .*" + addrB)
	second.expect("listening on")
	second.expect("from an earlier run")
}
