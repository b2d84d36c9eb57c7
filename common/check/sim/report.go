package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

const (
	// shortSchedule is the number of steps that a reader can comfortably follow. If a shrunk schedule is longer, later
	// seeds are tried too, until maxShrunk failures have been shrunk.
	shortSchedule = 15
	maxShrunk     = 3
	// lastEvents is the number of events that a report shows for a run that can't be shrunk. The rest are in the
	// recording.
	lastEvents = 3
	// maxRows is the maximum number of steps that a report shows.
	maxRows = 60
	// maxCells is the maximum number of entries that a report shows from the end of a log.
	maxCells = 12
)

// A report describes a failed run.
type report struct {
	rule.Failure
	recording *recording.Recording
}

// shortestReport builds the report for a failed run. If the run doesn't shrink well, it tries later seeds, up to last,
// and reports the failure with the shortest schedule.
func (u setup) shortestReport(failed *simulation, last uint64) report {
	best, ok := u.shrink(u.recordSchedule(failed))
	bestRun := failed

	shrunk := 1
	for seed := failed.seed + 1; seed <= last && shrunk < maxShrunk; seed++ {
		if ok && len(best.steps) <= shortSchedule || failed.checker.failure.Property == core.Determinism {
			break
		}
		if s := u.simulate(seed, false); s.checker.failed {
			shrunk++
			if t, fails := u.shrink(u.recordSchedule(s)); fails && (!ok || len(t.steps) < len(best.steps)) {
				best, bestRun, ok = t, s, true
			}
		}
	}

	if ok {
		if r := u.play(best, true); r.checker.failed {
			return r.report(best, bestRun)
		}
	}

	traced := u.newSimulation(failed.seed, true)
	traced.stalls = failed.checker.failure.isLiveness()
	traced.showsRounds = failed.failsOnRounds()
	traced.run()
	return failed.report(traced)
}

// headline returns the first line of the violation's report.
func (v Violation) headline() string {
	if v.Property == core.Rules || v.Property == core.NoPanic {
		return trace.Names(v.Text)
	}
	return fmt.Sprintf("%s is violated: %s", v.Property, trace.Names(v.Text))
}

// report describes a failure that can't be shrunk. traced is a second run of the same seed, with the trace on.
func (s *simulation) report(traced *simulation) report {
	v := s.checker.failure
	text := fmt.Sprintf("Seed %d fails at event %d, and the run can't be shortened.\n", s.seed, v.Event)
	if !v.isLiveness() {
		text += "The last events:\n" + traced.text(lastEvents)
	}
	if traced.checker.failure != v {
		text += "The trace is from a different run: the algorithm isn't deterministic, " +
			"or behaves differently when Explain is set.\n"
	}
	text += "\n" + traced.ending()

	t := s.newTranscript(s.seed, false)
	for _, e := range traced.trace {
		t.Step(*e)
	}
	return report{rule.Failure{Rule: v.headline(), Problem: trace.Names(text), Seed: s.seed}, t.Recording}
}

func (s *simulation) newTranscript(seed uint64, figure bool) *recording.Transcript {
	title := fmt.Sprintf("The run with seed %d goes wrong", seed)
	return recording.NewTranscript(recording.Cluster{Title: title, Features: s.algorithm.Features(), Figure: figure})
}

// text formats the given number of events from the end of the trace.
func (s *simulation) text(events int) string {
	var b strings.Builder
	for _, e := range s.trace[max(0, len(s.trace)-events):] {
		b.WriteString(e.String())
	}
	return b.String()
}

