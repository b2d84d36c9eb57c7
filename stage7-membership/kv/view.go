package kv

import (
	"encoding/json"
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"

	"raftworkbook/stage7-membership/api"
)

// maxPage limits the total JSON size of the keys and values in one page, in bytes. A single key and its value may
// exceed it, but still fit in a line.
const maxPage = 256 << 10

// A View holds a store's keys and values at one moment. It's safe for concurrent use.
type View struct {
	Index  uint64 // the view reflects no entry after this index
	values *btree.BTree[entry]
}

// View is like Freeze, but leaves out the sessions, so any goroutine may call it.
func (s *Store) View() View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return View{Index: s.index.Load(), values: s.values.Clone()}
}

// Page returns the next keys that start with prefix and come after the given key, along with their values.
func (v View) Page(prefix, after string) api.Response {
	resp := api.Response{Pairs: []api.Pair{}, Index: v.Index}
	size := 0

	v.values.AscendGreaterOrEqual(entry{key: max(prefix, after)}, func(e entry) bool {
		if !strings.HasPrefix(e.key, prefix) {
			return false
		}
		if e.key == after {
			return true
		}

		pair := api.Pair{Key: e.key, Value: e.value}
		encoded, _ := json.Marshal(pair) // an upper bound, because the response doesn't escape < > &
		size += len(encoded) + len(",")
		if size > maxPage && len(resp.Pairs) > 0 {
			resp.More = true
			return false
		}

		resp.Pairs = append(resp.Pairs, pair)
		return true
	})
	return resp
}
