// Package game plays the moves of a puzzle: on a core with a bug, and on the correct one. It runs in the browser.
//
// The list of moves is the whole state. So each call plays all of them, and undo and links need no code here.
package game

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/modelcheck"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/site/cores/linked"
)

// MaxMoves bounds the work for a click, and the length of a link.
const MaxMoves = 100

// A Setup says how a puzzle begins.
type Setup struct {
	// Wrong and Correct are names in [linked.Cores].
	Wrong   string `json:"wrong"`
	Correct string `json:"correct"`

	Nodes   int        `json:"nodes"`
	Changes [][]string `json:"changes"` // the voters that a leader can be told to change to
	// Start has the moves before the player's first. Besides those of [modelcheck.Move], there are "deliver all" and
	// "drop all", which go on until no message is left.
	Start []string `json:"start"`
}

// A Step is a move, and the board after it.
type Step struct {
	Move    modelcheck.Move  `json:"move"`
	Because []trace.Reason   `json:"because,omitempty"`
	Board   modelcheck.Board `json:"board"`
}

// An Outcome is what a list of moves leads to.
type Outcome struct {
	// Steps are those of the core with the bug. The first has the start, and no move.
	Steps []Step `json:"steps"`
	// Problem says why the next move wasn't played, if there was one.
	Problem string `json:"problem,omitempty"`
	// Replay is there if the last step violates a property.
	Replay *Replay `json:"replay,omitempty"`
}

// A Replay is what the correct core does with the same moves.
type Replay struct {
	// Steps end with the first in which it acts differently.
	Steps []Step `json:"steps"`
	// Violation is "" if it survives the remaining moves too, as far as they're possible.
	Violation string `json:"violation,omitempty"`
}

// Play plays moves until one wins, is impossible, or makes a core panic.
func (s Setup) Play(moves []string) (o Outcome) {
	defer func() {
		if cause := recover(); cause != nil {
			o.Problem = fmt.Sprintf("That move makes a node panic: %v. A crash breaks no safety property, "+
				"so the move is taken back. Try another way.", cause)
		}
	}()

	g := s.Begin(linked.Cores[s.Wrong])
	o.Steps = []Step{{Board: g.Board()}}
	for i, text := range moves {
		if g.Violation != "" {
			break
		}
		if i == MaxMoves {
			o.Problem = fmt.Sprintf("A puzzle ends after %d moves. Undo some, or start over.", MaxMoves)
			break
		}
		m, possible := g.Find(text)
		if !possible {
			o.Problem = fmt.Sprintf("This link is damaged: move %d, %.40q, isn't possible. You can go on from the "+
				"moves before it.", i+1, text)
			break
		}

		var step Step
		g, step = take(g, m)
		o.Steps = append(o.Steps, step)
	}

	if g.Violation != "" {
		o.Replay = s.replay(o.Steps[1:])
	}
	return o
}

// Begin returns the game before the player's first move. It panics if the setup has an impossible move.
func (s Setup) Begin(a core.Algorithm) modelcheck.Game {
	g := modelcheck.NewGame(a, s.Nodes, s.Changes)
	for _, text := range s.Start {
		switch text {
		case "deliver all":
			g = playAll(g, "deliver")
		case "drop all":
			g = playAll(g, "drop")
		default:
			g = mustPlay(g, text)
		}
	}
	return g
}

// playAll delivers or drops the oldest message, until there is none.
func playAll(g modelcheck.Game, verb string) modelcheck.Game {
	for {
		messages := g.Board().Messages
		if len(messages) == 0 {
			return g
		}
		g = mustPlay(g, verb+" "+messages[0].From+" "+messages[0].To)
	}
}

func mustPlay(g modelcheck.Game, text string) modelcheck.Game {
	m, possible := g.Find(text)
	if !possible {
		panic(fmt.Sprintf("the puzzle's start has the impossible move %q", text))
	}
	return g.Play(m)
}

func take(g modelcheck.Game, m modelcheck.Move) (modelcheck.Game, Step) {
	next := g.Play(m)
	return next, Step{Move: m, Because: g.Reasons(m), Board: next.Board()}
}

// replay makes the moves of the core with the bug on the correct core.
func (s Setup) replay(wrong []Step) *Replay {
	g := s.Begin(linked.Cores[s.Correct])
	r := &Replay{Steps: []Step{{Board: g.Board()}}}

	same := true
	for _, theirs := range wrong {
		m, possible := g.Find(theirs.Move.Text)
		if !possible {
			continue
		}

		var ours Step
		g, ours = take(g, m)
		if same {
			r.Steps = append(r.Steps, ours)
			same = ActSame(ours.Board, theirs.Board)
		}
	}

	r.Violation = g.Violation
	return r
}

// ActSame reports whether two boards agree in what the page tells of a move. A difference in a vote, on a disk or in a
// rejection's details becomes an act only later, and that's the moment to show.
func ActSame(a, b modelcheck.Board) bool {
	return slices.Equal(acts(a), acts(b))
}

func acts(b modelcheck.Board) (all []string) {
	for _, n := range b.Nodes {
		m := n.Memory
		all = append(all, fmt.Sprintln(m.Role, m.Term, m.LastIndex, m.LastTerm, m.CommitIndex))
	}
	for _, m := range b.Messages {
		agrees := m.Fields.Success || m.Fields.VoteGranted
		all = append(all, fmt.Sprintln(m.From, m.To, m.Kind, m.Fields.Entries, agrees))
	}
	return all
}
