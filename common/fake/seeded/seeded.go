// Package seeded derives many independent random number generators from one seed.
//
// If goroutines share a generator, the numbers that each of them gets depend on the order in which they happen to run,
// and the seed no longer describes the run. A separate generator for each purpose avoids that.
package seeded

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
)

// Generators holds the generators that belong to one seed. It's safe for concurrent use.
type Generators struct {
	seed uint64

	mu      sync.Mutex
	sources map[uint64]*rand.PCG // by the hash of their names
}

// New returns the generators for a seed.
func New(seed uint64) *Generators {
	return &Generators{seed: seed, sources: map[uint64]*rand.PCG{}}
}

// For returns a generator for the purpose with the given name, as in For("disk", "n1"). Another call with the same name
// continues the same sequence of numbers. Each goroutine should make its own call.
func (g *Generators) For(name ...any) *rand.Rand {
	hash := fnv.New64a()
	fmt.Fprintln(hash, name...)
	return rand.New(source{Generators: g, key: hash.Sum64()})
}

// IntNFor returns a replacement for [rand.IntN] in the named node or client. It uses a separate generator for each n,
// so a node's election timeouts don't depend on which other numbers its goroutines have drawn.
func (g *Generators) IntNFor(name string) func(n int) int {
	return func(n int) int { return g.For(name, n).IntN(n) }
}

// A source draws from one of the sequences.
type source struct {
	*Generators
	key uint64
}

func (s source) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.sources[s.key] == nil {
		s.sources[s.key] = rand.NewPCG(s.seed, s.key)
	}
	return s.sources[s.key].Uint64()
}
