package lab

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

// largeStore is the number of keys from which reading a store takes too long to do after every command.
const largeStore = 100

// A store is what the lab has read from a node that writes no trace. Its keys and values are abridged as in a trace.
type store struct {
	node   string
	values map[string]string
	more   bool // whether the node has keys that the lab hasn't read
}

// readStore reads a node's keys and values, through a connection that bypasses all link faults. In the stage that
// replicates without a log, it reads them all, because nothing else reveals that the nodes have diverged. In the other
// stages, it reads the first few.
func (l *Lab) readStore(n *node) (*store, error) {
	ctx, cancel := context.WithTimeout(l.ctx, statusTimeout)
	defer cancel()
	conn, err := l.dial(ctx, n, nil)
	if err != nil {
		return nil, err
	}
	c := wire.New(conn)
	defer c.Close()

	ask := func(r wire.Request) (wire.Response, error) {
		if l.opt.Stage >= grammar.FirstSession {
			r.MaxStalenessMS = new(uint64(time.Hour.Milliseconds())) // allow stale reads, so that followers respond too
		}
		ctx, cancel := context.WithTimeout(l.ctx, statusTimeout)
		defer cancel()
		return c.Do(ctx, r)
	}

	s := &store{node: n.ID, values: map[string]string{}}
	for after := ""; ; {
		list, err := ask(wire.Request{Op: "list", After: after, Limit: trace.MaxKeys})
		if err != nil {
			return nil, err
		}
		for _, key := range list.Keys {
			resp, err := ask(wire.Request{Op: "get", Key: key})
			if err != nil {
				return nil, err
			}
			if resp.Value != nil {
				abridged := trace.NewStore(map[string]string{key: *resp.Value}, false).Pairs[0]
				s.values[abridged.Key] = abridged.Value
			}
		}

		s.more = list.More
		advances := len(list.Keys) > 0 && slices.Max(list.Keys) > after // a reader's own node may ignore "after"
		if !s.more || !advances || l.opt.Stage != grammar.FirstCluster {
			return s, nil
		}
		after = slices.Max(list.Keys)
	}
}

// recordStores records the same few keys of each store that the lab has read. That includes paused nodes, whose
// stores can't have changed since.
func (l *Lab) recordStores() {
	stores := l.stores()
	keys := chooseKeys(stores)
	for _, s := range stores {
		l.recorder.addNew("store "+s.node, time.Now(), recording.Event{Store: new(s.excerpt(keys))})
	}
}

func (l *Lab) stores() (stores []*store) {
	for _, n := range l.pick(func(n *node) bool { return n.state() != dead && !n.hasTrace.Load() }) {
		if s := n.store.Load(); s != nil {
			stores = append(stores, s)
		}
	}
	return stores
}

func (l *Lab) hasLargeStore() bool {
	return slices.ContainsFunc(l.stores(), func(s *store) bool { return len(s.values) >= largeStore })
}

// chooseKeys returns the sorted keys to record. Whenever two stores differ, it includes a key that shows it.
func chooseKeys(stores []*store) []string {
	union := map[string]string{}
	for _, s := range stores {
		maps.Copy(union, s.values)
	}
	all := slices.Sorted(maps.Keys(union))

	var chosen, differing []string
	for i, a := range stores {
		for _, b := range stores[:i] {
			differs := func(key string) bool { return a.differsFrom(b, key) }
			keys := filter(all, differs)
			if len(keys) > 0 && !slices.ContainsFunc(chosen, differs) {
				chosen = append(chosen, keys[0])
			}
			differing = append(differing, keys[:min(len(keys), trace.MaxKeys)]...)
		}
	}

	for _, key := range slices.Concat(differing, all) {
		if len(chosen) < trace.MaxKeys && !slices.Contains(chosen, key) {
			chosen = append(chosen, key)
		}
	}
	slices.Sort(chosen)
	return chosen
}

// lookUp returns a key's value, and whether the node has that key. If the lab hasn't read far enough to tell, known is
// false.
func (s *store) lookUp(key string) (value string, found, known bool) {
	value, found = s.values[key]
	return value, found, found || !s.more
}

func (s *store) differsFrom(other *store, key string) bool {
	a, foundA, knownA := s.lookUp(key)
	b, foundB, knownB := other.lookUp(key)
	return knownA && knownB && (foundA != foundB || a != b)
}

// excerpt returns what the store has under the given keys.
func (s *store) excerpt(keys []string) recording.Store {
	excerpt := recording.Store{Node: s.node, Store: trace.Store{Pairs: []trace.Pair{}}}
	var absent []string
	for _, key := range keys {
		if value, found, known := s.lookUp(key); found {
			excerpt.Pairs = append(excerpt.Pairs, trace.Pair{Key: key, Value: value})
		} else if known {
			absent = append(absent, key)
		}
	}

	if s.more || len(excerpt.Pairs) < len(s.values) {
		excerpt.More = true
		excerpt.Absent = absent
	}
	return excerpt
}
