//go:build unix

package raft

import (
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// fields are a JSON object for the program. Unlike a map, they keep their order.
type fields []struct {
	name  string
	value any
}

func (f fields) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, field := range f {
		if err := e.WriteToken(jsontext.String(field.name)); err != nil {
			return err
		}
		if err := json.MarshalEncode(e, field.value); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}

func newArguments(o Options, hard HardState, entries []Entry, forget []int) fields {
	return fields{
		{"options", fields{
			{"id", o.ID},
			{"nodes", o.Nodes},
			{"heartbeat_ticks", o.HeartbeatTicks},
			{"election_ticks", o.ElectionTicks},
			{"max_batch", o.MaxBatch},
		}},
		{"hard_state", fields{{"term", hard.Term}, {"voted_for", hard.VotedFor}}},
		{"entries", entryFields(entries)},
		{"forget", forget},
	}
}

// entryFields has the commands as strings, so that they come back byte for byte.
func entryFields(entries []Entry) []fields {
	all := make([]fields, len(entries))
	for i, e := range entries {
		all[i] = fields{{"index", e.Index}, {"term", e.Term}, {"command", string(e.Command)}}
	}
	return all
}

func messageFields(m Message) fields {
	message := func(kind string, body fields) fields {
		return append(fields{{"type", kind}, {"from", m.From}, {"to", m.To}, {"term", m.Term}}, body...)
	}

	switch {
	case m.RequestVote != nil:
		return message("request_vote", fields{
			{"last_log_index", m.RequestVote.LastLogIndex},
			{"last_log_term", m.RequestVote.LastLogTerm},
		})
	case m.RequestVoteReply != nil:
		return message("request_vote_reply", fields{{"granted", m.RequestVoteReply.Granted}})
	case m.AppendEntries != nil:
		return message("append_entries", fields{
			{"prev_log_index", m.AppendEntries.PrevLogIndex},
			{"prev_log_term", m.AppendEntries.PrevLogTerm},
			{"entries", entryFields(m.AppendEntries.Entries)},
			{"leader_commit", m.AppendEntries.LeaderCommit},
			{"round", m.AppendEntries.Round},
		})
	default:
		return message("append_entries_reply", fields{
			{"success", m.AppendEntriesReply.Success},
			{"index", m.AppendEntriesReply.Index},
			{"hint_index", m.AppendEntriesReply.HintIndex},
			{"hint_term", m.AppendEntriesReply.HintTerm},
			{"round", m.AppendEntriesReply.Round},
		})
	}
}