// report describes the schedule that was replayed, which was shrunk from run.
func (r *replay) report(t schedule, run *simulation) report {
	// options.Nodes omits the nodes that may join later, and initial omits those that the run never got to start.
	nodes := count(max(len(t.options.Nodes), len(t.initial)), "node")
	text := fmt.Sprintf("\nSeed %d fails after %s. ", run.seed, count(run.events, "event"))
	text += fmt.Sprintf("The shortened run has %s and %s.\n", nodes, count(len(r.rows), "step"))
	text += t.settings() + "\n\n"

	if len(r.rows) > 0 {
		text += r.table() + "\n"
	}
	if r.healed {
		text += "From here on all nodes run, and " + t.network() + ".\n"
	}
	text = strings.TrimRight(text+r.ending(), "\n")

	f := rule.Failure{Rule: r.checker.failure.headline(), Problem: trace.Names(text), Seed: run.seed}
	return report{f, r.recording(run.seed)}
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// settings describes the options that a reader needs to know in order to follow the steps.
func (t schedule) settings() string {
	text := fmt.Sprintf("HeartbeatTicks is %d", t.options.HeartbeatTicks)
	if t.options.ElectionTicks != never {
		text += fmt.Sprintf(", ElectionTicks %d", t.options.ElectionTicks)
	}
	if t.options.MaxBatch != largeBatch {
		text += fmt.Sprintf(", MaxBatch %d", t.options.MaxBatch)
	}
	return text + ". A message arrives only if a step below delivers it."
}

// network describes the network and the clocks after the cluster has been healed.
func (t schedule) network() string {
	text := "no message is lost"
	if t.unreachable != "" {
		text = fmt.Sprintf("only the messages to %s are lost", t.unreachable)
	}
	if t.unevenClocks {
		text += ". Their clocks differ, with ticks of"
		for _, a := range t.initial {
			text += fmt.Sprintf(" %v", a.tick)
		}
	}
	return text
}

// table formats one row per step. Unless the cluster was healed, it also lists the messages that the last step sent.
func (r *replay) table() string {
	rows := []string{"\t\t\tnew state\tcommit\tlog"}
	first := max(len(r.rows)-maxRows, 0)
	if first > 0 {
		rows = append(rows, fmt.Sprintf("\t\t(see the recording for the first %s)\t\t\t", count(first, "step")))
	}
	for i, row := range r.rows[first:] {
		rows = append(rows, fmt.Sprintf("%2d\t%s\t%s\t%s", first+i+1, row.node, row.what, row.after))
	}

	text := align(rows)
	if !r.healed {
		var sent []string
		for _, m := range r.rows[len(r.rows)-1].sent {
			sent = append(sent, fmt.Sprintf("          and sends %s: %s\n", m.To, r.show(&m)))
		}
		text += strings.Join(slices.Compact(sent), "") // a core stuck in a loop repeats the same message
	}
	return text
}

// failsOnRounds reports whether a reader needs to see the messages' round numbers to understand the failure.
func (s *simulation) failsOnRounds() bool {
	v := s.checker.failure
	waitsForRead := v.isLiveness() && s.clients.done && s.owesRead()
	return waitsForRead || v.Property == core.Linearizability || strings.Contains(v.Text, "round")
}

// show describes a message.
func (s *simulation) show(m *core.Message) string {
	if s.showsRounds && m.RPC.Kind != core.RequestVote && m.RPC.Kind != core.RequestVoteReply {
		return fmt.Sprintf("%v round=%d", m.Body, m.RPC.Round)
	}
	return fmt.Sprint(m.Body)
}

// align indents the rows and aligns their tab-separated columns.
func align(rows []string) string {
	var aligned strings.Builder
	columns := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(columns, "  "+trace.Names(row))
	}
	columns.Flush()

	text := ""
	for line := range strings.Lines(aligned.String()) {
		text += strings.TrimRight(line, " \n") + "\n"
	}
	return text
}

// view returns the columns in which a report shows a node: its role and term, its commit index and its log.
func view(n *node) string {
	if !n.isUp() {
		return "down\t\t" + cells(n.chain)
	}

	var log []prefix
	for _, e := range n.core.Log() {
		log = append(log, prefix{term: e.Term})
	}
	text := cells(log)
	_, compacts := n.core.(core.Snapshotter)
	if compacted := int(n.state.LastIndex) - len(log); compacts && compacted > 0 {
		text = strings.TrimSuffix(fmt.Sprintf("(%d compacted) %s", compacted, text), " -")
	}
	return fmt.Sprintf("%s t%d\t%d\t%s", n.state.Role, n.state.Term, n.state.CommitIndex, text)
}

