package trace

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"
)

// Describe converts a stage's message type to a Message. It does so via JSON, so stages need no conversion code and the
// result matches what Decode returns for the same message on the network.
func Describe(from, to string, message any) Message {
	line, _ := json.Marshal(message) // on error, the result has an empty Kind
	m := Decode(from, to, line)
	m.Text = fmt.Sprint(message)
	return m
}

// Decode parses a line sent by a node or a client, ignoring unknown fields.
func Decode(from, to string, line []byte) Message {
	var m Message
	var w wireMessage
	if err := json.Unmarshal(line, &w); err == nil {
		m = w.message()
		m.Term = w.Term
		m.Fields.Staleness = w.StalenessMS
		if w.MaxStalenessMS > 0 {
			bound := (time.Duration(w.MaxStalenessMS) * time.Millisecond).String()
			m.Fields.Within = strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(bound)
		}
	}

	content := fmt.Appendln(nil, Names(from), Names(to), m.Kind, m.Term, m.Fields)
	m.Key = strconv.FormatUint(uint64(crc32.ChecksumIEEE(content)), 36)
	m.From = from
	m.To = to
	return m
}

// A wireMessage is the union of the message types in the workbook's protocols.
type wireMessage struct {
	Term uint64

	Append, Appended    *wireBody
	RequestVote         *wireBody `json:"request_vote"`
	Voted               *wireBody
	Snapshot, Installed *wireBody
	TimeoutNow          *wireBody `json:"timeout_now"`

	// Between the nodes of stage 2.
	Write *struct{ Command Request }
	Done  uint64

	// Between a client and a node.
	Request
	OK      *bool
	Found   *bool
	Swapped *bool
	Length  *int
	Keys    []string
	Error   struct{ Code string }

	MaxStalenessMS uint64 `json:"max_staleness_ms"`
	StalenessMS    uint64 `json:"staleness_ms"`
}

// A wireBody is the union of the arguments and results of all RPCs.
type wireBody struct {
	PrevIndex uint64 `json:"prev_index"`
	PrevTerm  uint64 `json:"prev_term"`
	HintIndex uint64 `json:"hint_index"`
	HintTerm  uint64 `json:"hint_term"`
	LastIndex uint64 `json:"last_index"`
	LastTerm  uint64 `json:"last_term"`
	PreVote   bool   `json:"pre_vote"`

	Entries                       []Position
	Data                          []byte
	Commit, Index, Offset, Round  uint64
	Success, Granted, Force, Done bool
}

func (w wireMessage) message() Message {
	switch {
	case w.Append != nil:
		return w.Append.replication(AppendEntries)
	case w.Appended != nil:
		return w.Appended.replication(AppendEntriesReply)
	case w.RequestVote != nil:
		return w.RequestVote.election(RequestVote, PreVote)
	case w.Voted != nil:
		return w.Voted.election(RequestVoteReply, PreVoteReply)
	case w.Snapshot != nil:
		return w.Snapshot.snapshot(InstallSnapshot)
	case w.Installed != nil:
		return w.Installed.snapshot(InstallSnapshotReply)
	case w.TimeoutNow != nil:
		return Message{Kind: TimeoutNow}

	case w.Op != "":
		return w.Request.message()
	case w.Write != nil:
		return w.Write.Command.message()
	case w.Done > 0:
		return response(true, "done")
	case w.OK == nil:
		return Message{}
	case !*w.OK:
		return response(false, name(w.Error.Code))
	case w.Swapped != nil && !*w.Swapped:
		return Message{Kind: ClientResponse, Fields: Fields{OK: true, NotSwapped: true}, Text: "not swapped"}
	case w.Value != nil:
		found := word(*w.Value)
		return Message{Kind: ClientResponse, Fields: Fields{OK: true, Value: found}, Text: found}
	case w.Found != nil && !*w.Found:
		return response(true, "absent")
	case w.Swapped != nil:
		return response(true, "swapped")
	case w.Length != nil:
		return response(true, strconv.Itoa(*w.Length))
	case len(w.Keys) > 0:
		return response(true, bounded(strings.Join(w.Keys, " "), MaxShown))
	default:
		return response(true, "ok")
	}
}

func (b *wireBody) replication(kind string) Message {
	return Message{Kind: kind, Fields: Fields{
		PrevLogIndex: b.PrevIndex,
		PrevLogTerm:  b.PrevTerm,
		Entries:      last(Runs(b.Entries), maxItems),
		LeaderCommit: b.Commit,
		Success:      b.Success,
		Index:        b.Index,
		HintIndex:    b.HintIndex,
		HintTerm:     b.HintTerm,
		Round:        b.Round,
	}}
}

func (b *wireBody) election(kind, preVoteKind string) Message {
	if b.PreVote {
		kind = preVoteKind
	}
	return Message{Kind: kind, Fields: Fields{
		LastLogIndex: b.LastIndex,
		LastLogTerm:  b.LastTerm,
		Force:        b.Force,
		VoteGranted:  b.Granted,
	}}
}

func (b *wireBody) snapshot(kind string) Message {
	return Message{Kind: kind, Fields: Fields{
		LastIncludedIndex: b.LastIndex,
		LastIncludedTerm:  b.LastTerm,
		Offset:            b.Offset,
		Bytes:             len(b.Data),
		Done:              b.Done,
		Round:             b.Round,
	}}
}

func (r Request) message() Message {
	fields := Fields{Op: name(r.Op), Key: abridge(r.Key), Session: r.Session, Seq: r.Seq}
	if r.Value != nil {
		fields.Value = word(*r.Value)
	}
	return Message{Kind: ClientRequest, Fields: fields, Text: line(r.String())}
}

func response(ok bool, text string) Message {
	return Message{Kind: ClientResponse, Fields: Fields{OK: ok}, Text: text}
}
