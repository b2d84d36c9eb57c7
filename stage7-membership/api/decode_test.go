package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// Which lines are valid requests.

func TestDecode_ReadsEveryField(t *testing.T) {
	rule.Is(t, "decoding a valid line preserves all of its fields")

	for _, c := range []struct {
		line string
		want Request
	}{
		{
			`{"id":18446744073709551615,"op":"cas","key":"k","value":"","expect":"old"}`,
			Request{ID: 1<<64 - 1, Op: CAS, Key: "k", Value: new(""), Expect: new("old")},
		},
		{
			`{"id":1,"op":"cas","key":"k","value":"v","expect":null}`,
			Request{ID: 1, Op: CAS, Key: "k", Value: new("v")},
		},
		{
			`{"id":1,"op":"put","key":"null","value":"","prefix":"","after":null,"limit":0}`,
			Request{ID: 1, Op: Put, Key: "null", Value: new("")},
		},
		{
			`{"id":1,"op":"list","prefix":"p","delimiter":"/","after":"a","limit":7}`,
			Request{ID: 1, Op: List, Prefix: "p", Delimiter: "/", After: "a", Limit: 7},
		},
		{
			`{"id":1,"op":"status","timeout_ms":8,"concurrent":true}`,
			Request{ID: 1, Op: Status, TimeoutMS: 8, Concurrent: true},
		},
		{
			`{"id":1,"op":"delete","key":"k","session":2,"seq":4,"done":3}`,
			Request{ID: 1, Op: Delete, Key: "k", Session: 2, Seq: 4, Done: 3},
		},
		{
			`{"id":1,"op":"get","key":"k","min_index":2,"max_staleness_ms":0}`,
			Request{ID: 1, Op: Get, Key: "k", MinIndex: 2, MaxStalenessMS: new(uint64(0))},
		},
		{
			`{"id":1,"op":"members","linearizable":true,"cluster":"c"}`,
			Request{ID: 1, Op: Members, Linearizable: true, Cluster: "c"},
		},
		{
			`{"id":1,"op":"init","members":[{"id":"n1#1","peer":"a:1","client":"a:2"}],"add":[]}`,
			Request{ID: 1, Op: Init, Members: []Member{{ID: "n1#1", Peer: "a:1", Client: "a:2"}}},
		},
		{
			`{"id":1,"op":"change","remove":["n1#1"],"add":[{"id":"n2#1"}]}`,
			Request{ID: 1, Op: Change, Remove: []string{"n1#1"}, Add: []Member{{ID: "n2#1"}}},
		},
		{
			// This value looks like a long list, but it's inside a string, so the limit on list length doesn't apply.
			`{"id":1,"op":"put","key":"k","value":"` + strings.Repeat("{},", 1000) + `"}`,
			Request{ID: 1, Op: Put, Key: "k", Value: new(strings.Repeat("{},", 1000))},
		},
		{
			`{"id":1,"op":"transfer","to":"n2"}`,
			Request{ID: 1, Op: Transfer, To: "n2"},
		},
	} {
		must := rule.New(t, "every field in the line is decoded into the request").Given("line", "%s", c.line)

		got, err := DecodeRequest([]byte(c.line))
		require.True(must, err == nil, "DecodeRequest returned the error %q; it must accept this line", err)
		rule.Equal(must, "the request", c.want, got)
	}
}

func TestDecode_KeepsEveryCharacter(t *testing.T) {
	rule.Is(t, "keys and values keep every character, whether or not it's escaped")

	for _, c := range []struct{ line, key, value string }{
		{`{"id":1,"op":"put","key":"a\nb\u0000c","value":""}`, "a\nb\x00c", ""},
		{`{"id":1,"op":"put","key":"ключ","value":"\u00e9é\ud83d\ude00😀"}`, "ключ", "éé😀😀"},
		{`{"id":1,"op":"put","key":"\\ud800","value":"\ufffd�"}`, `\ud800`, "��"},
		{`{"id":1,"op":"put","key":"{\"key\":\"","value":",\"key\":1,"}`, `{"key":"`, `,"key":1,`},
		{"\t{ \"id\" : 1 , \"op\" : \"put\", \"key\" : \"k\", \"value\" : \" \" } \r", "k", " "},
	} {
		got, err := DecodeRequest([]byte(c.line))
		require.Nil(t, err, c.line)

		require.Equal(t, c.key, got.Key)
		require.Equal(t, c.value, *got.Value)
	}
}

