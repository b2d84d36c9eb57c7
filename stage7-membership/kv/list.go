package kv

import (
	"encoding/json"
	"strings"

	"raftworkbook/stage7-membership/api"
)

// maxNames limits the total JSON size of the keys and prefixes in one response, in bytes. It leaves room in the line
// for the response's other fields, including the longest possible member list.
const maxNames = api.MaxLine - 64<<10

// list returns the matching keys in byte order, stopping at the request's limit or when the response line is full. Keys
// that contain the delimiter after the prefix are grouped: their common part, up to and including the delimiter, is
// returned once.
func (s *Store) list(r api.Request) api.Response {
	s.mu.Lock()
	values := s.values.Clone() // copy-on-write, so a long list doesn't delay writes
	s.mu.Unlock()

	limit := r.Limit // number of names that may still be added
	if limit == 0 {
		limit = api.DefaultLimit
	}
	size := 0       // encoded size of the names so far
	last := r.After // the last name returned

	start := max(r.Prefix, r.After)
	jump := true // whether to jump to start and visit the keys from there

	resp := api.Response{Keys: []string{}}
	visit := func(e entry) bool { // returns true to continue with the next key
		if !strings.HasPrefix(e.key, r.Prefix) {
			return false
		}
		name, grouped := group(e.key, len(r.Prefix), r.Delimiter)
		if grouped && name <= last { // this group has been returned already, so jump over the rest of it
			start = endOfGroup(name)
			jump = true
			return false
		}
		if name == last { // this key has been returned already
			return true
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
	}

	for jump {
		jump = false
		values.AscendGreaterOrEqual(entry{key: start}, visit)
	}
	return resp
}

// group truncates key after the first delimiter that follows its first n bytes, and reports whether it found such a
// delimiter.
func group(key string, n int, delimiter string) (string, bool) {
	i := strings.Index(key[n:], delimiter)
	if delimiter == "" || i < 0 {
		return key, false
	}
	return key[:n+i+len(delimiter)], true
}

// endOfGroup returns the first string that sorts after every key in the named group. For "a/" that's "a0", because "0"
// is the byte after "/". The last byte can't overflow, since UTF-8 never uses the byte 0xFF.
func endOfGroup(name string) string {
	end := []byte(name)
	end[len(end)-1]++
	return string(end)
}
