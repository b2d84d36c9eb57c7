//go:build !js

package sim

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

// A script runs commands against a cluster and writes the trace. Nothing takes time: a node does what its core wants at
// once, and messages stay in flight until the script delivers them. A command that can't run fails the test, and
// so does a violation of a property, unless the script has declared it.
type script struct {
	t         testing.TB
	line      string // the command that runs
	algorithm core.Algorithm
	options   core.Options
	checker   checker             // has the nodes
	declared  []core.Property     // the script violates them on purpose
	peers     map[string][]string // that each node is told as it starts
	inFlight  []*core.Message     // oldest first
	held      []*core.Message     // by delay and duplicate
	cut       map[string]bool
	shown     []string // the nodes whose events are written
	out       strings.Builder
	events    []*trace.Event // all of them, also those that aren't written
}

// A command is one that a script can use.
type command struct {
	usage    string
	min, max int // arguments
	run      func(s *script, args []string)
}

// many is the most arguments of commands that take a list.
const many = 100

var commands = map[string]command{
	"nodes":    {"NUMBER, or NODE...: start nodes that know each other", 1, many, (*script).setNodes},
	"init":     {"NODE...: start empty nodes; the first founds their cluster", 1, many, (*script).found},
	"violates": {"PROPERTY: the rest of the script must violate it", 1, many, (*script).declare},
	"batch":    {"BYTES: the most in a message", 1, 1, option(func(o *core.Options) *int { return &o.MaxBatch })},
	"inflight": {"NUMBER: the most unacknowledged messages to a follower", 1, 1, option(func(o *core.Options) *int { return &o.MaxInflight })},
	"show":     {"NODE...: write only their events; or all, or nothing", 1, many, func(s *script, args []string) { s.shown = args }},

	"start":    {"NODE [PEER...]: start a new node, or one that's down with other peers", 1, many, (*script).start},
	"restart":  {"NODE", 1, 1, (*script).restart},
	"log":      {"NODE TERM...: restart it with a log of these terms", 1, many, (*script).setLog},
	"crash":    {"NODE", 1, 1, onNode((*script).crash)},
	"pause":    {"NODE: let its inputs wait", 1, 1, onNode((*script).pause)},
	"resume":   {"NODE: let it take all its inputs at once", 1, 1, onNode((*script).resume)},
	"snapshot": {"NODE: take one and persist it", 1, 1, onNode((*script).takeSnapshot)},

	"tick":     {"NODE [TIMES]", 1, 2, onNode((*script).tick)},
	"lead":     {"NODE [TERM]: lead a term after TERM, or start an election", 1, 2, onNode((*script).lead)},
	"read":     {"NODE", 1, 1, onNode((*script).read)},
	"propose":  {"NODE COMMAND...", 2, many, onNode((*script).propose)},
	"change":   {"NODE VOTER...", 2, many, onNode(func(s *script, n *node, voters []string) { s.input(n, func() { n.change(voters) }) })},
	"transfer": {"NODE LEADER", 2, 2, onNode(func(s *script, n *node, to []string) { s.input(n, func() { n.transfer(to[0]) }) })},

	"deliver":   {"nothing, for all messages until none is left; or A B, for all between them; or A>B [TIMES], for the oldest", 0, 2, each((*script).arrive)},
	"drop":      {"the same as deliver", 0, 2, each((*script).lose)},
	"delay":     {"the same as deliver: hold messages back", 0, 2, each(func(s *script, m *core.Message) { s.held = append(s.held, m) })},
	"duplicate": {"A>B: hold a copy of the oldest message back", 1, 1, (*script).duplicate},
	"late":      {"A>B: deliver the oldest message held back", 1, 1, func(s *script, link []string) { s.arrive(s.takeOldest(&s.held, link[0])) }},
	"forge":     {"MESSAGE, as JSON: deliver one that no node sent", 1, many, (*script).forge},
	"cut":       {"A>B, or A B for both directions: lose new messages", 1, 2, (*script).cutLinks},
	"isolate":   {"NODE: cut all its links", 1, 1, onNode((*script).isolate)},
	"heal":      {"nothing: repair all links", 0, 0, func(s *script, _ []string) { clear(s.cut) }},

	"expect": {"NODE leader t2 last=3@2...; or NODE log [after INDEX] TERM...; or NODE voters NODE...; or same, for all logs", 1, many, (*script).expect},
}

func newScript(t testing.TB, a core.Algorithm) *script {
	return &script{t: t, algorithm: a, cut: map[string]bool{},
		options: core.Options{HeartbeatTicks: 1, MaxBatch: 1 << 20, MaxInflight: 8, MaxUncommitted: 1 << 20,
			ElectionTicks: 10, Random: func(int) int { return 0 }}}
}

