package kv

import (
	"encoding/json"
	"strings"

	"raftworkbook/stage3-log-replication/api"
)

// maxNames is how many bytes the keys and prefixes in one response may take, as JSON. It leaves room in the line for
// the response's other fields.
const maxNames = api.MaxLine - 1<<10

// list returns keys in byte order, up to the limits of the request and of a line. Keys with a delimiter after the
// prefix are grouped: the part up to the delimiter is returned once.
func (s *Store) list(r api.Request) api.Response {
	s.mu.Lock()
	values := s.values.Clone() // copy-on-write, so a long list doesn't delay writes
	s.mu.Unlock()

	limit := r.Limit // how many more names may follow
	if limit == 0 {
		limit = api.DefaultLimit
	}
	size := 0       // how many bytes the names take so far
	last := r.After // the latest name

	resp := api.Response{Keys: []string{}}
	start := entry{key: max(r.Prefix, r.After)}
	values.AscendGreaterOrEqual(start, func(e entry) bool {
		if !strings.HasPrefix(e.key, r.Prefix) {
			return false
		}
		name, grouped := group(e.key, len(r.Prefix), r.Delimiter)
		if name <= last {
			return true // this key or its group has been returned already
		}

		quoted, _ := json.Marshal(name) // an upper bound, because the response doesn't escape < > &
		size += len(quoted) + len(",")
		if limit == 0 || size > maxNames {
			resp.More = true
			return false
		}

		limit--
		last = name
		if grouped {
			resp.Prefixes = append(resp.Prefixes, name)
		} else {
			resp.Keys = append(resp.Keys, name)
		}
		return true
	})
	return resp
}

// group cuts a key after the first delimiter beyond its first n bytes. It reports whether there's one.
func group(key string, n int, delimiter string) (string, bool) {
	i := strings.Index(key[n:], delimiter)
	if delimiter == "" || i < 0 {
		return key, false
	}
	return key[:n+i+len(delimiter)], true
}
