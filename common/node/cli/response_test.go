package cli

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/host"
)

func TestResponse_StandardOutputHasOnlyData(t *testing.T) {
	const member = `"members":[{"id":"n1#5f","peer":"p:1","client":"c:1","state":"voter"}]`
	for _, tc := range []struct {
		line, fields string
		want         result
	}{
		{"put k v", `"index":7,"cluster":"c",` + member, result{stdout: "ok\n"}},
		{"get k", `"found":true,"value":"absent"`, result{stdout: "absent\n"}},
		{"get k", `"found":true,"value":"v","version":2`, result{stdout: "v\n"}},
		{"get k", `"found":true,"value":""`, result{stdout: "\n"}},
		{"get k", `"found":false,"staleness_ms":3`, result{stderr: "absent\n", code: No}},
		{"get k -json", `"found":false`, result{stdout: `{"id":1,"ok":true,"found":false}` + "\n", code: No}},
		{"get k -json", `"value":"\u003c"`, result{stdout: `{"id":1,"ok":true,"value":"<"}` + "\n"}},
		{"get k -json", `"value":"\u007f\u0085"`, result{stdout: `{"id":1,"ok":true,"value":"\u007f\u0085"}` + "\n"}},
		{"get k -raw", `"found":true,"value":" v\r\n\u001b"`, result{stdout: " v\r\n\x1b"}},
		{"get k -raw", `"found":true,"value":""`, result{}},
		{"get k -raw", `"found":false`, result{stderr: "absent\n", code: No}},
		{"delete k", `"found":true`, result{stdout: "ok\n"}},
		{"delete k", `"found":false`, result{stderr: "absent\n"}},
		{"cas k a b", `"swapped":true`, result{stdout: "swapped\n"}},
		{"cas k a b", `"swapped":false,"found":true,"value":"c"`, result{"c\n", "not swapped\n", No}},
		{"cas k a b", `"swapped":false,"found":false`, result{"", "not swapped: absent\n", No}},
		{"list", `"keys":[],"prefixes":[]`, result{}},
		{
			"list -limit 2", `"keys":["it's"],"prefixes":["a/"],"more":true`,
			result{"it's\na/\n", `there are more keys; continue with -after 'it'\''s'` + "\n", Done},
		},
		{"log", `"log":["e"],"more":true`, result{"e\n", "there are older entries; -limit shows up to 1000\n", Done}},
		{"status", `"status":{"node":"n1"}`, result{stdout: "{\n  \"node\": \"n1\"\n}\n"}},
		{
			"members -servers a:1", `"stale":true,` + member,
			result{"n1   voter    p:1  c:1\n", "This list may be stale, because no leader has confirmed it.\n", Done},
		},
		{"rename a b", `"value":"v"`, result{stdout: "v\n"}},
		{"rename a b", `"moved":2`, result{stdout: "2\n"}},
	} {
		got := runWith(responds(`{"id":1,"ok":true,`+tc.fields+`}`), words(tc.line)...)
		assert.Equal(t, tc.want, got, "%s: %s", tc.line, tc.fields)
	}
}

func TestResponse_NoteHasNoControlCharacters(t *testing.T) {
	got := runWith(responds(`{"keys":["\u001b[2J"],"more":true}`), "list", "-limit=1")
	assert.Equal(t, `there are more keys; continue with -after ''"$(printf '\033')"'[2J'`+"\n", got.stderr)

	fails := func(context.Context, []string, []byte) ([]byte, error) { return nil, errors.New("\x1b[2J") }
	assert.Equal(t, `\x1b[2J`+"\n", runWith(fails, "get", "k").stderr)
}

func TestResponse_PointsFromAbsentToFlag(t *testing.T) {
	got := runWith(responds(`{"swapped":false,"found":false}`), "cas", "k", "absent", "v")
	assert.Contains(t, got.stderr, "write -absent")
	assert.Equal(t, No, got.code)
}

func TestResponse_TerminalShowsKeyWithNewline(t *testing.T) {
	device, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0) // a character device, like a terminal
	require.NoError(t, err)
	defer device.Close()

	var stderr strings.Builder
	c := Client{Call: &Call{Host: &host.Host{Stdout: device, Stderr: &stderr}}}
	require.NoError(t, c.PrintResponse([]byte(`{"keys":["a\nb"]}`)))
	assert.Empty(t, stderr.String())
}

// Replacing n3 again would evict the healthy node that has taken the retired one's place.
func TestStatus_GivesNoAdviceAboutRetiredNode(t *testing.T) {
	statuses := map[string]string{
		"new:1": `{"status":{"node":"n3","id":"n3#new","role":"leader","leader":"n3","cluster":"c"}}`,
		"old:1": `{"status":{"node":"n3","id":"n3#old","role":"follower","leader":"n3","cluster":"c"}}`,
	}
	send := func(_ context.Context, servers []string, request []byte) ([]byte, error) {
		if strings.Contains(string(request), `"members"`) {
			return []byte(`{"members":[{"id":"n3#new","peer":"new:2","client":"new:1"}]}`), nil
		}
		return []byte(statuses[servers[0]]), nil
	}

	const table = "server  node  role        leader  cluster\n" +
		"old:1   n3    non-member  n3      c\n" +
		"new:1   n3    leader      n3      c\n"
	const note = "The n3 at old:1 isn't the member n3, which has a different ID and is listed at new:1.\n"
	assert.Equal(t, result{table, note, Done}, runWith(send, "status", "-servers=old:1,new:1"))
}

func TestStatus_AsksAllServers(t *testing.T) {
	send := func(_ context.Context, servers []string, _ []byte) ([]byte, error) {
		if servers[0] == "dead:1" {
			return nil, errors.New("connection refused")
		}
		return []byte(`{"status":{"node":"n1","leader":"","last_index":3}}`), nil
	}
	const note = "dead:1 did not report its status: connection refused\n"

	table := "server  node  leader  last\nb:1     n1    -       3\n"
	const noLeader = "No server that responded is a leader or knows of one.\n"
	assert.Equal(t, result{table, noLeader + note, Done}, runWith(send, "status", "-servers=dead:1,b:1"))
	assert.Equal(t, result{"", note + note, Failed}, runWith(send, "status", "-servers=dead:1,dead:1"))
}
