package conformance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

func operations(c *client) {
	c.promise = "get returns the value that put wrote, even if it is empty"
	c.expect(get("x"), absent)
	c.expect(put("x", ""), ok)
	c.expect(get("x"), found(""))
	c.expect(put("x", "\x00\n\"<é🙂"), ok)
	c.expect(get("x"), found("\x00\n\"<é🙂"))

	c.promise = "delete removes a key and reports whether it existed"
	c.expect(remove("x"), deleted)
	c.expect(remove("x"), absent)
	c.expect(get("x"), absent)

	c.promise = "cas swaps only if the key has the expected value, and otherwise returns the current value"
	c.expect(cas("x", new(""), "a"), notSwapped(absent))
	c.expect(cas("x", nil, "a"), swapped)
	c.expect(cas("x", nil, "b"), notSwapped(found("a")))
	c.expect(cas("x", new("b"), "c"), notSwapped(found("a")))
	c.expect(cas("x", new("a"), "c"), swapped)
	c.expect(get("x"), found("c"))
	c.expect(cas("x", new("c"), ""), swapped)
	c.expect(cas("x", nil, "d"), notSwapped(found(""))) // an empty value isn't the same as an absent key

	c.promise = "append adds to a value, and returns the new length in bytes"
	c.expect(appendTo("y", "a"), length(1))
	c.expect(appendTo("y", "é"), length(3))
	c.expect(get("y"), found("aé"))
}

func limits(c *client) {
	c.promise = "keys, values and the arguments of list may reach their limits, but not exceed them"
	key := strings.Repeat("k", api.MaxKey)
	value := strings.Repeat("v", api.MaxValue)
	c.expect(put(key, value), ok)

	c.expect(put(key+"k", ""), refusal(api.TooLarge))
	c.expect(put(key, value+"v"), refusal(api.TooLarge))
	c.expect(cas(key, new(value+"v"), ""), refusal(api.TooLarge))
	c.expect(appendTo(key, "v"), refusal(api.TooLarge))
	c.expect(wire.Request{Op: api.List, Prefix: key + "k"}, refusal(api.TooLarge))
	c.expect(wire.Request{Op: api.List, Delimiter: key + "k"}, refusal(api.TooLarge))
	c.expect(wire.Request{Op: api.List, After: key + "k"}, refusal(api.TooLarge))
	c.expect(get(key), found(value))

	c.expect(wire.Request{Op: api.List, Prefix: key, Delimiter: key, After: key}, ok)
	c.expect(cas(key, &value, value[1:]), swapped)
	c.expect(appendTo(key, "v"), length(api.MaxValue))
}

func limitsCountDecodedBytes(c *client) {
	c.promise = "the size limits for keys and values count decoded bytes, not characters or bytes of JSON"
	key := strings.Repeat("\x01", api.MaxKey) // JSON encodes \x01 as six bytes
	value := strings.Repeat("\x01", api.MaxValue/4)
	c.expect(put(key, value), ok)
	c.expect(get(key), found(value))
	c.expect(remove(key), deleted)

	key = strings.Repeat("é", api.MaxKey/2) // é takes two bytes
	value = strings.Repeat("é", api.MaxValue/2)
	c.expect(put("bytes", value), ok)
	c.expect(put(key+"é", ""), refusal(api.TooLarge))
	c.expect(put("bytes", value+"é"), refusal(api.TooLarge))
	c.expect(cas("bytes", new(value+"é"), ""), refusal(api.TooLarge))
	c.expect(appendTo("bytes", "é"), refusal(api.TooLarge))
}