// run runs one line.
func (s *script) run(line string) {
	words := strings.Fields(line)
	if len(words) == 0 || strings.HasPrefix(words[0], "#") {
		return
	}
	s.line = strings.Join(words, " ")
	c, ok := commands[words[0]]
	if !ok {
		s.fail("unknown command; there are %s", strings.Join(slices.Sorted(maps.Keys(commands)), ", "))
	}
	if args := len(words) - 1; args < c.min || args > c.max {
		s.fail("%s takes %s", words[0], c.usage)
	}
	c.run(s, words[1:])

	for _, v := range s.checker.violations {
		if !slices.Contains(s.declared, v.property) {
			s.fail("%s is violated: %s; if that's on purpose, declare it: violates %[1]s", v.property, v.text)
		}
	}
}

func (s *script) declare(words []string) {
	s.declared = append(s.declared, core.Property(strings.Join(words, " ")))
}

// end requires the violations that the script has declared.
func (s *script) end() {
	for _, p := range s.declared {
		if !s.checker.hasViolated(p) {
			s.t.Fatalf("violates %s: the script doesn't violate that", p)
		}
	}
}

// fail ends the test.
func (s *script) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s: %s", s.line, fmt.Sprintf(format, args...))
}

// number parses an argument.
func (s *script) number(arg string) int {
	n, err := strconv.Atoi(arg)
	if err != nil {
		s.fail("%v", err)
	}
	return n
}

// option returns a command that sets an option of the nodes that follow.
func option(field func(o *core.Options) *int) func(*script, []string) {
	return func(s *script, args []string) {
		if len(s.checker.nodes) > 0 {
			s.fail("set this before the first node starts")
		}
		*field(&s.options) = s.number(args[0])
	}
}

// onNode returns a command whose first argument is a node that's up.
func onNode(run func(s *script, n *node, args []string)) func(*script, []string) {
	return func(s *script, args []string) {
		n := s.node(args[0])
		if n.core == nil {
			s.fail("%s is down", n.id)
		}
		run(s, n, args[1:])
	}
}

// find returns the node with this name, or nil. Without a command for nodes there are three.
func (s *script) find(id string) *node {
	if len(s.checker.nodes) == 0 {
		s.setNodes([]string{"3"})
	}
	return s.checker.node(id)
}

func (s *script) node(id string) *node {
	n := s.find(id)
	if n == nil {
		s.fail("unknown node %s", id)
	}
	return n
}

// setNodes starts a cluster whose members are given, and not in its log. So the logs can be those of the paper's
// figures, and the same script runs whether or not members can change.
func (s *script) setNodes(args []string) {
	if n, err := strconv.Atoi(args[0]); err == nil {
		args = core.Names(n)
	}
	s.reset()
	if s.algorithm.Bootstrap != nil {
		s.checker.configs[prefix{}] = core.Config{Voters: args}
	}
	for _, id := range args {
		s.peers[id] = args
		s.launch(s.add(id))
	}
}

// found creates a cluster as the program does if members can change.
func (s *script) found(ids []string) {
	s.reset()
	founder := s.add(ids[0])
	save := s.algorithm.Bootstrap(ids)
	founder.save(&s.checker, &save)
	s.launch(founder)
	for _, id := range ids[1:] {
		s.launch(s.add(id))
	}
	s.lead(founder, nil)
}

// reset forgets all nodes.
func (s *script) reset() {
	s.checker = newChecker(nil, false)
	s.peers = map[string][]string{}
}

func (s *script) add(id string) *node {
	n := &node{replica: replica{id: id, traced: true}}
	s.checker.nodes = append(s.checker.nodes, n)
	return n
}

func (s *script) launch(n *node) trace.Event {
	o := s.options
	o.Nodes = s.peers[n.id]
	e := n.start(s.algorithm, o)
	s.checker.started(n)
	return e
}

func (s *script) start(args []string) {
	n := s.find(args[0])
	if n == nil {
		n = s.add(args[0])
	}
	if n.core != nil {
		s.fail("%s is up", n.id)
	}
	s.peers[n.id] = args[1:]
	s.write(s.launch(n))
}

func (s *script) restart(args []string) {
	n := s.node(args[0])
	s.start(append(args, s.peers[n.id]...))
}

func (s *script) setLog(args []string) {
	n := s.node(args[0])
	var entries []core.Entry
	term := uint64(0)
	for i, arg := range args[1:] {
		term = uint64(s.number(arg))
		entries = append(entries, core.Entry{Index: uint64(i) + 1, Term: term, Command: []byte(`"x"`)})
	}
	*n = node{replica: replica{id: n.id, traced: true}}
	n.save(&s.checker, &core.Save{Record: s.algorithm.Record(term, entries), Term: term, Entries: entries})
	s.write(s.launch(n))
}

