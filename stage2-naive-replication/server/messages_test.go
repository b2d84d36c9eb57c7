package server

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// Messages that a node can't trust.

func TestNode_IgnoresInvalidMessages(t *testing.T) {
	rule.Is(t, "malformed messages, and commands that aren't writes, neither crash a node nor reach its store")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for _, line := range []string{
			"",
			"null",
			"[]",
			`{"from":"n3","to":"n1","done":1}`,
			`{"from":"n2","to":"n9","done":1}`,
			`{"from":"n2","to":"n1","write":{"number":1,"command":5}}`,
			`{"from":"n2","to":"n1","done":-1}`,
		} {
			c.node("n1").deliver("n2", []byte(line))
		}

		for _, command := range []string{
			`"x"`,
			`{}`,
			`{"id":1,"op":"put","key":"x"}`,
			`{"id":1,"op":"get","key":"x"}`,
			`{"id":1,"op":"status"}`,
		} {
			c.node("n2").deliver("n1", []byte(`{"from":"n1","to":"n2","write":{"number":1,"command":`+command+`}}`))
		}
		require.Zero(t, c.node("n2").store.Len(), "n2's store must have no keys")

		c.put("n1", "x", "1")
		c.requireValue("x", "1", "n2")
	})
}

func TestNode_AcceptsMessagesOnlyFromTheirSender(t *testing.T) {
	rule.Is(t, "a node rejects a message if one of its fields has the wrong type, if it's addressed to another node, "+
		"or if its sender doesn't match the connection that it arrived on")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		c.send("n1", put("x", "1"))
		synctest.Wait()
		ack := []byte(`{"from":"n3","to":"n1","done":1}`)

		require.Error(t, c.node("n1").deliver("n3", []byte(`{"from":"n3","to":"n1","done":1,"write":5}`)))
		require.Error(t, c.node("n1").deliver("n3", []byte(`{"from":"n3","to":"n2","done":1}`)))
		require.Error(t, c.node("n1").deliver("n2", ack))
		c.requireValue("x", "absent", "n1")

		require.NoError(t, c.node("n1").deliver("n3", ack))
		c.requireValue("x", "1", "n1")
	})
}
