package conformance

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

func operations(c *client) {
	c.expect(get("x"), absent)
	c.expect(put("x", ""), ok)
	c.expect(get("x"), found(""))
	c.expect(put("x", "\x00\n\"<é🙂"), ok)
	c.expect(get("x"), found("\x00\n\"<é🙂"))

	c.expect(remove("x"), deleted)
	c.expect(remove("x"), absent)
	c.expect(get("x"), absent)

	c.expect(cas("x", new(""), "a"), notSwapped(absent))
	c.expect(cas("x", nil, "a"), swapped)
	c.expect(cas("x", nil, "b"), notSwapped(found("a")))
	c.expect(cas("x", new("b"), "c"), notSwapped(found("a")))
	c.expect(cas("x", new("a"), "c"), swapped)
	c.expect(get("x"), found("c"))

	c.expect(appendTo("y", "a"), length(1))
	c.expect(appendTo("y", "é"), length(3))
	c.expect(get("y"), found("aé"))
}

func limits(c *client) {
	key := strings.Repeat("k", api.MaxKey)
	value := strings.Repeat("v", api.MaxValue)
	c.expect(put(key, value), ok)

	c.expect(put(key+"k", ""), refusal(api.TooLarge))
	c.expect(put(key, value+"v"), refusal(api.TooLarge))
	c.expect(cas(key, new(value+"v"), ""), refusal(api.TooLarge))
	c.expect(appendTo(key, "v"), refusal(api.TooLarge))
	c.expect(wire.Request{Op: api.List, Prefix: key + "k"}, refusal(api.TooLarge))
	c.expect(get(key), found(value))
}

func paging(c *client) {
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

	c.expect(list("/", "", 0), wire.Response{Keys: []string{"p/a", "p/b0", "p/é"}, Prefixes: []string{"p/b/", "p/c/"}})
	c.expect(list("/", "p/a", 1), wire.Response{Prefixes: []string{"p/b/"}, More: true})
	c.expect(list("/", "p/b/", 1), wire.Response{Keys: []string{"p/b0"}, More: true})
	c.expect(list("/", "p/b0", 2), wire.Response{Keys: []string{"p/é"}, Prefixes: []string{"p/c/"}})
}

// pagingOfLongKeys lists more than fits a line.
func pagingOfLongKeys(c *client) {
	var keys []string
	for i := range 180 {
		keys = append(keys, fmt.Sprintf("long/%03d", i)+strings.Repeat("\x01", 1000)) // six bytes each, as JSON
	}
	c.putAll(keys)

	first := c.do(wire.Request{Op: api.List, Prefix: "long/"})
	require.True(c.t, first.More, "these keys don't fit a line")
	require.NotEmpty(c.t, first.Keys)

	n := len(first.Keys)
	require.True(c.t, n < len(keys) && first.Keys[n-1] == keys[n-1], "the first page must have the first keys")
	c.expect(wire.Request{Op: api.List, Prefix: "long/", After: keys[n-1]}, wire.Response{Keys: keys[n:]})
}
