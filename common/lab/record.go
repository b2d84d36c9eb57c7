package lab

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

const (
	// maxKeys is how much of a store is shown, and maxEntries how much of the log of a node that doesn't trace.
	maxKeys    = 12
	maxEntries = 8
)

// A recorder records what happens in a lab.
type recorder struct {
	*recording.Recording
	steps atomic.Int64 // since followLoad has last looked

	mu     sync.Mutex
	latest map[string]string // what was last recorded, by what it's about
}

func newRecorder(o Options) *recorder {
	cluster := recording.Cluster{
		Title:    o.title(),
		Commands: grammar.Names(o.Stage),
		Contact:  float64(o.paced(election).Milliseconds()),
	}
	return &recorder{Recording: recording.New(cluster), latest: map[string]string{}}
}

// addNew records an event, unless it repeats what was last recorded about the same thing.
func (r *recorder) addNew(about string, e recording.Event) {
	text, _ := json.Marshal(e)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest[about] != string(text) {
		r.latest[about] = string(text)
		r.Add(e)
	}
}

// takeSteps records the steps among the lines that a node writes, and returns the other lines. If the user traces the
// node, the steps are still there, as text.
func (l *Lab) takeSteps(n *node, lines []string) (rest []string) {
	if l.recorder == nil {
		return lines
	}

	for _, line := range lines {
		step, ok := parseStep(n.ID, line)
		if !ok {
			rest = append(rest, line)
			continue
		}

		l.recorder.steps.Add(1)
		l.recorder.Add(recording.Event{Step: &step})
		if n.traced.Load() {
			rest = append(rest, strings.Split(strings.TrimSuffix(step.String(), "\n"), "\n")...)
		}
	}
	return rest
}

// parseStep reads a line of a node's trace. A node may print other JSON, too, so a step must name this node and its
// role.
func parseStep(id, line string) (step trace.Event, ok bool) {
	if err := json.Unmarshal([]byte(line), &step); err != nil {
		return trace.Event{}, false
	}
	return step, trace.Names(step.Node) == id && step.After.Role != ""
}

// WriteRecording writes what has happened so far to a file: a page on which one can go back in time.
func (l *Lab) WriteRecording(name string) error {
	if l.recorder == nil {
		return errors.New("nothing is recorded, because Options.Record is not set")
	}
	return player.WriteFile(name, l.recorder.Recording)
}

// SaveRecording writes the recording to a file that stays in the system's temporary directory. It returns a sentence
// that names the file, for the report of a failure. It needs Options.Record.
func (l *Lab) SaveRecording() string { return player.Save(l.recorder.Recording) }

// recordCommand records a line that was run, and what it has changed.
func (l *Lab) recordCommand(line, answer string, err error) {
	if l.recorder == nil || line == "" {
		return
	}
	l.recordNodes()

	if err != nil {
		answer = err.Error()
	}
	l.recorder.Add(recording.Event{Command: &recording.Command{Line: printable(line), Answer: printable(answer)}})
}

// recordNodes records the processes and the faults on links, as far as they have changed.
func (l *Lab) recordNodes() {
	if l.recorder == nil {
		return
	}

	members := l.members()
	for _, n := range l.pick(func(*node) bool { return true }) {
		state := n.state()
		if state == dead && !slices.Contains(members, n) {
			state = "gone"
		}
		l.recorder.addNew("process "+n.ID, recording.Event{Process: &recording.Process{Node: n.ID, State: state}})
	}

	faults := []string{} // not nil, because it's an event that there are none
	for _, f := range l.faults() {
		faults = append(faults, f.String())
	}
	l.recorder.addNew("faults", recording.Event{Faults: faults})
}

// statusStep returns a step that has only the state which a node reports.
func (l *Lab) statusStep(n *node) (trace.Event, error) {
	resp, err := l.admin(l.ctx, n, wire.Request{Op: "status"})
	if err != nil {
		return trace.Event{}, err
	}

	step := trace.Event{Node: n.ID}
	err = json.Unmarshal(resp.Status, &step.After)
	return step, err
}

// recordStatuses records the status of all running nodes, and returns the sum of their commit indexes.
func (l *Lab) recordStatuses() (sum int) {
	for _, commit := range collect(l.running(), l.recordStatus) {
		sum += commit
	}
	return sum
}

// recordStatus records the status and the last entries of a node as a step, and returns its commit index.
func (l *Lab) recordStatus(n *node) (commit int) {
	step, err := l.statusStep(n)
	if err != nil {
		return 0
	}

	resp, _ := l.admin(l.ctx, n, wire.Request{Op: "log", Limit: maxEntries})
	step.Persist = strings.Join(resp.Log, " ")
	for _, entry := range resp.Log {
		position, _, _ := strings.Cut(entry, " ")
		step.Log += position + " "
	}

	l.recorder.addNew("step "+n.ID, recording.Event{Step: &step})
	return int(step.After.CommitIndex)
}

// recordLog records what's in the log of a node from before, which no trace shows.
func (l *Lab) recordLog(n *node) {
	if l.recorder == nil || l.opt.Stage < grammar.FirstDurable {
		return
	}

	resp, _ := l.admin(l.ctx, n, wire.Request{Op: "log"})
	l.recorder.Add(recording.Event{Step: &trace.Event{Node: n.ID, Persist: strings.Join(resp.Log, " ")}})
}

// recordStore records the role and the first keys of a node.
func (l *Lab) recordStore(n *node) error {
	step, err := l.statusStep(n)
	if err != nil {
		return err
	}
	l.recorder.addNew("step "+n.ID, recording.Event{Step: &step})

	store := recording.Store{Node: n.ID, Values: []string{}}
	resp, _ := l.admin(l.ctx, n, wire.Request{Op: "list", Limit: maxKeys})
	for _, key := range resp.Keys {
		r := wire.Request{Op: "get", Key: key}
		resp, err := l.admin(l.ctx, n, r)
		store.Values = append(store.Values, grammar.Shorten(key)+" = "+grammar.Shorten(l.answer(r, resp, err)))
	}
	l.recorder.addNew("store "+n.ID, recording.Event{Store: &store})
	return nil
}
