package raft

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// nodeIDs returns n1, n2 and so on.
func nodeIDs(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("n%d", i+1))
	}
	return ids
}

// options returns the options of one of n nodes. No test reaches a limit without lowering it first.
func options(id string, n int) Options {
	return Options{
		ID:             id,
		Nodes:          nodeIDs(n),
		HeartbeatTicks: 5,
		MaxBatch:       1 << 20,
	}
}

// newNode returns a node that starts with this on its disk.
func newNode(o Options, hard HardState, log []Entry) *Raft {
	return New(o, hard, log)
}

// newFollower returns n2 of three nodes, with this term and log on its disk.
func newFollower(term Term, log ...Entry) *Raft {
	return newNode(options("n2", 3), HardState{Term: term}, log)
}

// newLeader returns a node that has just become the leader, and has sent its first entry. No follower has replied.
// If it's n1 of three nodes, its term is 1, 4 or 7: the next after that of its log.
func newLeader(o Options, log ...Entry) *Raft {
	r := newNode(o, HardState{Term: lastEntry(log).Term}, log)
	r.Lead()
	r.Ready()
	return r
}

// newSyncedLeader returns a leader whose followers all have its log. All of it is committed and applied.
func newSyncedLeader(o Options, log ...Entry) *Raft {
	r := newLeader(o, log...)
	for _, id := range o.Nodes {
		if id != o.ID {
			r.Step(appendSuccess(id, r.currentTerm, r.log.lastIndex()))
		}
	}
	drain(r)
	return r
}

// newBareLeader returns n1 as the leader of term, with exactly this log, all saved and sent. It runs none of the
// leader's code, so a mistake there shows in the test, and not in its set-up.
func newBareLeader(size int, term Term, log ...Entry) *Raft {
	r := newNode(options("n1", size), HardState{Term: term}, log)
	r.role = Leader
	r.leader = "n1"

	r.progress = map[string]*progress{}
	for _, id := range nodeIDs(size) {
		r.progress[id] = &progress{nextIndex: r.log.lastIndex() + 1, sentIndex: r.log.lastIndex()}
	}
	return r
}

// givenProgress adds a leader's log and what it knows about these followers to the situation.
func givenProgress(must rule.T, r *Raft, followers ...string) rule.T {
	must = must.Given("leader", "%s   (term %d, commitIndex %d)", terms(r.Entries(0)), r.currentTerm, r.commitIndex)
	for _, id := range followers {
		p := r.progress[id]
		must = must.Given(id, "matchIndex %d, nextIndex %d, sentIndex %d", p.matchIndex, p.nextIndex, p.sentIndex)
	}
	return must
}

// requireProgress requires what a leader knows about a follower.
func requireProgress(t testing.TB, r *Raft, id string, want progress) {
	t.Helper()
	p := r.progress[id]
	require.NotNil(t, p, "the leader has no progress for %s; it needs one for each node", id)
	rule.Equal(t, id+"'s matchIndex", want.matchIndex, p.matchIndex)
	rule.Equal(t, id+"'s nextIndex", want.nextIndex, p.nextIndex)
	rule.Equal(t, id+"'s sentIndex", want.sentIndex, p.sentIndex)
}

// ready returns the next Ready, which may be empty.
func ready(r *Raft) Ready {
	rd, _ := r.Ready()
	return rd
}

// drain takes Readys until there are none.
func drain(r *Raft) {
	for ok := true; ok; _, ok = r.Ready() {
	}
}

// sendHeartbeat lets a heartbeat interval pass, and returns what the leader sends.
func sendHeartbeat(r *Raft) []Message {
	for range r.options.HeartbeatTicks {
		r.Tick()
	}
	return ready(r).Messages
}

func statusAfterReady(r *Raft) Status {
	r.Ready()
	return r.Status()
}

func propose(t testing.TB, r *Raft, text string) {
	t.Helper()
	_, _, err := r.Propose(command(text))
	require.NoError(t, err)
}

func command(text string) json.RawMessage { return json.RawMessage(`"` + text + `"`) }

func entry(index Index, term Term, text string) Entry {
	return Entry{Index: index, Term: term, Command: command(text)}
}

// noop is the empty entry that begins a leader's term.
func noop(index Index, term Term) Entry { return Entry{Index: index, Term: term} }

// entries returns entries of these terms, the first at index first. The command of each is its position, such as "7@2".
func entries(first Index, terms ...Term) (all []Entry) {
	for i, term := range terms {
		index := first + Index(i)
		all = append(all, entry(index, term, fmt.Sprintf("%d@%d", index, term)))
	}
	return all
}

