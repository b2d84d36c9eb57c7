package cli

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"raftworkbook/common/node/host"
)

func TestVersion_PrintsOnlyWhatProgramHas(t *testing.T) {
	for want, p := range map[string]Program{
		"kv\n":                                {Name: "kv"},
		"kv\npeer protocol 2\n":               {Name: "kv", Protocol: 2},
		"kv\nlog format 3\npeer protocol 4\n": {Name: "kv", LogVersion: 3, Protocol: 4},
	} {
		for _, command := range []string{"version", "--version"} {
			var stdout strings.Builder
			assert.Zero(t, p.Run(&host.Host{Stdout: &stdout}, []string{command}))
			assert.Equal(t, want, stdout.String()) // Go records no commit in a test binary
		}
	}
}

func TestVersion_NamesCommit(t *testing.T) {
	built := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "1706bf86"}, {Key: "vcs.modified", Value: modified}}
	}
	assert.Equal(t, []string{"commit 1706bf86"}, describeCommit(built("false")))
	assert.Equal(t, []string{"commit 1706bf86, with uncommitted changes"}, describeCommit(built("true")))
}
