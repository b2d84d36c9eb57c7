package lab

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/netfault"
)

type status = map[string]any

// surveyOf returns the survey of a cluster of three, in which the running nodes report this.
func surveyOf(faults []netfault.Fault, running ...status) survey {
	s := survey{faults: faults, members: 3, alive: len(running)}
	for i, reported := range running {
		s.rows = append(s.rows, row{node: &node{Node: Node{ID: fmt.Sprint("n", i+1)}}, status: reported})
	}
	return s
}

func TestSurvey_KnowsWhetherMoreWillHappen(t *testing.T) {
	var (
		leader    = status{"role": "leader", "leader": "n1", "last_index": 2, "commit_index": 2}
		waiting   = status{"role": "leader", "leader": "n1", "last_index": 2, "commit_index": 1}
		follower  = status{"role": "follower", "leader": "n1", "last_index": 2, "commit_index": 2}
		behind    = status{"role": "follower", "leader": "n1", "last_index": 2, "commit_index": 1}
		restarted = status{"role": "follower"}
		candidate = status{"role": "candidate"}

		cut  = []netfault.Fault{{From: "n1", To: "n2", Kind: "cut"}}
		slow = []netfault.Fault{{From: "n1", To: "n2", Kind: "delay", Delay: time.Second}}
	)

	for name, c := range map[string]struct {
		running               []status
		faults                []netfault.Fault
		byHand, withElections bool
	}{
		"caught up":            {[]status{leader, follower}, nil, true, true},
		"behind":               {[]status{leader, behind}, nil, false, false},
		"uncommitted":          {[]status{waiting, behind}, nil, false, false},
		"behind a slow link":   {[]status{leader, behind}, slow, true, true},
		"behind a cut link":    {[]status{leader, behind, follower}, cut, true, false},
		"leader of a minority": {[]status{waiting}, nil, true, false},
		"timer still runs":     {[]status{restarted}, nil, true, false},
		"open election":        {[]status{candidate, restarted}, nil, true, false},
		"hopeless election":    {[]status{candidate}, nil, true, true},
	} {
		s := surveyOf(c.faults, c.running...)
		require.Equal(t, c.byHand, s.unrest() == nil, name)

		s.elects = true
		require.Equal(t, c.withElections, s.unrest() == nil, name)
	}
}

func TestSurvey_SaysWhatIsMissing(t *testing.T) {
	for unrest, s := range map[string]survey{
		"n1 is connected to 2 other nodes, not to 1": surveyOf(nil, status{"peers": 2}, status{"peers": 1}),
		"n2 is connected to 0 other nodes, not to 1": surveyOf(nil, status{"peers": 1}, status{"peers": 0}),
		"n2 has term 1, but the leader n1 has 2":     surveyOf(nil, status{"role": "leader", "term": 2}, status{"term": 1}),
		"n2 doesn't know how stale it is":            surveyOf(nil, status{"role": "leader", "staleness_ms": 1}, status{}),
		"n2 doesn't respond":                         surveyOf(nil, status{"role": "leader"}, nil),
	} {
		require.EqualError(t, s.unrest(), unrest)
	}
}