func lastEntry(log []Entry) (last Entry) {
	if len(log) > 0 {
		last = log[len(log)-1]
	}
	return last
}

func appendEntries(prev Index, term Term, entries []Entry, commit Index) AppendEntries {
	return AppendEntries{PrevLogIndex: prev, PrevLogTerm: term, Entries: entries, LeaderCommit: commit}
}

// appendTo returns a message from n1, the leader.
func appendTo(to string, term Term, a AppendEntries) Message {
	return Message{From: "n1", To: to, Term: term, AppendEntries: &a}
}

// appendReply returns a message to n1, the leader.
func appendReply(by string, term Term, reply AppendEntriesReply) Message {
	return Message{From: by, To: "n1", Term: term, AppendEntriesReply: &reply}
}

func appendSuccess(by string, term Term, index Index) Message {
	return appendReply(by, term, AppendEntriesReply{Success: true, Index: index})
}

// appendRejection returns the rejection of a message whose previous entry was at index.
func appendRejection(by string, term Term, index, hintIndex Index, hintTerm Term) Message {
	return appendReply(by, term, AppendEntriesReply{Index: index, HintIndex: hintIndex, HintTerm: hintTerm})
}

// terms formats a log as the row of its terms: "1 1 2".
func terms(log []Entry) string {
	if len(log) == 0 {
		return "(empty)"
	}

	var row []string
	for _, e := range log {
		row = append(row, fmt.Sprint(e.Term))
	}
	return strings.Join(row, " ")
}

// requireReady requires these Readys, and no more.
func requireReady(t testing.TB, r *Raft, wants ...Ready) {
	t.Helper()
	for i, want := range append(wants, Ready{}) {
		when := ""
		if i > 0 {
			when = fmt.Sprintf("in call %d of Ready:", i+1)
		}

		rd, ok := r.Ready()
		requireSame(t, want, rd, when)
		rule.Equal(t, "Ready's result ok", i < len(wants), ok)
	}
}

// requireSame says how two values differ. The args are a heading, as for fmt.Sprintf.
func requireSame(t testing.TB, want, got any, args ...any) {
	t.Helper()
	if cmp.Equal(want, got, sameness) {
		return
	}

	heading := ""
	if len(args) > 0 {
		heading = fmt.Sprintf(fmt.Sprint(args[0]), args[1:]...)
	}
	t.Fatalf("%s", strings.TrimSpace(heading+"\n"+differences(want, got)))
}

// sameness makes nil and empty slices equal. The order of receivers doesn't matter.
// Rounds don't count, because they have their own tests.
var sameness = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.SortSlices(func(a, b Message) bool { return a.To < b.To }),
	cmpopts.IgnoreFields(AppendEntries{}, "Round"),
	cmpopts.IgnoreFields(AppendEntriesReply{}, "Round"),
}

// differences describes each field in which two structs differ, and other values as a whole.
func differences(want, got any) (text string) {
	w := reflect.ValueOf(want)
	g := reflect.ValueOf(got)
	if w.Kind() != reflect.Struct {
		return difference("the result", want, got)
	}

	for i := range w.NumField() {
		name := w.Type().Name() + "." + w.Type().Field(i).Name
		text += difference(name, w.Field(i).Interface(), g.Field(i).Interface())
	}
	return text
}

// difference says what a value is and what it must be, or nothing if that's the same.
func difference(name string, want, got any) string {
	const longest = 40 // bytes of both values in a sentence

	diff := cmp.Diff(want, got, sameness)
	is := readable(got)
	must := readable(want)
	switch {
	case diff == "":
		return ""
	case is == must:
		return fmt.Sprintf("%s is wrong (- what it must be, + what it is):\n%s", name, diff)
	case len(is+must) <= longest:
		return fmt.Sprintf("%s is %s; it must be %s\n", name, is, must)
	}
	return fmt.Sprintf("%s is\n    %s\nit must be\n    %s\n", name, is, must)
}

// readable formats entries and messages as traces do, and other structs as JSON.
func readable(value any) string {
	v := reflect.ValueOf(value)
	if v.Kind() == reflect.Slice && v.Len() == 0 {
		return "empty"
	}
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return "nil"
	}

	switch value := value.(type) {
	case []Message:
		var lines []string
		for _, m := range value {
			lines = append(lines, fmt.Sprintf("to %s: %v", m.To, m))
		}
		return strings.Join(lines, "\n    ")
	case []Entry, fmt.Stringer:
		return fmt.Sprint(value)
	case []byte:
		return fmt.Sprintf("%q", value)
	}
	text, _ := json.Marshal(value)
	return string(text)
}
