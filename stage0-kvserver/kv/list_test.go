package kv

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/utils/third_party/forked/golang/btree"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage0-kvserver/api"
)

// Listing keys.

func TestList_GroupsKeysByDelimiter(t *testing.T) {
	rule.Is(t, "list returns the keys that match a prefix in byte order, and a delimiter groups them like directories")

	s := New()
	for _, key := range []string{"/b", "/a/b", "/a/b/c", "/a/d/e", "/a/d/f", "/a", "x", "/a/", "/a/g"} {
		s.Do(api.Request{Op: api.Put, Key: key, Value: new("")})
	}

	play(t, s, `
		> {"id":1,"op":"list"}
		{"id":1,"ok":true,"keys":["/a","/a/","/a/b","/a/b/c","/a/d/e","/a/d/f","/a/g","/b","x"]}
		> {"id":2,"op":"list","prefix":"/a/"}
		{"id":2,"ok":true,"keys":["/a/","/a/b","/a/b/c","/a/d/e","/a/d/f","/a/g"]}
		> {"id":3,"op":"list","prefix":"/a/","delimiter":"/"}
		{"id":3,"ok":true,"keys":["/a/","/a/b","/a/g"],"prefixes":["/a/b/","/a/d/"]}
		> {"id":4,"op":"list","delimiter":"/"}
		{"id":4,"ok":true,"keys":["x"],"prefixes":["/"]}
		> {"id":5,"op":"list","prefix":"/z"}
		{"id":5,"ok":true,"keys":[]}
		> {"id":6,"op":"delete","key":"/a/d/e"}
		> {"id":7,"op":"list","prefix":"/a/d"}
		{"id":7,"ok":true,"keys":["/a/d/f"]}`)
}

func TestList_ContinuesAfterLastName(t *testing.T) {
	rule.Is(t, "a truncated list is marked as incomplete, and the next page continues after its last key or group")

	s := New()
	for _, key := range []string{"a", "b/1", "b/2", "c", "d"} {
		s.Do(api.Request{Op: api.Put, Key: key, Value: new("")})
	}

	play(t, s, `
		> {"id":1,"op":"list","limit":2}
		{"id":1,"ok":true,"keys":["a","b/1"],"more":true}
		> {"id":2,"op":"list","limit":2,"after":"b/1"}
		{"id":2,"ok":true,"keys":["b/2","c"],"more":true}
		> {"id":3,"op":"list","limit":2,"after":"c"}
		{"id":3,"ok":true,"keys":["d"]}
		> {"id":4,"op":"list","limit":2,"delimiter":"/"}
		{"id":4,"ok":true,"keys":["a"],"prefixes":["b/"],"more":true}
		> {"id":5,"op":"list","limit":2,"delimiter":"/","after":"b/"}
		{"id":5,"ok":true,"keys":["c","d"]}
		> {"id":6,"op":"list","prefix":"b/","after":"c"}
		{"id":6,"ok":true,"keys":[]}
		> {"id":7,"op":"list","prefix":"c","after":"a"}
		{"id":7,"ok":true,"keys":["c"]}`)
}

func TestList_JumpsOverGroups(t *testing.T) {
	rule.Is(t, "list jumps over the keys in a group, so that a large group costs no more than a small one")

	// This tree files the key "trap" in the middle of the group "a/". Only a list that walks through the group finds it.
	place := strings.NewReplacer("trap", "a/5").Replace
	s := New()
	s.values = btree.New(2, func(a, b entry) bool { return place(a.key) < place(b.key) })
	for _, key := range []string{"a/1", "a/2", "a/3", "a/4", "trap", "a/6", "b"} {
		s.Do(api.Request{Op: api.Put, Key: key, Value: new("")})
	}

	play(t, s, `
		> {"id":1,"op":"list","after":"a/4","limit":1}
		{"id":1,"ok":true,"keys":["trap"],"more":true}
		> {"id":2,"op":"list","delimiter":"/"}
		{"id":2,"ok":true,"keys":["b"],"prefixes":["a/"]}
		> {"id":3,"op":"list","delimiter":"/","after":"a/"}
		{"id":3,"ok":true,"keys":["b"]}
		> {"id":4,"op":"list","delimiter":"/","after":"a/2"}
		{"id":4,"ok":true,"keys":["b"]}`)
}

