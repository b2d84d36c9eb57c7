package server

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// Messages that a node can't trust.

func TestNode_IgnoresInvalidMessages(t *testing.T) {
	rule.Is(t, "malformed messages neither crash a node nor reach its store")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for _, line := range []string{
			"",
			"null",
			"[]",
			`{"from":"n3","to":"n1","term":1}`,
			`{"from":"n2","to":"n9","term":1}`,
			`{"from":"n2","to":"n1","term":1}`,
			`{"from":"n2","to":"n1","term":-1,"append":{}}`,
			`{"from":"n2","to":"n1","term":2,"appended":{"success":true,"index":9}}`,
		} {
			c.node("n1").deliver("n2", []byte(line))
		}

		synctest.Wait()
		require.False(t, c.node("n1").stopped(), "n1 must still be running")
		require.Zero(t, c.node("n1").store.Len(), "n1's store must have no keys")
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
		s := c.status("n1")
		ack := fmt.Appendf(nil, `{"from":"n3","to":"n1","term":%d,"appended":{"success":true,"index":%d}}`, s.Term,
			s.LastIndex)

		wrongType := bytes.Replace(ack, []byte("true"), []byte("5"), 1)
		misaddressed := bytes.Replace(ack, []byte("n1"), []byte("n2"), 1)
		require.Error(t, c.node("n1").deliver("n3", wrongType))
		require.Error(t, c.node("n1").deliver("n3", misaddressed))
		require.Error(t, c.node("n1").deliver("n2", ack))
		c.requireValue("x", "absent", "n1")

		require.NoError(t, c.node("n1").deliver("n3", ack))
		c.requireValue("x", "1", "n1")
	})
}