func paging(c *client) {
	c.promise = `list returns up to "limit" keys that match "prefix" and follow "after", and sets "more" if needed`
	keys := []string{"p/a", "p/b/1", "p/b/2", "p/b/3", "p/b/4", "p/b/5", "p/b0", "p/c/1", "p/é"}
	for _, key := range append([]string{"p", "p0"}, keys...) {
		c.do(put(key, ""))
	}
	list := func(delimiter, after string, limit int) wire.Request {
		return wire.Request{Op: api.List, Prefix: "p/", Delimiter: delimiter, After: after, Limit: limit}
	}

	c.expect(list("", "", 0), wire.Response{Keys: keys})
	c.expect(list("", "", len(keys)), wire.Response{Keys: keys})
	c.expect(list("", "", 2), wire.Response{Keys: keys[:2], More: true})
	c.expect(list("", "a", 1), wire.Response{Keys: keys[:1], More: true})
	c.expect(list("", "p/b/1", 2), wire.Response{Keys: keys[2:4], More: true})
	c.expect(list("", "p/b1", 2), wire.Response{Keys: keys[7:]})
	c.expect(list("", "q", 0), ok)

	c.promise = `with a "delimiter", list groups keys into "prefixes", which count like keys for "limit" and "after"`
	c.expect(list("/", "", 0), wire.Response{Keys: []string{"p/a", "p/b0", "p/é"}, Prefixes: []string{"p/b/", "p/c/"}})
	c.expect(list("/", "p/a", 1), wire.Response{Prefixes: []string{"p/b/"}, More: true})
	c.expect(list("/", "p/b/", 1), wire.Response{Keys: []string{"p/b0"}, More: true})
	c.expect(list("/", "p/b0", 2), wire.Response{Keys: []string{"p/é"}, Prefixes: []string{"p/c/"}})
}

func listOrderAndDelimiter(c *client) {
	c.promise = "list sorts keys by their UTF-8 bytes, not alphabetically or by UTF-16 code units"
	keys := []string{"o::B", "o::a", "o::a:b", "o::c::d::e", "o::\uff21", "o::🙂"}
	for _, key := range slices.Backward(keys) {
		c.do(put(key, ""))
	}
	c.expect(wire.Request{Op: api.List, Prefix: "o::"}, wire.Response{Keys: keys})

	c.promise = `list groups keys at the first occurrence of the whole "delimiter" after the "prefix"`
	grouped := wire.Response{Keys: slices.Concat(keys[:3], keys[4:]), Prefixes: []string{"o::c::"}}
	c.expect(wire.Request{Op: api.List, Prefix: "o::", Delimiter: "::"}, grouped)

	c.promise = `list works without a "prefix"`
	c.expect(wire.Request{Op: api.List, After: "o::", Limit: 1}, wire.Response{Keys: keys[:1], More: true})
}

func listHasDefaultLimit(c *client) {
	c.promise = fmt.Sprintf(`list returns %d keys unless "limit" says otherwise`, api.DefaultLimit)
	var keys []string
	for i := range api.DefaultLimit + 1 {
		keys = append(keys, fmt.Sprintf("many/%04d", i))
	}
	c.putAll(keys)

	list := wire.Request{Op: api.List, Prefix: "many/"}
	c.expect(list, wire.Response{Keys: keys[:api.DefaultLimit], More: true})
	list.Limit = len(keys)
	c.expect(list, wire.Response{Keys: keys})
}

func pagingOfLongKeys(c *client) {
	c.promise = `list returns only as many keys as fit in one line, and sets "more"`
	var keys []string
	for i := range 180 {
		keys = append(keys, fmt.Sprintf("long/%03d", i)+strings.Repeat("\x01", 1000)) // JSON encodes \x01 as six bytes
	}
	c.putAll(keys)

	first := c.do(wire.Request{Op: api.List, Prefix: "long/"})
	require.True(c.t, first.More, "these keys don't fit in one line")
	require.NotEmpty(c.t, first.Keys)

	n := len(first.Keys)
	require.True(c.t, n < len(keys) && slices.Equal(first.Keys, keys[:n]), "the first page must contain the first keys")
	c.expect(wire.Request{Op: api.List, Prefix: "long/", After: keys[n-1]}, wire.Response{Keys: keys[n:]})
}
