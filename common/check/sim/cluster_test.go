package sim

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/internal/toy"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/web/recording"
)

// These tests need no elections. Those with the stages' cores are in common/site/playground/wasm.

// say runs a line, lets a second pass, and returns the answers and captions.
func say(t *testing.T, c *Cluster, line string) (said string) {
	t.Helper()
	c.Events()
	c.Run(line)
	c.Advance(c.now + time.Second)

	var events []recording.Event
	require.NoError(t, json.Unmarshal(c.Events(), &events))
	for _, e := range events {
		said += e.Caption
		if e.Command != nil {
			said += e.Command.Answer
		}
	}
	return said
}

func TestCluster_WrongLineGetsClearError(t *testing.T) {
	c := NewCluster(toy.Algorithm(""), grammar.FirstElection)
	for _, test := range []struct{ line, answer string }{
		{"frob", "unknown command frob; help lists the commands"},
		{`put "x`, "needs a closing quote"},
		{"put x " + strings.Repeat("y", maxLine), "too long"},
		{"kill", "kill: name a node; usage: kill NODE..."},
		{"kill n9", `there is no node "n9"; the nodes are n1, n2, n3, n4, n5`},
		{"wipe n1", "nothing to do, because this needs a node that is dead"},
		{"cut n1>n1", "n1>n1 is not a link"},
		{"wait", "usage: wait COMMAND => OUTCOME"},
		{"kill n5 => absent", "expected absent, got killed n5"},
		{"reset 9", "9 nodes are too many; the limit is 8"},
		{"reset -election 1ms", "-election takes a time from 200ms to 1h"},
		{"after 1ms reset", "reset doesn't work with after"},
		{"make run STAGE=5 BUG=double_vote", "is for a terminal"},

		{"reset -trace", "needs real processes"},
		{"get x within 1s", "within needs real processes"},
		{"restart n1 among n1,n2", "among needs real processes"},
		{"trace on", "trace on needs real processes"},
	} {
		require.Contains(t, say(t, c, test.line), test.answer, test.line)
	}
}

func TestCluster_EndsAtItsLimits(t *testing.T) {
	c := NewCluster(toy.Algorithm(""), grammar.FirstElection)
	say(t, c, "kill all") // so that time is cheap
	beginning := c.Checkpoint()

	c.Advance(time.Hour)
	require.Equal(t, maxTime, c.now)
	require.Contains(t, string(c.Events()), "The simulation ends here, after 10 minutes.")
	require.Contains(t, say(t, c, "status"), "the simulation has ended")

	beginning.Restore()
	for range maxLines - 1 {
		require.Equal(t, "ok", say(t, c, "timeout 1s"))
	}
	require.Contains(t, say(t, c, "status"), "a simulation takes 500 commands")
	require.Contains(t, say(t, c, "reset"), "afresh")
}

// A fragileCore panics at a write.
type fragileCore struct{ core.Core }

func (fragileCore) Propose([]byte) (index, term uint64, err error) { panic("oops") }

func TestCluster_SurvivesPanicOfCore(t *testing.T) {
	sound := toy.Algorithm("")
	fragile := sound
	fragile.Start = func(o core.Options, disk []any) core.Core { return fragileCore{sound.Start(o, disk)} }

	c := NewCluster(fragile, grammar.FirstElection)
	say(t, c, "status")
	before := c.Checkpoint()
	require.Contains(t, say(t, c, "put x 1"), "with a panic: oops. "+startAgain)

	before.Restore()
	require.Equal(t, "killed n1", say(t, c, "kill leader"))
}
