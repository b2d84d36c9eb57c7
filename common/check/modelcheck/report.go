package modelcheck

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// Serve reads Bounds from standard input, explores, and writes the Result to standard output, both as JSON. The command
// that a reader starts runs it inside of a stage's tests, because only they have the adapter.
func Serve(a core.Algorithm) error {
	var b Bounds
	if err := json.NewDecoder(os.Stdin).Decode(&b); err != nil {
		return err
	}
	if b.Nodes > maxNodes || b.InFlight > maxInFlight {
		return fmt.Errorf("too large: at most %d nodes and %d messages in flight", maxNodes, maxInFlight)
	}
	return json.NewEncoder(os.Stdout).Encode(Explore(a, b))
}

// kindNames are those of the simulator's traces.
var kindNames = [...]string{"recv", "lead", "propose", "tick", "restart", "compact", "change"}

// replay repeats the events of a path, and lets the nodes explain what they do.
func (x *explorer) replay(path []step) (events []trace.Event) {
	replicas := map[int]*replica{}
	for _, s := range path {
		r := replicas[s.node]
		if r == nil {
			r = x.rebuild(x.locals[x.initial.nodes[s.node]], true)
			replicas[s.node] = r
		}
		in := x.inputs[s.input]
		e := trace.Event{Node: x.ids[s.node], Before: r.core.State(),
			Inputs: []trace.Input{{Kind: kindNames[in.kind], From: in.message.From, Text: strings.Join(in.voters, " ")}}}
		if in.kind == receive {
			e.Inputs[0].Text = fmt.Sprint(in.message.Body)
		}
		r.because = nil
		sent, applied := r.take(in.action)
		for _, m := range sent {
			e.Send = append(e.Send, trace.Message{From: m.From, To: m.To, Text: fmt.Sprint(m.Body)})
		}
		e.After, e.Because, e.Commit, e.Log = r.core.State(), r.because, core.Positions(applied), core.Positions(r.core.Log())
		events = append(events, e)
	}
	return events
}