func TestLimits_AreExact(t *testing.T) {
	rule.Is(t, "each field may be exactly as long as its limit, but not one byte longer")

	for _, test := range []struct {
		fields string // %s stands for the long string
		limit  int
	}{
		{`"op":"get","key":"%s"`, MaxKey},
		{`"op":"put","key":"k","value":"%s"`, MaxValue},
		{`"op":"cas","key":"k","value":"","expect":"%s"`, MaxValue},
		{`"op":"list","prefix":"%s"`, MaxKey},
		{`"op":"list","delimiter":"%s"`, MaxKey},
		{`"op":"list","after":"%s"`, MaxKey},
	} {
		line := `{"id":1,` + test.fields + `}`
		longest := strings.Repeat("x", test.limit)

		_, err := DecodeRequest([]byte(strings.Replace(line, "%s", longest, 1)))
		require.Nil(t, err, "%s", line)

		_, err = DecodeRequest([]byte(strings.Replace(line, "%s", longest+"x", 1)))
		require.NotNil(t, err, "%s", line)
		require.Equal(t, TooLarge, err.Code, "%s", line)
	}
}

func TestLimits_LeaveRoomForEscapes(t *testing.T) {
	rule.Is(t, "the longest key and the longest value fit on a line, even if every character is escaped")

	key := strings.Repeat(`\u0001`, MaxKey)
	value := strings.Repeat(`\u0001`, MaxValue)
	line := `{"id":18446744073709551615,"op":"put","timeout_ms":9223372036854775807,` +
		`"key":"` + key + `","value":"` + value + `"}`
	require.Less(t, len(line), MaxLine)

	r, err := DecodeRequest([]byte(line))
	require.Nil(t, err)
	require.Len(t, *r.Value, MaxValue)
}

