package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestStatus_NotesThatNoServerKnowsLeader(t *testing.T) {
	statuses := map[string]string{
		"leader:1":    `{"role":"leader","leader":"n1"}`,
		"follower:1":  `{"role":"follower","leader":"n1"}`,
		"lost:1":      `{"role":"follower","leader":""}`,
		"candidate:1": `{"role":"candidate","leader":""}`,
		"single:1":    `{"keys":0}`, // a stage without leaders
	}
	send := func(_ context.Context, servers []string, _ []byte) ([]byte, error) {
		if status, ok := statuses[servers[0]]; ok {
			return []byte(`{"id":1,"ok":true,"status":` + status + `}`), nil
		}
		return nil, errors.New("connection refused")
	}

	for _, tc := range []struct {
		servers string
		noted   bool
		code    Exit
	}{
		{"lost:1,candidate:1", true, Done},
		{"lost:1,dead:1", true, Done},
		{"lost:1", true, Done},
		{"lost:1,leader:1", false, Done},
		{"candidate:1,follower:1,dead:1", false, Done},
		{"follower:1", false, Done},
		{"single:1,dead:1", false, Done},
		{"single:1", false, Done},
		{"dead:1,dead:2", false, Failed},
	} {
		got := runWith(send, "status", "-servers", tc.servers)

		noted := strings.Contains(got.stderr, "No server that responded is a leader or knows of one.\n")
		assert.Equal(t, tc.noted, noted, "%s: %s", tc.servers, got.stderr)
		assert.Equal(t, tc.code, got.code, tc.servers)
	}
}

// Behind a tunnel, a follower redirects the request for the members to an address that never responds.
func TestStatus_StopsAskingFollowersOnceLeaderHasListedMembers(t *testing.T) {
	var ended error
	send := func(ctx context.Context, servers []string, request []byte) ([]byte, error) {
		role, _, _ := strings.Cut(servers[0], ":")
		switch {
		case !strings.Contains(string(request), `"members"`):
			return []byte(`{"status":{"id":"` + role + `","role":"` + role + `","leader":"n1"}}`), nil
		case role == "leader":
			return []byte(`{"members":[{"id":"leader"},{"id":"follower"}]}`), nil
		}
		<-ctx.Done()
		ended = ctx.Err()
		return nil, ended
	}

	runWith(send, "status", "-servers", "follower:1,leader:1", "-timeout", "1m")

	assert.ErrorIs(t, ended, context.Canceled)
}
