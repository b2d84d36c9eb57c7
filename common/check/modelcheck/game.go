package modelcheck

import (
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/check/core"
)

// A Game is a cluster in which a player chooses each event, and the model checker's checks run after every move. The
// algorithm must hold elections. A Game is immutable: playing a move returns a new Game.
type Game struct {
	// Violation is empty as long as every property holds. Once it is set, no more moves are possible.
	Violation string

	x        *explorer
	state    state    // state.inFlight is unused, because a game doesn't limit the number of messages
	inFlight []flight // oldest first
	sent     int
	leaders  []*local // the state of each leader at the time of its election
}

// A flight is a message that has been sent but not yet delivered or dropped.
type flight struct {
	id    int
	input int32
}

// A Move is an event that the player can choose.
type Move struct {
	// Text names the move in one of these forms: "timeout n1", "heartbeat n1", "write n1", "restart n1", "change n1 n2
	// n3" (ask n1 to change the voters to n2 and n3), "deliver n1 n2" or "drop n1 n2" (the oldest message from n1 to
	// n2), and "deliver n1 n2 3" (the third oldest).
	Text string `json:"text"`
	// Node is the node that the move affects. Message is the ID of the message to deliver or drop, or 0 for other
	// moves.
	Node    string `json:"node"`
	Message int    `json:"message,omitempty"`

	input int32 // 0 if the move drops a message
}

// NewGame returns a game with a freshly started cluster. changes lists the sets of voters that the player may ask a
// leader to switch to.
func NewGame(a core.Algorithm, nodes int, changes [][]string) Game {
	x := newExplorer(a, Bounds{Nodes: nodes, Changes: changes, Crashes: 1})
	return Game{x: x, state: x.initial}
}

// Moves returns all moves that are currently possible.
func (g Game) Moves() []Move {
	if g.Violation != "" {
		return nil
	}

	var moves []Move
	for node := range g.x.Nodes {
		moves = append(moves, g.nodeMoves(g.x.local(&g.state, node))...)
	}
	return append(moves, g.messageMoves()...)
}

func (g Game) nodeMoves(n *local) []Move {
	move := func(verb string, in action) Move {
		words := append([]string{verb, n.id}, in.voters...)
		return Move{Text: strings.Join(words, " "), Node: n.id, input: g.x.inputNumber(in)}
	}

	restart := move("restart", action{kind: crash})
	if !n.leads() {
		return []Move{move("timeout", action{kind: elect, after: n.state.Term}), restart}
	}

	moves := []Move{move("heartbeat", action{kind: heartbeat}), restart, move("write", action{kind: propose})}
	if n.voters != g.x.Nodes {
		return moves // its log already contains a membership change
	}
	for _, voters := range g.x.Changes {
		moves = append(moves, move("change", action{kind: change, voters: voters}))
	}
	return moves
}

func (g Game) messageMoves() []Move {
	var moves []Move
	onLink := map[string]int{}
	for _, f := range g.inFlight {
		m := g.x.inputs[f.input].message
		name := m.From + " " + m.To
		onLink[name]++
		if place := onLink[name]; place > 1 {
			name += fmt.Sprint(" ", place)
		}

		moves = append(moves,
			Move{Text: "deliver " + name, Node: m.To, Message: f.id, input: f.input},
			Move{Text: "drop " + name, Node: m.To, Message: f.id})
	}
	return moves
}

// Find returns the move with the given text and reports whether that move is currently possible.
func (g Game) Find(text string) (Move, bool) {
	for _, m := range g.Moves() {
		if m.Text == text {
			return m, true
		}
	}
	return Move{}, false
}

// Play returns the game that results from m, which must be one of g's moves. It panics if the algorithm does.
func (g Game) Play(m Move) Game {
	g.inFlight = slices.DeleteFunc(slices.Clone(g.inFlight), func(f flight) bool { return f.id == m.Message })
	if m.input == 0 {
		return g
	}

	node := slices.Index(g.x.ids, m.Node)
	before := g.x.local(&g.state, node)
	o := g.x.step(g.state.nodes[node], m.input)
	after := g.x.locals[o.next]

	g.state.nodes[node] = o.next
	for _, input := range o.sent {
		g.sent++
		g.inFlight = append(g.inFlight, flight{id: g.sent, input: input})
	}
	if after.leads() && !before.leads() {
		g.leaders = append(slices.Clip(g.leaders), after)
	}

	g.state.committed, g.Violation = g.x.histories.commit(g.state.committed, after, o.applied)
	if g.Violation == "" {
		g.Violation = g.check()
	}
	return g
}

// check returns a description of the violated property, if any. The search can afford to find some violations a few
// events later or on another path, but a player needs to know immediately, so check examines every node as well as
// former leaders.
func (g Game) check() string {
	for i, a := range g.leaders {
		for _, b := range g.leaders[:i] {
			if a.state.Term == b.state.Term {
				return violated(core.ElectionSafety, "%s and %s were both elected in term %d", b.id, a.id, a.state.Term)
			}
		}
	}

	for node := range g.x.Nodes {
		if violation := g.x.check(&g.state, node); violation != "" {
			return violation
		}
	}
	return ""
}

// Solve returns a shortest sequence of moves that leads to a violation, or nil if it finds none within the given number
// of states.
func (g Game) Solve(states int) []string {
	type visit struct {
		game  Game
		moves []string
	}

	seen := map[uint64]bool{g.key(): true}
	for queue := []visit{{game: g}}; len(queue) > 0 && len(seen) < states; queue = queue[1:] {
		from := queue[0]
		for _, m := range from.game.Moves() {
			if m.input == 0 {
				continue // dropping a message is equivalent to never delivering it
			}

			next := visit{game: from.game.Play(m), moves: append(slices.Clip(from.moves), m.Text)}
			if next.game.Violation != "" {
				return next.moves
			}
			if key := next.game.key(); !seen[key] {
				seen[key] = true
				queue = append(queue, next)
			}
		}
	}
	return nil
}

// key returns a hash that identifies the game's state, including its messages in flight.
func (g Game) key() uint64 {
	messages := uint64(0)
	for _, f := range g.inFlight {
		messages += mix(7, uint64(f.input))
	}
	return mix(g.state.key(), messages)
}
