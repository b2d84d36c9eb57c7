// Package game plays a puzzle's moves on both a buggy core and the correct one. It runs in the browser.
//
// A game's only state is its list of moves, which every call replays from the start. This lets the page implement undo
// and shareable links without any support from this package.
package game

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/modelcheck"
	"raftworkbook/common/node/quote"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/site/cores/linked"
)

// MaxMoves limits the length of a game, which bounds both the work per click and the length of the page's URL.
const MaxMoves = 100

// A Setup describes a puzzle's starting position.
type Setup struct {
	// Wrong and Correct are names in [linked.Cores].
	Wrong   string `json:"wrong"`
	Correct string `json:"correct"`

	Nodes   int        `json:"nodes"`
	Changes [][]string `json:"changes"` // the sets of voters that the player may ask a leader to switch to
	// Start lists the moves that are played before the player takes over. In addition to the moves of
	// [modelcheck.Move], it accepts "deliver all" and "drop all", which repeat until no messages are left.
	Start []string `json:"start"`
}

// A MoveResult is a move together with the resulting board.
type MoveResult struct {
	Move    modelcheck.Move  `json:"move"`
	Because []trace.Reason   `json:"because,omitempty"`
	Board   modelcheck.Board `json:"board"`
}

// An Outcome is the result of playing a list of moves.
type Outcome struct {
	// Steps records the game on the buggy core. The first step holds the starting board and has no move.
	Steps []MoveResult `json:"steps"`
	// Problem explains why a move couldn't be played. It's empty if nothing went wrong.
	Problem string `json:"problem,omitempty"`
	// Replay is set only if the last step violates a safety property.
	Replay *Replay `json:"replay,omitempty"`
}

// A Replay is the result of playing the same moves on the correct core.
type Replay struct {
	// Steps ends with the first step in which the correct core behaves differently from the buggy one.
	Steps []MoveResult `json:"steps"`
	// Violation is empty if the correct core stays safe through all the moves, skipping any that are impossible for it.
	Violation string `json:"violation,omitempty"`
}

// Play plays moves until one wins, is impossible, or makes a core panic.
func (s Setup) Play(moves []string) (o Outcome) {
	defer func() {
		if cause := recover(); cause != nil {
			o.Problem = fmt.Sprintf("That move makes a node panic: %v. A crash isn't a safety violation, "+
				"so the move was undone. Try another way.", cause)
		}
	}()

	g := s.Begin(linked.Cores[s.Wrong])
	o.Steps = []MoveResult{{Board: g.Board()}}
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
			o.Problem = fmt.Sprintf("This link is damaged: move %d, %s, isn't possible. You can continue from the "+
				"moves before it.", i+1, quote.Short(text, 40))
			break
		}

		var step MoveResult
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

// playAll delivers or drops messages, oldest first, until none are left.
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
		panic(fmt.Sprintf("the puzzle's setup contains the impossible move %q", text))
	}
	return g.Play(m)
}

func take(g modelcheck.Game, m modelcheck.Move) (modelcheck.Game, MoveResult) {
	next := g.Play(m)
	return next, MoveResult{Move: m, Because: g.Reasons(m), Board: next.Board()}
}

// replay repeats the buggy core's game on the correct core.
func (s Setup) replay(wrong []MoveResult) *Replay {
	g := s.Begin(linked.Cores[s.Correct])
	r := &Replay{Steps: []MoveResult{{Board: g.Board()}}}

	same := true
	for _, theirs := range wrong {
		m, possible := g.Find(theirs.Move.Text)
		if !possible {
			continue
		}

		var ours MoveResult
		g, ours = take(g, m)
		if same {
			r.Steps = append(r.Steps, ours)
			same = ActSame(ours.Board, theirs.Board)
		}
	}

	r.Violation = g.Violation
	return r
}

// ActSame reports whether two boards show the same visible behavior. It ignores differences in recorded votes, disk
// contents and the details of a rejection, because we want to show the later step in which they affect what a node
// does.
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