func TestDecode_RejectsWithIDAndReason(t *testing.T) {
	rule.Is(t, "the rejection of an invalid request gives a reason, and includes the request's ID if the ID is "+
		"readable")

	for _, c := range []struct {
		name string
		line string
		id   uint64
		code string
		says string // a substring of the expected message
	}{
		{"empty line", ``, 0, BadRequest, "not a JSON object: unexpected EOF"},
		{"no JSON", `get x`, 0, BadRequest, "not a JSON object: invalid character 'g'"},
		{"half an object", `{"op":"get","key":"x"`, 0, BadRequest, "not a JSON object: unexpected EOF"},
		{"two objects", `{"op":"get","key":"x"} {"id":4}`, 0, BadRequest,
			"not a JSON object: invalid character '{' after top-level value"},
		{"array", `[1]`, 0, BadRequest, "not a JSON object"},
		{"deep nesting", strings.Repeat("[", 100_000), 0, BadRequest, "not a JSON object"},
		{"invalid UTF-8", "{\"id\":3,\"op\":\"get\",\"key\":\"\xff\"}",
			3, BadRequest, "not a JSON object: invalid UTF-8"},
		{"half a surrogate pair", `{"id":3,"op":"get","key":"\ud800"}`, 3,
			BadRequest, "not a JSON object: invalid surrogate pair"},
		{"no id", `{"op":"get","key":"x"}`, 0, BadRequest, `"id"`},
		{"zero id", `{"id":0,"op":"get","key":"x"}`, 0, BadRequest,
			`"id" must be set to a whole number from 1 to 2^64-1`},
		{"negative id", `{"id":-1,"op":"get","key":"x"}`, 0, BadRequest,
			`"id" must be set to a whole number from 1 to 2^64-1`},
		{"id too large", `{"id":18446744073709551616,"op":"get","key":"x"}`, 0,
			BadRequest, `"id" must be set to a whole number from 1 to 2^64-1`},
		{"text as id", `{"id":"1","op":"get","key":"x"}`, 0, BadRequest,
			`"id" must be set to a whole number from 1 to 2^64-1`},
		{"no op", `{"id":3}`, 3, UnknownOp, ""},
		{"unknown op", `{"id":3,"op":"frob"}`, 3, UnknownOp, `"frob"`},
		{"no key", `{"id":3,"op":"get"}`, 3, BadRequest, `"key"`},
		{"empty key", `{"id":3,"op":"get","key":""}`, 3, BadRequest, `"key"`},
		{"no value", `{"id":3,"op":"put","key":"x"}`, 3, BadRequest, `"value"`},
		{"null value", `{"id":3,"op":"put","key":"x","value":null}`, 3, BadRequest, `"value"`},
		{"number as value", `{"id":3,"op":"put","key":"x","value":5}`, 3, BadRequest, `"value" must be a string`},
		{"object as key", `{"id":3,"op":"put","key":{"key":1},"value":"5"}`, 3, BadRequest, `"key" must be a string`},
		{"text as limit", `{"id":3,"op":"list","limit":"5"}`, 3, BadRequest,
			`"limit" must be a whole number from 0 to 2^64-1`},
		{"number as concurrent", `{"id":3,"op":"list","concurrent":1}`, 3, BadRequest,
			`"concurrent" must be true or false`},
		{"unknown field", `{"id":3,"op":"get","key":"x","foo":5}`, 3, BadRequest, `unknown field "foo"`},
		{"unknown field before id", `{"foo":5,"id":3}`, 3, BadRequest, `unknown field "foo"; the fields are id, op,`},
		{"wrong case", `{"id":3,"op":"get","KEY":"x"}`, 3, BadRequest, `unknown field "KEY"`},
		{"repeated field", `{"id":3,"op":"get","key":"x","key":"y"}`, 3, BadRequest,
			"not a JSON object: duplicate object member name"},
		{"long key", `{"id":3,"op":"get","key":"` + strings.Repeat("k", MaxKey+1) + `"}`,
			3, TooLarge, "the key is 1025 bytes long; the limit is 1024"},
		{"long value", `{"id":3,"op":"put","key":"k","value":"` + strings.Repeat("v", MaxValue+1) + `"}`,
			3, TooLarge, "the value is 131073 bytes long; the limit is 131072"},
		{
			"long value in few characters",
			`{"id":3,"op":"put","key":"k","value":"` + strings.Repeat("é", MaxValue/2+1) + `"}`,
			3,
			TooLarge,
			"the value is 131074 bytes long",
		},
		{"long prefix", `{"id":3,"op":"list","prefix":"` + strings.Repeat("v", MaxKey+1) + `"}`,
			3, TooLarge, `"prefix", "delimiter" and "after"`},
		{
			"long expected value",
			`{"id":3,"op":"cas","key":"k","value":"","expect":"` + strings.Repeat("v", MaxValue+1) + `"}`,
			3,
			TooLarge,
			"the expected value is 131073 bytes long",
		},
		{"empty change", `{"id":3,"op":"change","add":[]}`, 3, BadRequest, `change needs "remove", "add" or both`},
		{"no next leader", `{"id":3,"op":"transfer"}`, 3, BadRequest, `transfer needs "to"`},
		{"text as array", `{"id":3,"op":"change","remove":"n1#1"}`, 3, BadRequest, `"remove" must be an array`},
		{"number as ID", `{"id":3,"op":"change","remove":[1]}`, 3, BadRequest, `"remove/0" must be a string`},
		{"text as member", `{"id":3,"op":"init","members":["n1"]}`, 3, BadRequest,
			`"members/0" must be an object with "id", "peer" and "client"`},
		{"number as address", `{"id":3,"op":"change","add":[{"peer":1}]}`, 3, BadRequest,
			`"add/0/peer" must be a string`},
		{"unknown field of member", `{"id":3,"op":"change","add":[{"port":1}]}`, 3, BadRequest,
			`unknown field "add/0/port"`},
		{"long array", `{"id":3,"op":"change","remove":[""` + strings.Repeat(`,""`, 1000) + `]}`, 3, TooLarge,
			"too many nodes"},
		{"endless array", `{"id":3,"op":"get","add":[` + strings.Repeat(`{},`, 1000), 3, TooLarge, "too many nodes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			must := rule.New(t, "the server rejects a request that it doesn't understand and explains why").
				Given("line", "%#.70q", c.line).
				Given("mistake", "%s", c.name)

			r, err := DecodeRequest([]byte(c.line))
			require.NotNil(must, err, "DecodeRequest accepted the line; it must return the error %s", c.code)
			rule.Equal(must, "the error's code", c.code, err.Code)
			require.True(must, strings.Contains(err.Message, c.says),
				"the error's message is %#.200q; it must contain %#q", err.Message, c.says)

			must = rule.New(must,
				"decoding an invalid request yields only its ID, so that the client can be told which request failed")
			rule.Equal(must, "the request's ID", c.id, r.ID)
			rule.Equal(must, "the request", Request{ID: c.id}, r)
		})
	}
}

