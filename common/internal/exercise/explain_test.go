package exercise

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

func TestCalls_MarksWhereItCutsTheStack(t *testing.T) {
	b := &Build{stage: stages.Stage{Name: "stage0-first"}}
	const call, line = "kv.add()\n\tstage0-first/kv/kv.go:7\n", "\n  stage0-first/kv/kv.go:7, in add"

	require.Equal(t, strings.Repeat(line, 5), b.calls(strings.Repeat(call, 5)))
	require.Equal(t, strings.Repeat(line, 5)+"\n  ...", b.calls(strings.Repeat(call, 8)))
}
