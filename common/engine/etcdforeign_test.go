package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage5-election/api"
)

func TestEtcd_ForeignDataIsAnError(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	store := func(key, value string) {
		_, err := e.client.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	requireError := func(r api.Request, want string) {
		t.Helper()
		resp := ask(e, r)
		require.NotNil(t, resp.Error, r.Op)
		require.Contains(t, resp.Error.Message, want)
		require.NotContains(t, resp.Error.Message, "secret")
	}

	for why, value := range map[string]string{"isn't UTF-8": "secret\xff", "longer": strings.Repeat("secret", 30_000)} {
		store("kv/x", value)
		requireError(api.Request{Op: api.Get, Key: "x"}, why)
		requireError(api.Request{Op: api.CAS, Key: "x", Value: new("1")}, why)
		requireError(api.Request{Op: api.Append, Key: "x", Value: new("1")}, why)
		require.Equal(t, []string{"x"}, ask(e, api.Request{Op: api.List}).Keys)
		require.Equal(t, new(true), ask(e, api.Request{Op: api.Delete, Key: "x"}).Found)

		store("kv/x", value)
		require.Nil(t, ask(e, api.Request{Op: api.Put, Key: "x", Value: new("1")}).Error)
	}

	store("kv/y/\xff", "")
	requireError(api.Request{Op: api.List}, `"kv/y/\xff"`)
	require.Equal(t, []string{"y/"}, ask(e, api.Request{Op: api.List, Delimiter: "/"}).Prefixes)

	store(sessionKey(1), "secret")
	requireError(api.Request{Op: api.Delete, Key: "x", Session: 1, Seq: 1}, "another program")
}
