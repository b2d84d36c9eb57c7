package members

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse_ReadsNamesAndAddresses(t *testing.T) {
	all, err := Parse("n1,n2=[::1]:7102/localhost:7002,n3#5f0c=a:1/a:2")
	require.NoError(t, err)
	require.Equal(t, []Member{
		{ID: "n1", Peer: "127.0.0.1:7101", Client: "127.0.0.1:7001"},
		{ID: "n2", Peer: "[::1]:7102", Client: "localhost:7002"},
		{ID: "n3#5f0c", Peer: "a:1", Client: "a:2"},
	}, all)
}

func TestParse_ExplainsMistakes(t *testing.T) {
	for _, test := range []struct{ text, message string }{
		{"", `"" isn't a valid member`},
		{"n0", `"n0" isn't a valid member`},
		{"alice", `"alice" isn't a valid member`},
		{"n1, n2", "with commas only"},
		{"n1=a/a:2", `"a" isn't a valid address`},
		{"n1=:1/a:2", "wildcard"},
		{"n1=a:1/0.0.0.0:2", "wildcard"},
		{"n1=[::]:1/a:2", "wildcard"},
		{"n1=a:0/a:2", "invalid port"},
		{"n1=a:1/a:65536", "invalid port"},
		{"n1=a:http/a:2", "invalid port"},
		{"n1=a:1", `"n1=a:1" isn't a valid member`},
		{"=a:1/a:2", `"=a:1/a:2" isn't a valid member`},
		{"n1=a:1/a:2,", `"" isn't a valid member`},
		{"n1=a:1/a:2,n1=a:3/a:4", "n1 appears twice"},
		{"n1#1=a:1/a:2,n1#2=a:3/a:4", "n1 appears twice"},
		{"n1=a:1/a:2,n2=a:3/a:2", "a:2 appears twice"},
		{"n1=a:1/a:1", "a:1 appears twice"},
		{strings.Repeat("n", MaxName) + "=a:1/a:2,n2=<:1/a:3", `"<:1"`},
		{strings.Repeat("n", MaxName+1) + "=a:1/a:2", `"nnnn`},
	} {
		_, err := Parse(test.text)
		require.ErrorContains(t, err, test.message)
	}
}

func TestLocal_NeedsNumberFrom1To98(t *testing.T) {
	for name, want := range map[string]bool{"n0": false, "n1": true, "n98": true, "n99": false} {
		_, ok := Local(name)
		require.Equal(t, want, ok, name)
	}
}

func TestCheckName_LimitsLength(t *testing.T) {
	for length, want := range map[int]bool{0: false, 1: true, MaxName: true, MaxName + 1: false} {
		require.Equal(t, want, CheckName(strings.Repeat("n", length)) == nil, "%d bytes", length)
	}
}

func TestFingerprint_IgnoresOnlyOrder(t *testing.T) {
	fingerprint := func(list string) string {
		all, err := Parse(list)
		require.NoError(t, err)
		return Fingerprint(all)
	}

	require.Equal(t, fingerprint("n1,n2"), fingerprint("n2,n1"))
	require.NotEqual(t, fingerprint("n1,n2"), fingerprint("n1,n3"))
	require.NotEqual(t, fingerprint("n1,n2"), fingerprint("n1,n2=a:1/a:2"))
}