func (s *script) crash(n *node, _ []string) {
	s.checker.comparesToDisk(n)
	n.crash()
	s.note(n.id, "crash", "")
}

func (s *script) pause(n *node, _ []string) {
	n.paused = true
	s.note(n.id, "pause", "")
}

func (s *script) resume(n *node, _ []string) {
	n.paused = false
	s.note(n.id, "resume", "")
	s.work(n)
}

func (s *script) takeSnapshot(n *node, _ []string) {
	if n.machine.Index == 0 {
		s.fail("%s has applied nothing", n.id)
	}
	snapshot := n.replica.takeSnapshot(0)
	s.checker.tookSnapshot(n, snapshot)
	n.persistSnapshot(s.algorithm, snapshot)
	s.note(n.id, "persist", snapshot.String())
	rd, _, e := n.compact(snapshot)
	s.complete(n, rd, e)
	s.work(n)
}

func (s *script) tick(n *node, args []string) {
	for range s.number(append(args, "1")[0]) {
		s.input(n, n.replica.tick)
	}
}

func (s *script) lead(n *node, args []string) {
	after := s.number(append(args, "0")[0])
	s.input(n, func() { n.replica.lead(uint64(after)) })
}

func (s *script) read(n *node, _ []string) {
	atLeast := uint64(len(s.checker.applied))
	s.input(n, func() { n.read(atLeast) })
}

func (s *script) propose(n *node, args []string) {
	s.input(n, func() {
		for _, command := range args {
			n.replica.propose([]byte(command))
		}
	})
}

// input gives a node an input, which waits if the node is paused.
func (s *script) input(n *node, call func()) {
	if n.inbox = append(n.inbox, call); !n.paused {
		s.work(n)
	}
}

// work lets a node take its inputs and do what its core wants, until there's nothing left.
func (s *script) work(n *node) {
	for _, call := range n.inbox {
		call()
		s.checker.stepped(n)
	}
	n.inbox = nil
	for more := true; more; {
		var rd core.Ready
		var e *trace.Event
		rd, more, e = n.ready()
		s.complete(n, rd, e)
	}
	n.serveReads(func(read pendingRead, applied uint64, lost bool) {
		text := fmt.Sprintf("a read at index %d", applied)
		if lost {
			text = "no read: the leader was deposed"
		} else {
			s.checker.serving(n, read, applied)
		}
		s.note(n.id, "serve", text)
	})
}

// complete does what a Ready says, and writes its event if there is one.
func (s *script) complete(n *node, rd core.Ready, e *trace.Event) {
	s.checker.stepped(n)
	s.checker.sending(n, rd.Appends)
	if rd.Save != nil {
		n.save(&s.checker, rd.Save)
	}
	s.checker.upToDate(n)
	s.checker.sending(n, rd.Messages)
	n.apply(&s.checker, rd)

	if e == nil {
		return
	}
	for _, m := range slices.Concat(rd.Appends, rd.Messages) {
		fate := ""
		if s.cut[linkOf(&m)] {
			fate = "LOST"
		} else {
			s.inFlight = append(s.inFlight, &m)
		}
		e.Send = append(e.Send, trace.Message{From: m.From, To: m.To, Text: fmt.Sprint(m.Body), Fate: fate})
	}
	s.write(*e)
}

func linkOf(m *core.Message) string { return m.From + ">" + m.To }

// each returns a command that takes messages out of flight and does something with each.
func each(do func(s *script, m *core.Message)) func(*script, []string) {
	return func(s *script, args []string) {
		if len(args) == 1 || len(args) == 2 && strings.Contains(args[0], ">") {
			for range s.number(append(args, "1")[1]) {
				do(s, s.takeOldest(&s.inFlight, args[0]))
			}
			return
		}
		for _, id := range args {
			s.node(id) // a wrong name would match no message, unnoticed
		}
		for range 10 * maxReadies {
			i := slices.IndexFunc(s.inFlight, func(m *core.Message) bool {
				return len(args) == 0 || slices.Contains(args, m.From) && slices.Contains(args, m.To)
			})
			if i < 0 {
				return
			}
			do(s, s.takeOldest(&s.inFlight, linkOf(s.inFlight[i])))
		}
		s.fail("the nodes never stop sending messages")
	}
}

// takeOldest removes the oldest message of a link from a list.
func (s *script) takeOldest(messages *[]*core.Message, link string) *core.Message {
	i := slices.IndexFunc(*messages, func(m *core.Message) bool { return linkOf(m) == link })
	if i < 0 {
		s.fail("there's no message on %s", link)
	}
	m := (*messages)[i]
	*messages = slices.Delete(*messages, i, i+1)
	return m
}

