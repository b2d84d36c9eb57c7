package main

import (
	"errors"
	"io"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/hashicorp/raft"
)

// A store is a key-value map that implements raft.FSM.
type store struct {
	mu     sync.RWMutex
	values map[string]string
}

func (s *store) get(key string) (value string, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, found = s.values[key]
	return value, found
}

// Apply executes a put.
func (s *store) Apply(entry *raft.Log) any {
	var r request
	if err := json.Unmarshal(entry.Data, &r); err != nil || r.Op != "put" {
		panic("can't apply a committed entry, which a newer version may have written; upgrade this node")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[r.Key] = r.Value
	return nil
}

// errNoSnapshots declines the snapshots that the library requests every few minutes. The baseline avoids their cost,
// but its log is never compacted.
var errNoSnapshots = errors.New("the baseline doesn't support snapshots")

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return nil, errNoSnapshots }
func (s *store) Restore(io.ReadCloser) error         { return errNoSnapshots }
