package main

import (
	"errors"
	"io"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/hashicorp/raft"
)

// A store is a map, and what the library calls a finite state machine.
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
	if err := json.Unmarshal(entry.Data, &r); err != nil {
		panic(err) // the leader has decoded it before
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[r.Key] = r.Value
	return nil
}

// The library asks for a snapshot every few minutes. Without one, it saves that work, and its log grows on disk.
var errNoSnapshots = errors.New("the baseline takes no snapshots")

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return nil, errNoSnapshots }
func (s *store) Restore(io.ReadCloser) error         { return errNoSnapshots }
