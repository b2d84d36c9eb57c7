package lab

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
)

func TestStart_RepeatsAfterEarlyTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "early")
		require.NoError(t, os.WriteFile(file, nil, 0o644))
		t.Setenv("FAKE_EARLY", file)
		t.Setenv("FAKE_ELECTED", "n1")

		l := startLab(t, Options{Stage: 5, Nodes: 2})
		require.NoFileExists(t, file)
		for _, n := range l.nodes() {
			require.LessOrEqual(t, l.status(t.Context(), n).Term.Value, uint64(1))
		}
	})
}

func TestWrite_NamesNewLeaderOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv("FAKE_ELECTED", "n1")
		l := startLab(t, Options{Stage: 5, Nodes: 2})
		require.Equal(t, "ok", answer(t, l, "put x 1"))

		run(t, l, "wait get x @n2 => 1", "kill n1 => killed n1")
		_, err := l.admin(t.Context(), l.node("n2"), wire.Request{Op: "lead"})
		require.NoError(t, err)

		require.Equal(t, "ok (n2 is the leader now)", answer(t, l, "put x 2 => ok"))
		require.Equal(t, "ok", answer(t, l, "put x 3"))
	})
}

func TestElection_IsOverAfterCandidacy(t *testing.T) {
	for _, c := range []struct {
		role string
		term uint64
		over bool
	}{
		{"precandidate", 1, false},
		{"candidate", 2, false},
		{"leader", 1, true},
		{"follower", 2, true},
		{"candidate", 3, true},
	} {
		var s status
		s.Role.Value = c.role
		s.Term.Value = c.term
		require.Equal(t, c.over, electionIsOver(s, 2), "%v", c)
	}
}
