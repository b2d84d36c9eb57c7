package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/quote"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

const (
	// maxStepAge is the maximum plausible age of a trace event. An older timestamp means that the node uses a different
	// clock or didn't set one.
	maxStepAge = time.Minute

	// maxCaption is the size, in bytes, at which we stop adding lines to a caption.
	maxCaption = 2000
)

// A recorder records what happens in a lab.
type recorder struct {
	*recording.Recording
	messages  *recording.Sampler
	decisions *wording.Decisions
	steps     atomic.Int64 // steps caused by client load since followLoad last checked

	mu      sync.Mutex
	latest  map[string]string // the last event recorded for each subject, as JSON
	caption string            // the comments since the last command
}

func newRecorder(o Options) *recorder {
	cluster := recording.Cluster{
		Title:    o.title(),
		Features: grammar.Features(o.Stage),
		Commands: grammar.Names(o.Stage),
	}
	r := recording.New(cluster)
	return &recorder{
		Recording: r,
		messages:  &recording.Sampler{Recording: r},
		decisions: wording.NewDecisions(),
		latest:    map[string]string{},
	}
}

// addNew records an event unless it is identical to the previous event about the same subject.
func (r *recorder) addNew(about string, at time.Time, e recording.Event) {
	text, _ := json.Marshal(e)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest[about] != string(text) {
		r.latest[about] = string(text)
		r.AddAt(r.Time(at), e)
	}
}

// forget ensures that a node's next status and store are recorded even if they haven't changed.
func (r *recorder) forget(n *node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.latest, "step "+n.ID)
	delete(r.latest, "store "+n.ID)
}

// addComment adds a line to the next caption.
func (r *recorder) addComment(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.caption) < maxCaption {
		r.caption = wording.OneLine(r.caption + " " + text)
	}
}

// endCaption records the comments since the last command, if there are any.
func (r *recorder) endCaption() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.caption != "" {
		r.Add(recording.Event{Caption: r.caption})
		r.caption = ""
	}
}

// takeSteps records the trace events in a node's output and returns the remaining lines. If the user is tracing the
// node, the result also includes the major events in readable form.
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

		n.hasTrace.Store(true)
		l.recorder.addStep(n, step)
		if n.traced.Load() && !step.Minor {
			rest = append(rest, strings.Split(strings.TrimSuffix(step.String(), "\n"), "\n")...)
		}
	}
	return rest
}

// parseStep parses one line of a node's trace. Since a node may print other JSON too, a line counts as a step only if
// it names this node and includes a role or a timer.
func parseStep(id, line string) (step trace.Event, ok bool) {
	if err := json.Unmarshal([]byte(line), &step); err != nil {
		return trace.Event{}, false
	}
	hasState := step.After.Role != "" || step.Timer.Timeout > 0
	return step, hasState && trace.Names(step.Node) == id
}

// addStep records a step at the time when the node took it, not when the lab read it. A node writes the step only after
// its fsync, and by then other nodes may have acted on its messages.
func (r *recorder) addStep(n *node, step trace.Event) {
	if age := time.Since(step.Clock); age < 0 || age > maxStepAge {
		step.Clock = time.Now()
	}

	at := max(time.Duration(n.lastStep.Load()), r.Time(step.Clock)) // keep steps in order even if the clock jumps
	r.AddStep(at, step)
	r.decisions.Add(n.ID, step)
	n.lastStep.Store(int64(at))

	if isLoad(step) {
		r.steps.Add(1)
	}
}

// isLoad reports whether a step counts as client load. Other steps, such as those in an election, occur at a bounded
// rate.
func isLoad(step trace.Event) bool {
	appends := step.After.LastIndex != step.Before.LastIndex
	commits := step.After.CommitIndex != step.Before.CommitIndex
	requested := slices.ContainsFunc(step.Inputs, func(in trace.Input) bool { return in.Kind == "request" })
	return appends || commits || requested
}

// completeRecording adds any pending events to the recording and returns it.
func (l *Lab) completeRecording() *recording.Recording {
	l.recorder.endCaption()
	l.recordSilent()
	l.awaitSteps()
	return l.recorder.Recording
}

// awaitSteps waits until every step taken so far has been recorded. This is necessary because a node responds to its
// client before it writes the step. It asks each node to restart its trace, which produces a marker step that follows
// all earlier ones.
func (l *Lab) awaitSteps() {
	now := l.recorder.Time(time.Now())
	tracing := slices.DeleteFunc(l.running(), func(n *node) bool { return !n.hasTrace.Load() })
	each(tracing, l.beginTrace)
	l.await(l.ctx, l.opt.patient(statusTimeout), "the traces", l.allRunning(func(n *node) error {
		if slices.Contains(tracing, n) && time.Duration(n.lastStep.Load()) < now {
			return fmt.Errorf("%s hasn't written its final trace events", n.ID)
		}
		return nil
	}))
}

