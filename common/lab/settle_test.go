package lab

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/netfault"
)

func TestSurvey_KnowsWhetherMoreWillHappen(t *testing.T) {
	type status = map[string]any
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
		s := survey{faults: c.faults, members: 3}
		for i, reported := range c.running {
			s.rows = append(s.rows, row{node: &node{Node: Node{ID: fmt.Sprint("n", i+1)}}, status: reported})
		}
		require.Equal(t, c.byHand, s.unrest() == nil, name)

		s.elects = true
		require.Equal(t, c.withElections, s.unrest() == nil, name)
	}
}

// A resumed server finds old requests in its buffers. A pasted line mustn't overtake them.
func TestSettle_SingleServerGetsTimeToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Lab{opt: Options{Stage: 1, Pace: 1}}
		l.noteChange("resume")

		began := time.Now()
		l.settleBefore(t.Context(), "get log")
		require.Equal(t, spreadTime, time.Since(began))
	})
}
