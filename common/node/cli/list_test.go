package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/assert"
)

// pagesOfTwo returns a server that lists at most two of its sorted names at a time. Those that end in "/" are prefixes.
func pagesOfTwo(names ...string) Send {
	return func(_ context.Context, _ []string, line []byte) ([]byte, error) {
		var r request
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, err
		}

		left := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name <= r.After })
		count := min(2, int(r.Limit), len(left))
		page := listing{ID: 1, OK: true, More: count < len(left), Index: uint64(len(left))}
		for _, name := range left[:count] {
			if strings.HasSuffix(name, "/") {
				page.Prefixes = append(page.Prefixes, name)
			} else {
				page.Keys = append(page.Keys, name)
			}
		}
		return json.Marshal(page)
	}
}

func TestList_FetchesEveryPage(t *testing.T) {
	server := pagesOfTwo("a", "b/", "c/", "d", "e")
	for line, want := range map[string]result{
		"list":          {stdout: "a\nd\ne\nb/\nc/\n"},
		"list -after a": {stdout: "d\ne\nb/\nc/\n"},
		"list -limit 5": {stdout: "a\nd\ne\nb/\nc/\n"},
		"list -limit 3": {stdout: "a\nb/\nc/\n", stderr: "there are more keys; continue with -after c/\n"},
		"list -json":    {stdout: `{"id":1,"ok":true,"keys":["a","d","e"],"prefixes":["b/","c/"],"index":5}` + "\n"},
	} {
		assert.Equal(t, want, runWith(server, words(line)...), line)
	}
}

func TestList_PrintsNothingUnlessComplete(t *testing.T) {
	failsLater := func(ctx context.Context, servers []string, line []byte) ([]byte, error) {
		if strings.Contains(string(line), "after") {
			return nil, errors.New("why")
		}
		return pagesOfTwo("a", "b", "c")(ctx, servers, line)
	}

	for want, server := range map[string]Send{
		"the list broke off after 2 keys, so none are printed: why":           failsLater,
		"the server says that there are more keys, but doesn't list them":     responds(`{"keys":["a"],"more":true}`),
		"a key contains a newline, so it would look like two keys; use -json": pagesOfTwo("a", "b", "c\nd"),
	} {
		assert.Equal(t, result{stderr: fmt.Sprintln(want), code: Failed}, runWith(server, "list"))
	}
}
