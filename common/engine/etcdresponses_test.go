package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage5-election/api"
)

func TestEtcd_SavedResponseRefersToLongValue(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	long := strings.Repeat("<", api.MaxValue)
	put := func(key, value string) {
		require.Nil(t, ask(e, api.Request{Op: api.Put, Key: key, Value: &value}).Error)
	}
	compact := func() {
		put("other", "") // so that no earlier revision is the latest
		_, err := e.client.Compact(t.Context(), int64(ask(e, api.Request{Op: api.Get, Key: "other"}).Index))
		require.NoError(t, err)
	}
	session := ask(e, api.Request{Op: api.Register}).Session
	cas := func(seq uint64) api.Response {
		return ask(e, api.Request{Op: api.CAS, Key: "x", Expect: new("1"), Value: new("2"), Session: session, Seq: seq})
	}
	requireOriginal := func(resp api.Response, why string) {
		t.Helper()
		require.Equal(t, new(false), resp.Swapped, why)
		require.True(t, resp.Value != nil && *resp.Value == long, why)
	}

	put("x", long)
	requireOriginal(cas(1), "the first attempt")
	saved, err := e.client.Get(t.Context(), responseKey(session, 1))
	require.NoError(t, err)
	require.Less(t, len(saved.Kvs[0].Value), maxSavedValue)

	compact()
	requireOriginal(cas(1), "the key still has the value")

	requireOriginal(cas(2), "the first attempt")
	put("x", "1")
	requireOriginal(cas(2), "etcd's history still has the value")

	compact()
	require.ErrorContains(t, cas(2).Error, api.SessionExpired)
	require.Equal(t, new("1"), ask(e, api.Request{Op: api.Get, Key: "x"}).Value, "no retry may swap")
}
