package trace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecode_KindsAndFields(t *testing.T) {
	for _, test := range []struct {
		line, kind string
		fields     Fields
	}{
		{`{"append":{"entries":[{"index":4,"term":2}]}}`, AppendEntries, Fields{Entries: []Run{{4, 4, 2}}}},
		{`{"append":{"prev_index":3,"commit":2}}`, AppendEntries, Fields{PrevLogIndex: 3, LeaderCommit: 2}},
		{`{"appended":{"index":3,"hint_index":1}}`, AppendEntriesReply, Fields{Index: 3, HintIndex: 1}},
		{`{"request_vote":{"last_index":3}}`, RequestVote, Fields{LastLogIndex: 3}},
		{`{"request_vote":{"pre_vote":true}}`, PreVote, Fields{}},
		{`{"voted":{"granted":true,"pre_vote":true}}`, PreVoteReply, Fields{VoteGranted: true}},
		{`{"snapshot":{"last_index":3,"data":"YWI="}}`, InstallSnapshot, Fields{LastIncludedIndex: 3, Bytes: 2}},
		{`{"id":1,"op":"append","key":"x","seq":2,"done":2}`, ClientRequest, Fields{Op: "append", Key: "x", Seq: 2}},
		{`{"op":"get","max_staleness_ms":3600000}`, ClientRequest, Fields{Op: "get", Within: "1h"}},
		{`{"id":1,"ok":true,"staleness_ms":40}`, ClientResponse, Fields{OK: true, Staleness: 40}},
		{`{"id":1,"ok":false}`, ClientResponse, Fields{}},
		{`{"write":{"command":{"op":"put"}}}`, ClientRequest, Fields{Op: "put"}},
		{`{"done":1}`, ClientResponse, Fields{OK: true}},
		{`{"append":7}`, "", Fields{}},
		{"\x16\x03\x01", "", Fields{}},
	} {
		m := Decode("n1", "n2", []byte(test.line))
		require.Equal(t, test.kind, m.Kind, test.line)
		require.Equal(t, test.fields, m.Fields, test.line)
	}
}

func TestDecode_MissingKeyIsAbsent(t *testing.T) {
	require.Equal(t, "absent", Decode("n1", "client", []byte(`{"id":1,"ok":true,"found":false}`)).Text)
}

func TestDecode_ShowsWhatThePromptPrints(t *testing.T) {
	for result, want := range map[string]string{`"swapped":true`: "swapped", `"length":2`: "2", `"keys":["a","b"]`: "a b"} {
		require.Equal(t, want, Decode("n1", "client", []byte(`{"id":1,"ok":true,`+result+`}`)).Text)
	}
}

func TestDecode_ReportsCasThatDidNotSwap(t *testing.T) {
	m := Decode("n1", "client", []byte(`{"id":1,"ok":true,"swapped":false,"found":true,"value":"2"}`))
	require.True(t, m.Fields.NotSwapped)
	require.Equal(t, "not swapped", m.Text)
}

func TestDecode_KeyIsThatOfTheSender(t *testing.T) {
	sent := Describe("n1#5f0c9a17e2b4d638", "n2", map[string]any{"term": 2, "voted": struct{}{}})
	require.Equal(t, sent.Key, Decode("n1", "n2", []byte(`{"term":2,"voted":{},"stamp":7}`)).Key)
	require.NotEqual(t, sent.Key, Decode("n1", "n2", []byte(`{"term":2,"voted":{"granted":true}}`)).Key)
}