func (l *Lab) beginTrace(n *node) error {
	_, err := l.admin(l.ctx, n, wire.Request{Op: "trace", Value: new("on")})
	return err
}

// WriteRecording saves everything recorded so far as an HTML file that replays it. Options.Record must be set.
func (l *Lab) WriteRecording(name string) error {
	return player.WriteFile(name, l.completeRecording())
}

// SaveRecording writes the recording to a file in the system's temporary directory, where it survives Close. It returns
// a sentence that names the file, for use in a failure report. Options.Record must be set.
func (l *Lab) SaveRecording() string { return player.Save(l.completeRecording()) }

// recordComment records a comment or a blank line. A comment that starts with ## is the scene's title.
func (l *Lab) recordComment(line string) {
	if title, isTitle := strings.CutPrefix(line, "## "); isTitle {
		l.recordScene(quote.Printable(title))
	} else if l.recorder != nil {
		l.recorder.addComment(strings.TrimPrefix(line, "#"))
	}
}

func (l *Lab) recordScene(title string) {
	if l.recorder != nil {
		l.recorder.Add(recording.Event{Scene: &title})
	}
}

// recordCommand records the start of a command. The returned function records the command's answer and effects.
func (l *Lab) recordCommand(line string) (done func(answer string, err error)) {
	if l.recorder == nil {
		return func(string, error) {}
	}

	line = quote.Printable(line)
	l.recorder.endCaption()
	l.recorder.Add(recording.Event{Command: &recording.Command{Line: line}})
	began := time.Now()

	return func(answer string, err error) {
		l.recordProcesses(began)
		l.recordFaults(began)
		if l.opt.Record && !l.hasLargeStore() { // a scene could finish before followSilent polls the nodes
			l.recordSilent()
		}

		if err != nil && !errors.As(err, new(resetRequest)) {
			answer = err.Error()
		}
		done := recording.Command{Line: line, Done: true, Answer: quote.Printable(answer)}
		l.recorder.Add(recording.Event{Command: &done})
	}
}

// recordProcesses records any process states that a command has changed. A process that is running again is backdated
// to the start of the command, because it may have been active since then.
func (l *Lab) recordProcesses(began time.Time) {
	for _, n := range l.pick(func(*node) bool { return true }) {
		if state := n.state(); state == running {
			l.recordProcess(n, state, began)
		} else {
			l.recordProcess(n, state, time.Now())
		}
	}
}

func (l *Lab) recordProcess(n *node, state string, at time.Time) {
	if l.recorder == nil {
		return
	}

	if state == dead {
		l.recorder.forget(n)
		n.store.Store(nil)
		if !slices.Contains(l.members(), n) {
			state = "gone"
		}
	}
	l.recorder.addNew("process "+n.ID, at, recording.Event{Process: &recording.Process{Node: n.ID, State: state}})
}

func (l *Lab) recordWipe(n *node) {
	if l.recorder != nil {
		wiped := recording.Process{Node: n.ID, State: dead, Wiped: true}
		l.recorder.addNew("process "+n.ID, time.Now(), recording.Event{Process: &wiped})
	}
}

func (l *Lab) recordFaults(at time.Time) {
	faults := []recording.Fault{} // non-nil, so that an empty list of faults is recorded too
	for _, f := range l.faults() {
		delay := recording.Milliseconds(f.Delay)
		faults = append(faults, recording.Fault{From: f.From, To: f.To, Kind: f.Kind, Delay: delay})
	}
	l.recorder.addNew("faults", at, recording.Event{Faults: faults})
}

// recordSilent polls the nodes that don't write a trace and records their status and store.
func (l *Lab) recordSilent() {
	if l.recorder == nil {
		return
	}

	silent := slices.DeleteFunc(l.running(), func(n *node) bool { return n.hasTrace.Load() })
	each(silent, func(n *node) error { // an unresponsive node keeps its last recorded state
		l.recordStatus(n)
		s, err := l.readStore(n)
		if err == nil {
			n.store.Store(s)
		}
		return err
	})
	l.recordStores()
}

func (l *Lab) recordStatus(n *node) {
	s := l.status(l.ctx, n)
	if !s.responds || n.hasTrace.Load() { // a first trace event may have arrived in the meantime, and may be newer
		return
	}

	step := trace.Event{Node: n.ID, After: trace.State{
		Node:         s.Node.Value,
		Role:         s.Role.Value,
		Term:         s.Term.Value,
		Leader:       s.Leader.Value,
		LastIndex:    s.LastIndex.Value,
		CommitIndex:  s.CommitIndex.Value,
		AppliedIndex: s.AppliedIndex.Value,
	}}
	l.recorder.addNew("step "+n.ID, time.Now(), recording.Event{Step: new(step.Clean())})
}
