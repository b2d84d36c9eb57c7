package lab

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

const (
	// heartbeat and election are the nodes' default timeouts, which Options.Pace stretches, and latency is what it adds
	// to each link. On a link without latency, messages are too fast to see.
	heartbeat = 50 * time.Millisecond
	election  = 300 * time.Millisecond
	latency   = 10 * time.Millisecond

	// loadPause lies between two looks at how busy the cluster is, and storePause between two looks at the stores of
	// stages without logs.
	loadPause  = 500 * time.Millisecond
	storePause = time.Second

	// maxSteps is how many steps are recorded at once, or between eight looks. If there are more, the nodes stop
	// tracing, because that would slow them down, and the lab asks for their status instead. It's quiet again when
	// commit indexes rise by less than quietEntries between two looks.
	maxSteps     = 250
	quietEntries = 12

	// maxKeys is how much of a store is shown.
	maxKeys = 12
)

// A recorder records what happens in a lab. Without a recording it does nothing.
type recorder struct {
	*recording.Recording
	url   string       // of the page; empty without one
	steps atomic.Int64 // since the last look

	mu     sync.Mutex
	latest map[string]string // what was last recorded, by what it's about
}

func (r *recorder) start(o Options, commands []command) {
	if !o.Record {
		return
	}
	c := recording.Cluster{Title: fmt.Sprintf("Stage %d", o.Stage), Contact: float64((election * time.Duration(o.Pace)).Milliseconds())}
	for _, known := range commands {
		c.Commands = append(c.Commands, known.name)
	}
	r.Recording, r.latest = recording.New(c), map[string]string{}
}

// forwarderOptions let the recorder see all messages, and slow them down.
func (l *Lab) forwarderOptions() netfault.Options {
	o := netfault.Options{Raw: l.opt.TLS}
	if l.opt.Pace > 1 {
		o.Latency = latency * time.Duration(l.opt.Pace)
	}
	if l.recorder.Recording != nil {
		o.Watch = (&recording.Sampler{Recording: l.recorder.Recording}).Watch
	}
	return o
}

// flags make a node trace, and slow it down.
func (r *recorder) flags(o Options) (flags []string) {
	if r.Recording != nil && o.Stage >= firstDurable {
		flags = append(flags, "-trace", "-json")
	}
	if o.Pace > 1 && o.Stage >= firstElection {
		pace := time.Duration(o.Pace)
		flags = append(flags, "-heartbeat", (heartbeat * pace).String(), "-election", (election * pace).String())
	}
	return flags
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
func (r *recorder) takeSteps(n *node, lines []string) (rest []string) {
	if r.Recording == nil {
		return lines
	}
	for _, line := range lines {
		var step trace.Event
		if !strings.HasPrefix(line, "{") || json.Unmarshal([]byte(line), &step) != nil {
			rest = append(rest, line)
			continue
		}
		r.steps.Add(1)
		r.Add(recording.Event{Step: &step})
		if n.traced.Load() {
			rest = append(rest, strings.Split(strings.TrimSuffix(step.String(), "\n"), "\n")...)
		}
	}
	return rest
}

// WriteRecording writes what has happened so far to a file: a page on which one can go back in time.
func (l *Lab) WriteRecording(name string) error {
	if l.recorder.Recording == nil {
		return errors.New("nothing is recorded, because Options.Record is not set")
	}
	return player.WriteFile(name, l.recorder.Recording)
}

// SaveRecording writes the recording to a file that stays in the system's temporary directory. It returns a sentence
// that names the file, for the report of a failure.
func (l *Lab) SaveRecording() string { return player.Save(l.recorder.Recording) }

// recordCommand records a line that was run, and what it has changed.
func (l *Lab) recordCommand(line, answer string, err error) {
	if l.recorder.Recording == nil || line == "" {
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
	if l.recorder.Recording == nil {
		return
	}
	members := l.members()
	for _, n := range l.pick(func(*node) bool { return true }) {
		state := n.state()
		if state == "dead" && !slices.Contains(members, n) {
			state = "gone"
		}
		l.recorder.addNew("process "+n.ID, recording.Event{Process: &recording.Process{Node: n.ID, State: state}})
	}
	if l.forwarder != nil {
		l.recorder.addNew("faults", recording.Event{Faults: append([]string{}, l.forwarder.Faults()...)})
	}
}

// serve shows the cluster on a page of its own, until the lab is closed.
func (l *Lab) serve() error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("no page can be shown: %w", err)
	}
	key := rand.Text()
	l.recorder.url = fmt.Sprintf("http://%v/%s/", listener.Addr(), key)
	l.tasks.Go(func() {
		player.Serve(l.ctx, listener, key, player.Live{Recording: l.recorder.Recording, Run: func(ctx context.Context, line string) string {
			answer, err := l.Run(ctx, line)
			if err != nil {
				return err.Error()
			}
			return answer
		}})
	})
	l.tasks.Go(l.followLoad)
	return nil
}

