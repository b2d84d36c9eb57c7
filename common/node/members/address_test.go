package members

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseAddresses_UsesListAsGiven(t *testing.T) {
	addrs, err := ParseAddresses("db1:7001,[::1]:7002,:7003")
	require.NoError(t, err)
	require.Equal(t, []string{"db1:7001", "[::1]:7002", ":7003"}, addrs)
}

func TestParseAddresses_ExplainsMistakes(t *testing.T) {
	for _, test := range []struct{ text, message string }{
		{"", `"" isn't a valid address`},
		{"a:1,", `"" isn't a valid address`},
		{"a:1, b:1", "with commas only"},
		{"a:1 b:1", "with commas"},
		{"a:1;b:1", "isn't a valid address"},
		{"a:1,n2", `"n2" isn't a valid address`},
		{"http://a:1", "use HOST:PORT"},
		{"a:-1", "invalid port"},
		{"n1=a:1", `"n1=a:1"`},
	} {
		_, err := ParseAddresses(test.text)
		require.ErrorContains(t, err, test.message)
	}
}

func TestCheckAddress_NeedsPortFrom1To65535(t *testing.T) {
	for addr, want := range map[string]bool{"a:0": false, "a:1": true, "a:65535": true, "a:65536": false} {
		require.Equal(t, want, CheckAddress(addr) == nil, addr)
	}
}

func TestCheckListeners_AllowsWildcardsAndHostNames(t *testing.T) {
	m := Member{Peer: "10.0.0.1:1", Client: "10.0.0.1:1"}
	for _, listener := range []string{"10.0.0.1:1", ":1", "0.0.0.0:1", "[::]:1", "host:1"} {
		require.NoError(t, m.CheckListeners(listener, listener))
	}
	for _, listener := range []string{"10.0.0.1:2", ":2", "127.0.0.1:1"} {
		require.ErrorContains(t, m.CheckListeners(listener, m.Client), "-peer "+listener)
		require.ErrorContains(t, m.CheckListeners(m.Peer, listener), "-listen "+listener)
	}
}