// cells formats the terms of a log's last maxCells entries.
func cells(log []prefix) string {
	var terms []string
	if cut := len(log) - maxCells; cut > 0 {
		terms = append(terms, fmt.Sprintf("(%d more)", cut))
		log = log[cut:]
	}
	for _, p := range log {
		terms = append(terms, strconv.FormatUint(p.term, 10))
	}
	return cmp.Or(strings.Join(terms, " "), "-")
}

// ending describes the final state of all nodes. For a liveness failure, it also explains what they should have done
// and what they did instead.
func (s *simulation) ending() string {
	if len(s.nodes) < len(s.Options.Nodes) {
		return "The run failed before all nodes had started.\n"
	}
	if s.checker.failure.isLiveness() {
		return s.due() + "\n" + s.instead() + "\n" + s.checker.ending(s.nodes)
	}
	return s.checker.ending(s.nodes)
}

// ending describes the state of the given nodes after a failure.
func (c *checker) ending(nodes []*node) string {
	text := ""
	if len(nodes) == 1 {
		text = "This cluster has a single node, which is a majority by itself and never receives a reply.\n"
	}
	if c.failure.Property == core.NoPanic {
		return text // it isn't safe to call a core that has panicked
	}

	rows := []string{"\t\tcommit\tlog"}
	for _, n := range nodes {
		rows = append(rows, n.id+"\t"+view(n))
	}
	return text + "At the end:\n" + align(rows)
}

// due describes what the healed cluster has failed to do.
func (s *simulation) due() string {
	switch {
	case s.level == Elections:
		return "One node should win an election, and the others should follow it."
	case !s.clients.done:
		return "The cluster should have a leader that commits and applies a new command."
	case s.owesRead():
		return "The leader should serve a read: AckedRound must reach the round that ReadIndex returns."
	}
	if s.algorithm.ChangesMembers() && s.laggard() == s.operator.leader.id {
		return "A voter should be the leader, and it should complete or abandon its membership change."
	}
	return fmt.Sprintf("%s should receive, commit and apply the leader's whole log.", s.laggard())
}

// instead summarizes what the nodes have done since the faults ended, including the messages that they are still
// sending.
func (s *simulation) instead() string {
	const recently = 2 * time.Second

	var rows []string
	channels := slices.SortedFunc(maps.Keys(s.repair.sent), func(a, b channel) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.kind, b.kind), cmp.Compare(a.to, b.to))
	})
	for _, n := range s.nodes {
		first := len(rows)
		if terms := int(n.state.Term - s.repair.before[n].term); terms > 2 {
			rows = append(rows, fmt.Sprintf("%s\tgoes through %d terms", n.id, terms))
		}
		if times := n.resigned - s.repair.before[n].resigned; times > 0 {
			rows = append(rows, n.id+"\tsteps down "+count(times, "time")+" without seeing a newer term")
		}

		for _, c := range channels {
			if t := s.repair.sent[c]; c.from == n.id && t.at > s.now-recently {
				rows = append(rows, fmt.Sprintf("%s\tsends %s %d × %s, most recently: %s",
					n.id, c.to, t.count, c.kind, s.show(t.last)))
			}
		}
		if len(rows) == first {
			rows = append(rows, n.id+"\thas stopped sending messages")
		}
	}
	return fmt.Sprintf("Instead, over the next %v:\n%s", (s.now - s.healedAt).Round(100*time.Millisecond), align(rows))
}

// recording returns the replay as data for the player in the browser.
func (r *replay) recording(seed uint64) *recording.Recording {
	t := r.newTranscript(seed, true)
	for _, e := range r.figure {
		if e.Step != nil {
			t.Step(*e.Step)
		} else {
			t.Add(e)
		}
	}

	if r.healed {
		t.Add(recording.Event{Caption: "The faults end. " + trace.Names(r.due())})
	}
	for _, e := range r.trace {
		e.Uptime = nil // the replayed steps have no timestamps either
		t.Step(*e)
	}

	t.Add(recording.Event{Caption: "✗ " + r.checker.failure.headline()})
	return t.Recording
}
