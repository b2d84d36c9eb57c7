package main

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"raftworkbook/stage5-election/api"
)

// If this test fails, users would lose data when they update. Fix the code, and leave the file in testdata as it is.
func TestEtcd_ReleasedKeysKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	const session = 6911288187262283
	const value = "two\nlines, \"quotes\", <é>"
	e := connect(t, startMembers(t, 1, nil))
	restoreReleasedKeys(t, e.client)

	// Each retry gets the saved response, and isn't applied again.
	for i, c := range []struct {
		write api.Request
		want  api.Response
	}{
		{api.Request{Op: api.Put, Key: "a", Value: new(value)}, api.Response{}},
		{api.Request{Op: api.Append, Key: "b", Value: new("1")}, api.Response{Length: new(1)}},
		{api.Request{Op: api.CAS, Key: "b", Expect: new("1"), Value: new("")}, api.Response{Swapped: new(true)}},
		{
			api.Request{Op: api.CAS, Key: "a", Expect: new("no"), Value: new("x")},
			api.Response{Swapped: new(false), Found: new(true), Value: new(value)},
		},
		{api.Request{Op: api.Delete, Key: "c"}, api.Response{Found: new(false)}},
	} {
		c.write.Session = session
		c.write.Seq = uint64(i + 1)
		got := ask(e, c.write)
		c.want.OK = true
		c.want.Index = got.Index
		require.Equal(t, c.want, got, c.write.Op)
	}

	require.Equal(t, []string{"a", "b"}, ask(e, api.Request{Op: api.List}).Keys)
	require.Equal(t, new(value), ask(e, api.Request{Op: api.Get, Key: "a"}).Value)
	require.Equal(t, new(""), ask(e, api.Request{Op: api.Get, Key: "b"}).Value)

	next := api.Request{Op: api.Append, Key: "b", Value: new("2"), Session: session, Seq: 6, Done: 6}
	require.Equal(t, new(1), ask(e, next).Length, "the session is still open")
}

func restoreReleasedKeys(t *testing.T, etcd *clientv3.Client) {
	text, err := os.ReadFile("testdata/etcd-keys.json")
	require.NoError(t, err)
	var keys []struct {
		Key, Value string
		Leased     bool
	}
	require.NoError(t, json.Unmarshal(text, &keys))

	lease, err := etcd.Grant(t.Context(), sessionTime)
	require.NoError(t, err)
	for _, k := range keys {
		id := clientv3.NoLease
		if k.Leased {
			id = lease.ID
		}
		_, err := etcd.Put(t.Context(), k.Key, k.Value, clientv3.WithLease(id))
		require.NoError(t, err)
	}
}
