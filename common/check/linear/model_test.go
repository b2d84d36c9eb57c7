package linear

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

func TestModel_AppliesEachOperation(t *testing.T) {
	absent := register{}
	one := register{true, "1"}
	empty := register{true, ""}
	for _, c := range []struct {
		before   register
		op       Op
		response Response
		after    register
	}{
		{absent, Op{Kind: Get}, Response{}, absent},
		{one, Op{Kind: Get}, value("1"), one},
		{empty, Op{Kind: Get}, value(""), empty},
		{absent, Op{Kind: Put, Value: "1"}, Response{}, one},
		{absent, Op{Kind: CAS, Value: "1"}, swapped, one},
		{empty, Op{Kind: CAS, Value: "2"}, value(""), empty},
		{one, Op{Kind: CAS, Expect: new("1"), Value: "2"}, swapped, register{true, "2"}},
		{one, Op{Kind: CAS, Expect: new("0"), Value: "2"}, value("1"), one},
		{absent, Op{Kind: CAS, Expect: new(""), Value: "2"}, Response{}, absent},
		{absent, Op{Kind: Append, Value: "1"}, Response{Length: 1}, one},
		{one, Op{Kind: Append, Value: "ü"}, Response{Length: 3}, register{true, "1ü"}}, // bytes, not characters
		{absent, Op{Kind: Delete}, Response{}, absent},
		{one, Op{Kind: Delete}, Response{Found: true}, absent},
	} {
		require.True(t, c.before.allows(c.op, c.response), "%v %+v", c.before, c.op)
		require.Equal(t, c.after, c.before.apply(c.op), "%v %+v", c.before, c.op)
	}
}

// response returns the correct response to op from a store that holds r.
func (r register) response(op Op) Response {
	switch {
	case op.Kind == CAS && r == op.expected():
		return swapped
	case op.Kind == Append:
		return Response{Length: len(r.value) + len(op.Value)}
	case op.Kind == Put:
		return Response{}
	}
	return Response{Found: r.found, Value: r.value}
}

// A generator makes random histories of key x.
type generator struct {
	random    *rand.Rand
	kinds     []Kind
	values    int // the number of distinct values to write; 0 makes every value unique
	staleness int // the maximum staleness of a get, in milliseconds; 0 disables stale reads
	written   int
}

// history returns a short random history. If wrong is true, the store makes one mistake, which may make the history
// non-linearizable.
func (g *generator) history(wrong bool) []testOp {
	const length = 9
	mistakeAt := g.random.IntN(length)
	spread := []int{10, 40}[g.random.IntN(2)] // in milliseconds; with more of it, more operations overlap

	var ops []testOp
	var store register
	past := []register{store}
	for i := range length {
		op := Op{Client: g.random.IntN(5), Key: "x", Kind: g.kinds[g.random.IntN(len(g.kinds))], Value: g.value()}
		expected := store
		if g.random.IntN(3) == 0 {
			expected = past[g.random.IntN(len(past))] // so that some cas operations are rightly refused
		}
		if op.Kind == CAS && expected.found {
			op.Expect = new(expected.value)
		}

		response, applied := store.response(op), true
		isMistake := wrong && i == mistakeAt
		if isMistake {
			response, applied = g.mistake(op, past)
		}

		at := 1000 + 10*i
		o := testOp{op, at - g.random.IntN(spread), at + g.random.IntN(spread), returns(response)}
		if g.staleness > 0 && op.Kind == Get {
			o = staleGet(g.random.IntN(g.staleness), op.Client, o.begin, o.end, response)
		}
		switch chance := g.random.IntN(10); {
		case isMistake: // the client must receive the response
		case chance < 3:
			o = unknown(o)
			applied = g.random.IntN(2) == 0
		case chance == 3:
			o = failed(o)
			applied = false
		}
		if applied {
			store = store.apply(op)
		}
		ops = append(ops, o)
		past = append(past, store)
	}
	return ops
}

// mistake returns a faulty store's response to op, and whether that store applies op. The last element of past is the
// current value. Most mistakes use values that the key really had, because those are the ones that a shortcut can miss.
func (g *generator) mistake(op Op, past []register) (response Response, applied bool) {
	switch g.random.IntN(3) {
	case 0: // it treats the operation as a get
		return past[len(past)-1].response(Op{Kind: Get}), false
	case 1: // it responds from an earlier value
		return past[g.random.IntN(len(past))].response(op), true
	}
	return Response{Found: g.random.IntN(2) == 0, Value: g.value(), Swapped: g.random.IntN(2) == 0,
		Length: 1 + g.random.IntN(3)}, true
}

func (g *generator) value() string {
	if g.values > 0 {
		return fmt.Sprint(g.random.IntN(g.values))
	}
	g.written++
	return fmt.Sprintf("<%d>", g.written)
}

// simpleCheck checks events with the plain model, without any of the search optimizations.
func simpleCheck(events []event) bool {
	return porcupine.CheckOperations(plainModel, operations(events))
}

func TestSearch_AgreesWithPlainModel(t *testing.T) {
	mixes := [][]Kind{
		{Get, Get, Put, CAS, Append, Delete}, {Get, Append}, {Get, Put}, {Get, Put, CAS},
		{Get, Get, CAS}, {Get, Get, Get, Get, CAS}, // many reads of each value
	}
	count := map[Verdict]int{}
	for seed := range uint64(2000) {
		g := generator{random: rand.New(rand.NewPCG(seed, 1)), values: int(seed%2) * 3, staleness: int(seed%3) * 50}
		g.kinds = mixes[g.random.IntN(len(mixes))]
		events := record(g.history(seed%5 > 0)...).byKey()["x"]
		want := Violation
		if simpleCheck(events) {
			want = Linearizable
		}
		require.Equal(t, want, search(events, time.Minute), "seed %d: %v", seed, events)
		count[want]++
		if want == Violation {
			r := explain(events, func(part []event) Verdict { return search(part, time.Minute) })
			require.False(t, simpleCheck(r.events), "seed %d: %s", seed, r.Reason)
		}
	}
	require.Greater(t, count[Linearizable], 300)
	require.Greater(t, count[Violation], 300)
}

// A lockedStore is a correct store for concurrent clients.
type lockedStore struct {
	mu   sync.Mutex
	keys map[string]register
}

func (s *lockedStore) do(op Op) Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.keys[op.Key]
	s.keys[op.Key] = r.apply(op)
	return r.response(op)
}

func TestCheck_AcceptsManyConcurrentClients(t *testing.T) {
	const clients, each, keys = 64, 300, 8
	h := NewHistory()
	s := &lockedStore{keys: make(map[string]register)}
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			random := rand.New(rand.NewPCG(uint64(client), 3))
			for i := range each {
				op := Op{Client: client, Key: fmt.Sprint("k", random.IntN(keys)),
					Value: fmt.Sprintf("%d.%d,", client, i)}
				op.Kind = []Kind{Get, Put, CAS, Append, Delete}[random.IntN(5)]
				call := h.Begin(op)
				call.Return(s.do(op))
			}
		})
	}
	all.Wait()
	r := h.Check(requireTimeout)
	require.Equal(t, Linearizable, r.Verdict, r.Reason)
}
