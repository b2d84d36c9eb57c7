package sim

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/internal/toy"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/web/recording"
)

// answers returns what a cluster has recorded as the answer to each line.
func answers(t *testing.T, c *Cluster) map[string]string {
	t.Helper()
	text, _ := c.JSON(0)
	var events []recording.Event
	require.NoError(t, json.Unmarshal(text, &events))
	all := map[string]string{}
	for _, e := range events {
		if e.Command != nil {
			all[e.Command.Line] = e.Command.Answer
		}
	}
	return all
}

func TestCluster_ChangedPastHasNewFuture(t *testing.T) {
	c := NewCluster(toy.Algorithm(""))
	run := func(line string) {
		c.Run(line)
		c.Advance(c.now + time.Second)
	}
	run("lead n1")
	run("put x 1")
	before := c.now
	run("cut n1>n2")
	run("kill leader")
	run("put x 2")
	run("put x 3")
	all := answers(t, c)
	require.Equal(t, "ok", all["put x 1"])
	require.Equal(t, "no response within 2s; a write may or may not be applied", all["put x 2"])

	first, _ := c.JSON(0)
	c.Rewind(c.now)
	again, _ := c.JSON(0)
	require.True(t, bytes.Equal(first, again), "the same past gives the same events")

	run("kill all") // nothing is left that could happen
	run("put x 4")

	c.Rewind(before)
	run("put x 4")
	run("put x 5 @n2")
	all = answers(t, c)
	require.Equal(t, "ok", all["put x 4"])
	require.Equal(t, "not the leader", all["put x 5 @n2"])
	require.NotContains(t, all, "kill leader")
}

func TestCluster_HasGrammarOfLab(t *testing.T) {
	require.Subset(t, grammar.Names(userStage), offered())

	c := NewCluster(toy.Algorithm(""))
	for _, test := range []struct{ line, answer string }{
		{"kill", "kill: name a node; usage: kill NODE..."},
		{"kill n9", `there is no node "n9"; the nodes are n1, n2, n3, n4, n5`},
		{"kill leader", "no running node is the leader now"},
		{"cut n1>n1", "n1>n1 is not a link"},
		{"slow n1>n2 x", "x is not a time"},
		{"transfer n1", "there is no leader; try again later"},
		{"help", "kill NODE..."},
		{"help kill", "Kill a node"},

		{"run get x", "run needs real processes"},
		{"cut client<n1", "a link of the client needs real processes"},
		{"get x within 1s", "within needs real processes"},
		{"after 1s kill n1", "after needs real processes"},

		{"> lead n1", "ok"},
		{`put "a b" "c d" @leader`, "ok"},
		{"partition n1,n2 n3 n4", "ok"},
		{"kill n4 n5 => absent", "expected absent, got ok"},
	} {
		c.Run(test.line)
		c.Advance(c.now + time.Second)
		require.Contains(t, answers(t, c)[test.line], test.answer, test.line)
	}

	applied := uint64(len(c.checker.applied))
	require.Equal(t, `"c d"`, c.value("a b", applied))
	require.Equal(t, "absent", c.value("a", applied))
}
