package sim

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/internal/toy"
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

func TestCluster_RejectsWrongLines(t *testing.T) {
	c := NewCluster(toy.Algorithm(""))
	for line, answer := range map[string]string{
		"kill":         "expected: kill NODE, or leader, or all",
		"kill n9":      "there is no n9",
		"kill leader":  "there is no leader",
		"cut n1>n1":    "there is no link n1>n1; links between nodes are called n1>n2",
		"slow n1>n2 x": "x isn't a time; write 500ms, for example",
		"transfer n1":  "there is no leader; try again later",
	} {
		c.Run(line)
		require.Equal(t, answer, answers(t, c)[line])
	}
}
