package wire

import (
	"reflect"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	stage0 "raftworkbook/stage0-kvserver/api"
	stage1 "raftworkbook/stage1-client/api"
	stage2 "raftworkbook/stage2-naive-replication/api"
	stage3 "raftworkbook/stage3-log-replication/api"
	stage4 "raftworkbook/stage4-smart-client/api"
	stage5 "raftworkbook/stage5-election/api"
	stage6 "raftworkbook/stage6-compaction/api"
	stage7 "raftworkbook/stage7-membership/api"
)

// Status must have a field of a compatible type for every field that any stage reports.
func TestStatus_HasEveryFieldOfTheStages(t *testing.T) {
	for stage, sent := range []reflect.Type{
		reflect.TypeFor[stage0.NodeStatus](),
		reflect.TypeFor[stage1.NodeStatus](),
		reflect.TypeFor[stage2.NodeStatus](),
		reflect.TypeFor[stage3.NodeStatus](),
		reflect.TypeFor[stage4.NodeStatus](),
		reflect.TypeFor[stage5.NodeStatus](),
		reflect.TypeFor[stage6.NodeStatus](),
		reflect.TypeFor[stage7.NodeStatus](),
	} {
		for field := range sent.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			kind := field.Type
			if kind.Kind() == reflect.Pointer {
				kind = kind.Elem() // a nil pointer would encode as null, which decodes into any type
			}
			text, err := json.Marshal(map[string]any{name: reflect.Zero(kind).Interface()})
			require.NoError(t, err)

			err = json.Unmarshal(text, new(Status), json.RejectUnknownMembers(true))
			require.NoError(t, err, "stage %d sends %q; add it to Status in common/lab/wire/status.go", stage, name)
		}
	}
}

// A missing or null field can be distinguished from zero, and unknown fields are ignored.
func TestStatus_MissingDiffersFromZero(t *testing.T) {
	status, err := Response{Status: []byte(`{"term":0,"peers":null,"mood":["good"]}`)}.ReadStatus()
	require.NoError(t, err)
	require.Equal(t, Status{Term: Optional[uint64]{Present: true}}, status)
}

func TestReadStatus_MarksWhereItCutsLongStatus(t *testing.T) {
	_, err := Response{Status: []byte(`"` + strings.Repeat("x", 1000) + `"`)}.ReadStatus()
	require.ErrorContains(t, err, "xxx...")
}