func TestDecode_RejectsUnusedFields(t *testing.T) {
	rule.Is(t, "a request that sets a field meant for other operations is rejected, and the error names the field")

	for _, c := range []struct{ op, fields, unused string }{
		{Delete, `"key":"k","expect":"old"`, "expect"},
		{Put, `"key":"k","value":"v","expect":""`, "expect"},
		{Put, `"key":"k","value":"v","expect":null`, "expect"},
		{Append, `"key":"k","value":"v","expect":"old"`, "expect"},
		{Delete, `"key":"k","value":"old"`, "value"},
		{Delete, `"key":"k","prefix":"p"`, "prefix"},
		{Get, `"key":"k","limit":1`, "limit"},
		{Get, `"key":"k","after":"a"`, "after"},
		{Get, `"key":"k","delimiter":"/"`, "delimiter"},
		{List, `"key":"k"`, "key"},
		{Status, `"key":"k"`, "key"},
		{Log, `"limit":1,"after":"a"`, "after"},
		{Lead, `"key":"n2"`, "key"},
		{Get, `"key":"k","session":1,"seq":1`, "session"},
		{Status, `"session":1,"seq":1,"done":1`, "session"},
		{Delete, `"key":"k","min_index":1`, "min_index"},
		{Delete, `"key":"k","max_staleness_ms":0`, "max_staleness_ms"},
		{Register, `"session":1`, "session"},
		{Status, `"min_index":1`, "min_index"},
		{Get, `"key":"k","linearizable":true`, "linearizable"},
		{Delete, `"key":"k","linearizable":true`, "linearizable"},
		{Members, `"linearizable":true,"max_staleness_ms":1`, "max_staleness_ms"},
		{Transfer, `"to":"n2","session":1,"seq":1`, "session"},
		{Transfer, `"to":"n2","key":"n2"`, "key"},
		{Transfer, `"to":"n2","remove":["n1#1"]`, "remove"},
		{Init, `"add":[{}]`, "add"},
		{Change, `"add":[{}],"members":[{}]`, "members"},
		{Change, `"add":[{}],"value":""`, "value"},
		{Lead, `"to":"n2"`, "to"},
		{Export, `"min_index":1`, "min_index"},
		{Export, `"cursor":1,"max_staleness_ms":0`, "max_staleness_ms"},
	} {
		line := fmt.Sprintf(`{"id":3,"op":%q,%s}`, c.op, c.fields)
		must := rule.New(t, "setting a field that is meant for other operations is an error, since the client may "+
			"expect it to have an effect").
			Given("line", "%s", line)

		r, err := DecodeRequest([]byte(line))
		require.NotNil(must, err, "DecodeRequest accepted the line; it must return the error of checkFields")
		rule.Equal(must, "the error's code", BadRequest, err.Code)
		require.Contains(must, err.Message, fmt.Sprintf("%s doesn't use %q", c.op, c.unused))
		rule.Equal(must, "the request", Request{ID: 3}, r)
	}
}