// URL is the address of the page that shows the cluster; empty without one.
func (l *Lab) URL() string { return l.recorder.url }

// followLoad records what traces don't: the stores of the first stages, and the status of nodes that are too busy to
// trace.
func (l *Lab) followLoad() {
	pause, look := loadPause, l.recordStatus
	if l.opt.Stage < firstDurable {
		pause, look = storePause, l.recordStore
	}
	lookAtAll := func() int {
		var sum atomic.Int64
		each(l.running(), func(n *node) error {
			sum.Add(int64(look(n)))
			return nil
		})
		return int(sum.Load())
	}
	busy := l.opt.Stage < firstDurable
	for commit, steps := 0, 0; ; {
		select {
		case <-time.After(pause):
		case <-l.ctx.Done():
			return
		}
		if steps = steps*7/8 + int(l.recorder.steps.Swap(0)); steps > maxSteps {
			busy, steps = true, 0
			l.setTraces("off")
			continue // so that steps on their way arrive before the status, which is newer
		}
		if !busy {
			continue
		}
		reached := lookAtAll()
		if risen := reached - commit; l.opt.Stage >= firstDurable && risen >= 0 && risen < quietEntries { // it falls when a node doesn't answer
			busy = false
			l.setTraces("on")
			lookAtAll() // at what has changed in between
		}
		commit = reached
	}
}

// setTraces turns the traces of all running nodes on or off, except that users keep theirs.
func (l *Lab) setTraces(value string) {
	each(l.running(), func(n *node) error {
		if n.traced.Load() {
			return nil
		}
		_, err := l.admin(l.ctx, n, wire.Request{Op: "trace", Value: &value})
		return err
	})
}

// recordStatus records the status and the last entries of a node as a step, and returns its commit index.
func (l *Lab) recordStatus(n *node) (commit int) {
	resp, err := l.admin(l.ctx, n, wire.Request{Op: "status"})
	step := trace.Event{Node: n.ID}
	if err != nil || json.Unmarshal(resp.Status, &step.After) != nil {
		return 0
	}
	resp, _ = l.admin(l.ctx, n, wire.Request{Op: "log", Limit: 8})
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
	if l.recorder.Recording == nil || l.opt.Stage < firstDurable {
		return
	}
	resp, _ := l.admin(l.ctx, n, wire.Request{Op: "log"})
	l.recorder.Add(recording.Event{Step: &trace.Event{Node: n.ID, Persist: strings.Join(resp.Log, " ")}})
}

// recordStore records the role and the first keys of a node.
func (l *Lab) recordStore(n *node) int {
	step := trace.Event{Node: n.ID}
	resp, err := l.admin(l.ctx, n, wire.Request{Op: "status"})
	if err != nil || json.Unmarshal(resp.Status, &step.After) != nil {
		return 0
	}
	l.recorder.addNew("step "+n.ID, recording.Event{Step: &step})
	store := recording.Store{Node: n.ID, Values: []string{}}
	resp, _ = l.admin(l.ctx, n, wire.Request{Op: "list", Limit: maxKeys})
	for _, key := range resp.Keys {
		r := wire.Request{Op: "get", Key: key}
		resp, err := l.admin(l.ctx, n, r)
		store.Values = append(store.Values, shorten(key)+" = "+shorten(l.answer(r, resp, err)))
	}
	l.recorder.addNew("store "+n.ID, recording.Event{Store: &store})
	return 0
}
