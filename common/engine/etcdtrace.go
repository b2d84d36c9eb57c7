package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"raftworkbook/common/node/trace"
	"raftworkbook/stage5-election/api"
)

// maxTraced is how many of the last entries a trace shows.
const maxTraced = 8

// send passes messages to the transport, which carries lines. Each line is JSON that says the same as stage 5's, for
// the lab's page, and then the message in etcd's own format.
func (n *etcdRaft) send(messages []*raftpb.Message) {
	for _, m := range messages {
		encoded, err := proto.Marshal(m)
		if err != nil {
			panic(err)
		}

		line := fmt.Appendf(nil, `{"term":%d,%s,"raft":"`, m.GetTerm(), summary(m))
		line = base64.StdEncoding.AppendEncode(line, encoded)
		line = append(line, "\"}\n"...)
		n.transport.Send(n.name(m.GetTo()), line)
	}
}

// summary returns the field that stage 5's JSON would have for a message.
func summary(m *raftpb.Message) string {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		return `"append":{"entries":[` + strings.TrimSuffix(strings.Repeat("{},", len(m.Entries)), ",") + `]}`
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		return fmt.Sprintf(`"appended":{"success":%t}`, !m.GetReject())
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return `"request_vote":{}`
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return fmt.Sprintf(`"voted":{"granted":%t}`, !m.GetReject())
	}
	return fmt.Sprintf(`"op":%q`, m.GetType())
}

// deliver passes a line from another node to the event loop. The transport logs its errors.
func (n *etcdRaft) deliver(from string, line []byte) error {
	m, err := decodeMessage(line)
	if err != nil || m.GetFrom() != n.number(from) {
		return fmt.Errorf("not a message from %s: %.100q", from, line)
	}

	select {
	case n.inbox <- m:
	case <-n.ctx.Done():
	}
	return nil
}

// decodeMessage returns the message in a line that send has made.
func decodeMessage(line []byte) (*raftpb.Message, error) {
	_, text, _ := bytes.Cut(line, []byte(`"raft":"`))
	text = bytes.TrimSuffix(text, []byte(`"}`))
	encoded, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return nil, err
	}

	m := &raftpb.Message{}
	return m, proto.Unmarshal(encoded, m)
}

// local executes an operation about this node.
func (n *etcdRaft) local(r api.Request) api.Response {
	resp := api.Response{ID: r.ID, OK: true}
	switch r.Op {
	case api.Log:
		limit := min(r.Limit, api.MaxLog)
		if limit == 0 {
			limit = api.DefaultLog
		}
		n.call(func() { resp.Log, resp.More = n.entries(limit) })
		return resp
	case api.Trace:
		n.call(func() { n.tracer.on = *r.Value == "on" })
	case api.Lead:
		n.call(n.lead)
	}

	n.call(func() { resp.Status = n.status() }) // in a later turn, so a new term has been saved
	return resp
}

// lead tries to make this node the leader.
func (n *etcdRaft) lead() {
	if n.core.BasicStatus().Lead == raft.None {
		n.core.Campaign()
		return
	}
	// Voters ignore a candidate while they have a leader, so ask that one to step down.
	n.core.TransferLeader(n.number(n.id))
}

func (n *etcdRaft) status() *api.NodeStatus {
	s := n.state()
	return &api.NodeStatus{
		Node:         n.id,
		Role:         s.Role,
		Term:         s.Term,
		Leader:       s.Leader,
		LastIndex:    s.LastIndex,
		CommitIndex:  s.CommitIndex,
		AppliedIndex: s.AppliedIndex,
		Peers:        n.transport.Connected(),
		Keys:         n.store.Len(),
	}
}

// state is the state of the core in the terms of stage 5.
func (n *etcdRaft) state() trace.State {
	s := n.core.BasicStatus()
	last, _ := n.log.LastIndex()
	term, _ := n.log.Term(last)

	role := "candidate" // or a pre-candidate
	switch s.RaftState {
	case raft.StateFollower:
		role = "follower"
	case raft.StateLeader:
		role = "leader"
	}

	return trace.State{
		Node:         n.id,
		Role:         role,
		Term:         s.GetTerm(),
		Leader:       n.name(s.Lead),
		LastIndex:    last,
		LastTerm:     term,
		CommitIndex:  s.GetCommit(),
		AppliedIndex: s.Applied,
	}
}

// entries describes the last entries of the log. more tells that there are older ones.
func (n *etcdRaft) entries(limit uint64) (texts []string, more bool) {
	last, _ := n.log.LastIndex()
	first := last + 1 - min(last, limit)
	entries, _ := n.log.Entries(first, last+1, api.MaxLine/2)

	texts = []string{}
	for _, e := range entries {
		texts = append(texts, entryText(e))
	}
	return texts, first > 1
}

// entryText describes an entry: 7@2 put x 1.
func entryText(e *raftpb.Entry) string {
	return fmt.Sprintf("%d@%d %s", e.GetIndex(), e.GetTerm(), commandText(e.Data))
}

func commandText(data []byte) string {
	_, r, ok := decodeCommand(data)
	if !ok {
		return "no-op"
	}

	text := r.Op + " " + r.Key
	if r.Value != nil {
		text += fmt.Sprintf(" %.40s", *r.Value)
	}
	return text
}

// A tracer collects what the event loop does in one turn. The reasons are the lines that etcd's raft writes to its
// log.
type tracer struct {
	on      bool
	event   trace.Event
	before  trace.State
	started time.Time // of the node
}

func (t *tracer) logger() raft.Logger {
	return &raft.DefaultLogger{Logger: log.New(t, "", 0)}
}

// Write takes a line of the core's log.
func (t *tracer) Write(line []byte) (int, error) {
	if t.on {
		t.event.Because = append(t.event.Because, strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (t *tracer) received(n *etcdRaft, m *raftpb.Message) {
	if t.on {
		t.event.Inputs = append(t.event.Inputs, trace.Input{
			Kind: "recv",
			From: n.name(m.GetFrom()),
			Text: raft.DescribeMessage(m, commandText),
		})
	}
}

func (t *tracer) ready(n *etcdRaft, rd raft.Ready) {
	if !t.on {
		return
	}

	for _, e := range rd.Entries {
		t.event.Persist += entryText(e) + " "
	}
	for _, m := range rd.Messages {
		t.event.Send = append(t.event.Send, trace.Message{
			From: n.id,
			To:   n.name(m.GetTo()),
			Text: raft.DescribeMessage(m, commandText),
		})
	}
	t.event.Commit += positions(rd.CommittedEntries) + " "
}

// emit prints what was collected, unless it's only heartbeats that change nothing.
func (t *tracer) emit(n *etcdRaft) {
	if !t.on {
		return
	}

	e := t.event
	after := n.state()
	t.event = trace.Event{}
	changed := t.before != after || e.Persist != ""
	if !changed && len(e.Because) == 0 {
		return
	}

	e.Time = time.Since(t.started).Round(time.Millisecond).String()
	e.Node = n.id
	e.Before = t.before
	e.After = after
	t.before = after

	first := after.LastIndex + 1 - min(after.LastIndex, maxTraced)
	entries, _ := n.log.Entries(first, after.LastIndex+1, api.MaxLine)
	e.Log = positions(entries)

	if n.json {
		trace.Stderr().Write(e.Line())
	} else {
		io.WriteString(trace.Stderr(), e.String())
	}
}

func positions(entries []*raftpb.Entry) string {
	var all []trace.Position
	for _, e := range entries {
		all = append(all, trace.Position{Index: e.GetIndex(), Term: e.GetTerm()})
	}
	return trace.Positions(all)
}