func TestDecode_RejectsIncompleteSession(t *testing.T) {
	rule.Is(t,
		"the session and seq fields must be set together, and done must not exceed seq")

	for _, fields := range []string{
		`"session":1`,
		`"seq":1`,
		`"done":1`,
		`"session":1,"seq":0`,
		`"session":0,"seq":1`,
		`"session":0,"seq":0,"done":1`,
		`"session":1,"seq":1,"done":2`,
		`"session":1,"seq":1,"done":18446744073709551615`,
	} {
		_, err := DecodeRequest([]byte(`{"id":1,"op":"delete","key":"x",` + fields + `}`))
		require.NotNil(t, err, fields)
		require.Equal(t, BadRequest, err.Code, fields)
	}

	_, err := DecodeRequest([]byte(`{"id":1,"op":"delete","key":"x","session":0,"seq":0,"done":0}`))
	require.Nil(t, err, "zeros mean no session")
}

func TestDecodeCommand_TakesEveryValidWrite(t *testing.T) {
	rule.Is(t, "a committed command counts as a write only if the node fully understands it")

	for command, want := range map[string]bool{
		`{"id":1,"op":"put","key":"k","value":"v"}`:     true,
		`{"id":1,"op":"delete","key":"k","expect":"v"}`: false, // a newer version's delete may have a condition
		`{"id":1,"op":"delete","key":"k","foo":1}`:      false,
		`{"id":1,"op":"frob","key":"k"}`:                false,
		`{"id":1,"op":"register","session":7}`:          true,
		`{"id":1,"op":"put","key":"k"}`:                 false,
		`{"id":1,"op":"get","key":"k"}`:                 false,
		`"put"`:                                         false,
		``:                                              false,
	} {
		_, isWrite := DecodeCommand([]byte(command))
		require.Equal(t, want, isWrite, command)
	}
}

// FuzzDecodeRequest checks that no input causes a panic, and that an accepted request survives being encoded and
// decoded again.
func FuzzDecodeRequest(f *testing.F) {
	for _, line := range []string{
		`{"id":1,"op":"put","key":"k","value":"v"}`,
		`{"id":2,"op":"cas","key":"k","expect":"\ud83d\ude00","value":"\\"}`,
		`{"id":3,"op":"list","prefix":"/a/","delimiter":"/","after":"/a/b","limit":3}`,
		`{"id":3,"op":"get","key":"\ud800","key":{"key":[]}}`,
		"{\"id\":4,\"op\":\"get\",\"key\":\"\xff\"}",
		`[[{"a":"\"`,
		`{"id":5,"op":"change","remove":[],"add":[{"id":"n1#1","peer":"a:1","client":"a:2"}]}`,
	} {
		f.Add([]byte(line))
	}

	f.Fuzz(func(t *testing.T, line []byte) {
		r, err := DecodeRequest(line)
		if err != nil {
			require.Empty(t, cmp.Diff(Request{ID: r.ID}, r))
			return
		}

		var lenient Request
		require.NoError(t, json.Unmarshal(line, &lenient))
		require.Empty(t, cmp.Diff(lenient, r))

		again, err := DecodeRequest(encode(t, r))
		require.Nil(t, err)
		require.Empty(t, cmp.Diff(r, again, cmpopts.EquateEmpty())) // encoding omits empty arrays
	})
}

func encode(t *testing.T, v any) []byte {
	t.Helper()
	line, err := json.Marshal(v)
	require.NoError(t, err)
	return line
}
