package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage3-log-replication/api"
)

func TestRequestQueue_HasBounds(t *testing.T) {
	q := newRequestQueue()
	half := &pendingRequest{command: make([]byte, maxTakenBytes/2)}
	for range maxQueuedBytes / len(half.command) {
		require.Nil(t, q.put(half))
	}
	require.Equal(t, errBusy, q.put(half))
	for range maxQueuedBytes / maxTakenBytes {
		<-q.ready
		require.Len(t, q.take(), 2)
	}
	require.Empty(t, q.ready)
	require.Empty(t, q.take())

	huge := &pendingRequest{command: make([]byte, 2*maxTakenBytes)}
	require.Nil(t, q.put(huge))
	require.Len(t, q.take(), 1)

	finished := make(chan *pendingRequest, maxWaiting)
	for range maxWaiting {
		require.Nil(t, q.put(&pendingRequest{finished: finished}))
	}
	require.Equal(t, errBusy, q.put(&pendingRequest{}))

	q.close(shuttingDown("n1"))
	require.Len(t, finished, maxWaiting)
	require.Equal(t, api.Unavailable, q.put(&pendingRequest{}).Code)
}