func TestList_AgreesWithSimpleModel(t *testing.T) {
	rule.Is(t, "on random keys, list gives the same response as a simple version that looks at every key")

	// These include neighbors in byte order, the last code point that takes one byte, and the highest code point.
	letters := []string{"\x00", "/", "0", "\x7f", "\u0080", "\U0010FFFF"}
	random := rand.New(rand.NewPCG(1, 0))
	word := func(maxLetters int) (w string) {
		for range random.IntN(maxLetters + 1) {
			w += letters[random.IntN(len(letters))]
		}
		return w
	}

	s := New()
	var keys []string
	for range 300 {
		key := letters[random.IntN(len(letters))] + word(4)
		keys = append(keys, key)
		s.Do(api.Request{Op: api.Put, Key: key, Value: new("")})

		for range 5 {
			limit := 1 + random.Uint64N(40)
			r := api.Request{Op: api.List, Prefix: word(1), Delimiter: word(2), After: word(3), Limit: limit}
			require.Equal(t, simpleList(keys, r), s.Do(r), "%#v", r)
		}
	}
}

func TestList_ReturnsThousandByDefault(t *testing.T) {
	rule.Is(t, "list returns at most 1,000 keys, unless the request asks for more")

	const keys = 1500
	s := New()
	for i := range keys {
		s.Do(api.Request{Op: api.Put, Key: strconv.Itoa(i), Value: new("")})
	}

	resp := s.Do(api.Request{Op: api.List})
	require.Len(t, resp.Keys, 1000)
	require.True(t, resp.More)

	resp = s.Do(api.Request{Op: api.List, Limit: keys})
	require.Len(t, resp.Keys, keys)
	require.False(t, resp.More)
}

func TestList_FitsOneLine(t *testing.T) {
	rule.Is(t, "a list of maximum-length keys is split into pages that each fit on a line, and no key is lost")

	const keys = 1200                                        // more keys than fit on one line
	for _, letter := range []string{"k", `"`, "\x01", "<"} { // these take 1, 2 or 6 bytes in JSON
		s := New()
		long := strings.Repeat(letter, api.MaxKey-4) // leaves room for four digits
		for i := range keys {
			s.Do(api.Request{Op: api.Put, Key: long + strconv.Itoa(1000+i), Value: new("")})
		}

		listed := 0
		after := ""
		for more := true; more; {
			resp := s.Do(api.Request{ID: 1<<64 - 1, Op: api.List, Limit: 2 * keys, After: after})
			line, err := json.Marshal(resp)
			require.NoError(t, err)
			require.Less(t, len(line), api.MaxLine)
			require.NotEmpty(t, resp.Keys)

			listed += len(resp.Keys)
			after = resp.Keys[len(resp.Keys)-1]
			more = resp.More
		}
		require.Equal(t, keys, listed)
	}
}

func TestList_FillsPageExactly(t *testing.T) {
	rule.Is(t, "a page includes a name that just fits its size limit, but not a name that is one byte longer")

	const each = 1 << 10 // the bytes that a key takes in the response, including its quotes and a comma
	const keys = maxNames / each
	for extra, wantMore := range map[string]bool{"": false, "x": true} {
		s := New()
		for i := range keys {
			key := fmt.Sprintf("%0*d", each-len(`"",`), i)
			if i == keys-1 {
				key += extra
			}
			s.Do(api.Request{Op: api.Put, Key: key, Value: new("")})
		}

		require.Equal(t, wantMore, s.Do(api.Request{Op: api.List, Limit: keys}).More)
	}
}

func BenchmarkList(b *testing.B) {
	for _, keys := range []int{1000, 1_000_000} {
		s := New()
		for i := range keys {
			s.Do(api.Request{Op: api.Put, Key: fmt.Sprintf("d%d/%07d", i%4, i), Value: new("")})
		}

		b.Run(fmt.Sprintf("four groups among %d keys", keys), func(b *testing.B) {
			for b.Loop() {
				s.Do(api.Request{Op: api.List, Delimiter: "/"})
			}
		})
		b.Run(fmt.Sprintf("full page among %d keys", keys), func(b *testing.B) {
			for b.Loop() {
				s.Do(api.Request{Op: api.List})
			}
		})
	}
}

// simpleList responds to a list request by working out the name of every key, and sorting the names.
func simpleList(keys []string, r api.Request) api.Response {
	var names []string
	isGroup := map[string]bool{}
	for _, name := range keys {
		rest, matches := strings.CutPrefix(name, r.Prefix)
		if before, _, found := strings.Cut(rest, r.Delimiter); matches && found && r.Delimiter != "" {
			name = r.Prefix + before + r.Delimiter
			isGroup[name] = true
		}
		if matches && name > r.After {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)

	page := names[:min(len(names), int(r.Limit))]
	resp := api.Response{OK: true, Keys: []string{}, More: len(page) < len(names)}
	for _, name := range page {
		if isGroup[name] {
			resp.Prefixes = append(resp.Prefixes, name)
		} else {
			resp.Keys = append(resp.Keys, name)
		}
	}
	return resp
}