func (s *script) arrive(m *core.Message) {
	if n := s.node(m.To); n.core != nil {
		s.input(n, func() { n.recv(m) })
	} else {
		s.lose(m)
	}
}

func (s *script) lose(m *core.Message) {
	s.note("net", "drop", fmt.Sprintf("%s %v", linkOf(m), m.Body))
}

func (s *script) duplicate(args []string) {
	inFlight := slices.Clone(s.inFlight)
	s.held = append(s.held, s.takeOldest(&inFlight, args[0]))
}

func (s *script) forge(args []string) {
	m, err := s.algorithm.Message(strings.Join(args, " "))
	if err != nil {
		s.fail("%v", err)
	}
	s.arrive(&m)
}

func (s *script) cutLinks(args []string) {
	if len(args) == 2 {
		args = []string{args[0] + ">" + args[1], args[1] + ">" + args[0]}
	}
	for _, link := range args {
		from, to, _ := strings.Cut(link, ">")
		s.cut[s.node(from).id+">"+s.node(to).id] = true
	}
}

func (s *script) isolate(n *node, _ []string) {
	for _, other := range s.checker.nodes {
		s.cutLinks([]string{n.id, other.id})
	}
}

func (s *script) write(e trace.Event) {
	s.events = append(s.events, &e)
	if len(s.shown) == 0 || s.shown[0] == "all" || slices.Contains(s.shown, e.Node) {
		s.out.WriteString(e.String())
	}
}

func (s *script) note(who, kind, text string) {
	s.write(trace.Event{Node: who, Inputs: []trace.Input{{Kind: kind, Text: text}}})
}

// expect compares the state, the log or the voters of a node, or the logs of all nodes.
func (s *script) expect(args []string) {
	if args[0] == "same" {
		s.expectSameLogs()
		return
	}
	onNode(func(s *script, n *node, want []string) {
		switch want[0] {
		case "log":
			s.require(want[1:], n.terms())
		case "voters":
			config, _ := n.core.(core.Changer).Configs()
			s.require(want[1:], strings.Fields(config.String()))
		default:
			state := strings.Fields(trace.Event{Node: n.id, After: n.core.State()}.String())[2:]
			if slices.ContainsFunc(want, func(word string) bool { return !slices.Contains(state, word) }) {
				s.require(want, state)
			}
		}
	})(s, args)
}

func (s *script) require(want, got []string) {
	if !slices.Equal(want, got) {
		s.fail("got %s", strings.Join(got, " "))
	}
}

// terms are the terms of a log, after the index up to which it's compacted.
func (r *replica) terms() (all []string) {
	log := r.core.Log()
	if base := r.core.State().LastIndex - uint64(len(log)); base > 0 {
		all = append(all, "after", strconv.FormatUint(base, 10))
	}
	for _, e := range log {
		all = append(all, strconv.FormatUint(e.Term, 10))
	}
	return all
}

// expectSameLogs requires that all nodes that are up have the same log. What one of them has compacted is in its state
// machine, so it's the same if the machines are.
func (s *script) expectSameLogs() {
	up := slices.DeleteFunc(slices.Clone(s.checker.nodes), func(n *node) bool { return n.core == nil })
	if len(up) < 2 {
		s.fail("there are no two logs to compare")
	}
	for _, n := range up {
		log, first := n.core.Log(), up[0].core.Log()
		both := min(len(log), len(first))
		if n.core.State().LastIndex != up[0].core.State().LastIndex || n.machine.Index == up[0].machine.Index && n.machine != up[0].machine ||
			!slices.EqualFunc(log[len(log)-both:], first[len(first)-both:], func(a, b core.Entry) bool { return reflect.DeepEqual(a, b) }) {
			s.fail("%s has %s, but %s has %s", up[0].id, core.Positions(first), n.id, core.Positions(log))
		}
	}
}

const separator = "----"

// Replay runs the script in a file and returns the file with the new traces. It also leaves a page that shows them,
// which go test -artifacts keeps. After a panic, the page shows what led to it.
func Replay(t testing.TB, a core.Algorithm, file string) string {
	s := newScript(t, a)
	defer func() {
		page := filepath.Join(t.ArtifactDir(), "recording.html")
		require.NoError(t, player.WriteFile(page, recording.FromTrace(path.Base(t.Name()), s.events)))
	}()
	var sections []string
	for section := range strings.SplitSeq(strings.TrimRight(file, "\n"), "\n\n") {
		commands, _, _ := strings.Cut(section+"\n", separator+"\n")
		for line := range strings.Lines(commands) {
			s.run(line)
		}
		sections = append(sections, commands+separator+"\n"+s.out.String())
		s.out.Reset()
	}
	s.end()
	return strings.Join(sections, "\n")
}
