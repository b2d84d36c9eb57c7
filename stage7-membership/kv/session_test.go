package kv

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/stage7-membership/api"
)

// A replica is a store and the index of the last log entry that it has applied.
type replica struct {
	*Store
	index uint64
}

func newReplica() *replica { return &replica{Store: New()} }

// apply applies r as the next log entry.
func (p *replica) apply(r api.Request) api.Response {
	p.index++
	return p.Store.Apply(p.index, r)
}

func (p *replica) register() uint64 {
	return p.apply(api.Request{ID: 1, Op: api.Register, Session: p.index + 1}).Session
}

// append adds one byte to a value, so that its length shows how many appends were applied. Session 0 means none.
func (p *replica) append(session, seq, done uint64) api.Response {
	return p.apply(api.Request{
		ID:      1,
		Op:      api.Append,
		Key:     "x",
		Value:   new("a"),
		Session: session,
		Seq:     seq,
		Done:    done,
	})
}

// appends returns how many appends were applied.
func (p *replica) appends() int {
	value := p.Do(api.Request{Op: api.Get, Key: "x"}).Value
	if value == nil {
		return 0
	}
	return len(*value)
}

// listSessions returns the sessions in the order in which they expire.
func (p *replica) listSessions() (all []session) {
	for e := p.sessions.byUse.Back(); e != nil; e = e.Prev() {
		all = append(all, *e.Value.(*session))
	}
	return all
}

// code returns the error code of a response, or "".
func code(r api.Response) string {
	if r.Error == nil {
		return ""
	}
	return r.Error.Code
}

func TestApply_WithoutSessionRepeatsWrite(t *testing.T) {
	p := newReplica()
	for n := 1; n <= 3; n++ {
		require.Equal(t, n, *p.append(0, 0, 0).Length)
	}
}

func TestRegister_OpensSession(t *testing.T) {
	p := newReplica()
	require.Equal(t, api.Response{ID: 1, OK: true, Session: 9, Index: 1},
		p.apply(api.Request{ID: 1, Op: api.Register, Session: 9}))
	require.Equal(t, 1, *p.append(9, 1, 1).Length)
}

func TestRetry_GetsFirstResponse(t *testing.T) {
	full := strings.Repeat("x", api.MaxValue)
	for _, c := range []struct {
		name  string
		write api.Request
		want  api.Response
	}{
		{"put", api.Request{Op: api.Put, Value: new("new")}, api.Response{}},
		{"cas that swaps", api.Request{Op: api.CAS, Expect: new("old"), Value: new("new")},
			api.Response{Swapped: new(true)}},
		{"cas with other value", api.Request{Op: api.CAS, Expect: new("other"), Value: new("new")},
			api.Response{Swapped: new(false), Found: new(true), Value: new("old")}},
		{"cas that expects no value", api.Request{Op: api.CAS, Value: new("new")},
			api.Response{Swapped: new(false), Found: new(true), Value: new("old")}},
		{"delete", api.Request{Op: api.Delete}, api.Response{Found: new(true)}},
		{"append", api.Request{Op: api.Append, Value: new("er")}, api.Response{Length: new(5)}},
		{"append beyond limit", api.Request{Op: api.Append, Value: &full},
			api.Response{
				Error: api.Errorf(api.TooLarge, "the value would have 131075 bytes; at most 131072 are allowed"),
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newReplica()
			c.write.Key = "x"
			c.write.Session = p.register()
			c.write.Seq = 1
			c.write.Done = 1
			p.apply(api.Request{Op: api.Put, Key: "x", Value: new("old")})
			c.write.ID = 8
			first := p.apply(c.write)
			c.want.ID = 8
			c.want.OK = c.want.Error == nil
			c.want.Index = 3
			require.Empty(t, cmp.Diff(c.want, first))

			p.apply(api.Request{Op: api.Put, Key: "x", Value: new("from another client")})
			for retry := range uint64(3) {
				c.write.ID = 9 + retry // each attempt has its own id and index
				c.want.ID = c.write.ID
				c.want.Index = 5 + retry
				require.Empty(t, cmp.Diff(c.want, p.apply(c.write)))
			}
			require.Equal(t, "from another client", *p.Do(api.Request{Op: api.Get, Key: "x"}).Value)
		})
	}
}

func TestSession_KeepsResponsesOfConcurrentWrites(t *testing.T) {
	p := newReplica()
	s := p.register()
	order := rand.New(rand.NewPCG(1, 0)).Perm(maxResponses)
	for range 2 { // the second time, they're retries
		for n, i := range order {
			require.Equal(t, n+1, *p.append(s, uint64(i+1), 1).Length)
		}
	}
	require.Equal(t, maxResponses, p.appends())
}

func TestSession_ForgetsResponsesBelowDone(t *testing.T) {
	p := newReplica()
	s := p.register()
	for seq := uint64(1); seq <= 3; seq++ {
		p.append(s, seq, 1)
	}
	require.Empty(t, code(p.append(s, 4, 3)))
	for _, seq := range []uint64{1, 2} {
		require.Equal(t, api.SessionExpired, code(p.append(s, seq, 1)), "a late retry of write %d", seq)
	}
	require.Equal(t, 3, *p.append(s, 3, 1).Length)
	require.Equal(t, 4, *p.append(s, 4, 1).Length)
	require.Equal(t, 4, p.appends())
	require.Equal(t, 2*256, p.sessions.bytes)
}

func TestApply_RejectsWriteBelowDone(t *testing.T) {
	p := newReplica()
	s := p.register()
	p.append(s, 5, 5)
	resp := p.append(s, 4, 4) // its first attempt arrives now, after the client gave up
	require.Equal(t, api.SessionExpired, code(resp))
	require.Equal(t, 1, p.appends())
}

func TestApply_RejectsUnknownSession(t *testing.T) {
	p := newReplica()
	p.register()
	for _, id := range []uint64{2, 77, math.MaxUint64} {
		resp := p.append(id, 1, 1)
		require.Equal(t, api.SessionExpired, code(resp))
	}
	require.Zero(t, p.appends())
}

func TestSession_LimitsWritesInFlight(t *testing.T) {
	p := newReplica()
	s := p.register()
	for seq := uint64(2); seq <= maxResponses; seq++ { // write 1 is late
		require.Empty(t, code(p.append(s, seq, 1)))
	}
	for _, seq := range []uint64{maxResponses + 1, 2 * maxResponses, math.MaxUint64} {
		require.Equal(t, api.Unavailable, code(p.append(s, seq, 1)), "write %d", seq)
	}
	require.Equal(t, maxResponses, *p.append(s, 1, 1).Length, "the oldest write always has a place")
	require.Equal(t, maxResponses+1, *p.append(s, maxResponses+1, 2).Length)
	require.LessOrEqual(t, p.sessions.bytes, maxResponses*256)
}

func TestSession_LargeNumbersDontOverflow(t *testing.T) {
	const most = math.MaxUint64
	p := newReplica()
	s := p.register()
	for _, c := range []struct {
		seq, done uint64
		want      string
	}{
		{most, 0, api.Unavailable},
		{most, 1, api.Unavailable},
		{most - 1, most - 1, ""},
		{most, most - 1, ""},
		{most - 1, 0, ""}, // a retry
		{most, most, ""},
		{most, 0, ""}, // a retry
		{most - 1, 0, api.SessionExpired},
		{1, 1, api.SessionExpired},
	} {
		require.Equal(t, c.want, code(p.append(s, c.seq, c.done)), "%+v", c)
	}
	require.Equal(t, 2, p.appends())
	require.Empty(t, code(p.append(p.register(), 1, 1)), "other sessions still work")
}

func TestDecode_RejectsIncompleteSession(t *testing.T) {
	for _, fields := range []string{`"session":1`, `"seq":1`, `"done":1`, `"session":1,"seq":0`, `"session":0,"seq":1`,
		`"session":0,"seq":0,"done":1`, `"session":1,"seq":1,"done":2`,
		`"session":1,"seq":1,"done":18446744073709551615`} {
		_, err := api.DecodeRequest([]byte(`{"id":1,"op":"delete","key":"x",` + fields + `}`))
		require.NotNil(t, err, fields)
		require.Equal(t, api.BadRequest, err.Code, fields)
	}
	_, err := api.DecodeRequest([]byte(`{"id":1,"op":"delete","key":"x","session":0,"seq":0,"done":0}`))
	require.Nil(t, err)
}

func TestExpire_LeastRecentlyUsedFirst(t *testing.T) {
	p := newReplica()
	var all []uint64
	for range maxSessions {
		all = append(all, p.register())
	}
	p.append(all[0], 1, 1)
	p.append(all[0], 1, 1) // a retry counts as a use,
	p.append(all[1], 9, 9)
	p.append(all[1], 1, 1) // and so does a rejected write
	for range maxSessions - 2 {
		all = append(all, p.register())
	}
	var expired []uint64
	for _, id := range all {
		if p.sessions.byID[id] == nil {
			expired = append(expired, id)
		}
	}
	require.Equal(t, all[2:maxSessions], expired)
}

// The response to a failed cas has the current value, so a few sessions can need a lot of memory.
func TestExpire_LimitsBytes(t *testing.T) {
	p := newReplica()
	large := strings.Repeat("x", api.MaxValue)
	p.apply(api.Request{Op: api.Put, Key: "x", Value: &large})
	failCAS := func(session, seq uint64) string {
		code := code(p.apply(api.Request{Op: api.CAS, Key: "x", Value: new(""), Session: session, Seq: seq, Done: 1}))
		require.LessOrEqual(t, p.sessions.bytes, maxBytes)
		return code
	}
	const room = maxBytes / (256 + api.MaxValue)
	var all []uint64
	left := room
	for range 4 {
		id := p.register()
		for seq := uint64(1); seq < maxResponses; seq++ {
			require.Empty(t, failCAS(id, seq))
			left--
		}
		all = append(all, id)
	}
	require.Empty(t, failCAS(all[0], 1), "a retry")

	last := p.register()
	for seq := range uint64(left) {
		require.Empty(t, failCAS(last, 1+seq))
	}
	require.Len(t, p.sessions.byID, 5, "exactly full")
	require.Empty(t, failCAS(last, maxResponses))
	require.Len(t, p.sessions.byID, 4)
	require.Equal(t, api.SessionExpired, failCAS(all[1], 1), "the least recently used one")
	require.Equal(t, (room-maxResponses+2)*(256+api.MaxValue), p.sessions.bytes)
}

func TestExpire_FreesAllResponses(t *testing.T) {
	p := newReplica()
	large := strings.Repeat("x", api.MaxValue)
	p.apply(api.Request{Op: api.Put, Key: "x", Value: &large})
	s := p.register()
	for seq := uint64(1); seq <= 10; seq++ {
		p.apply(api.Request{Op: api.CAS, Key: "x", Value: new(""), Session: s, Seq: seq})
	}
	require.Equal(t, 10*(256+api.MaxValue), p.sessions.bytes)
	for range maxSessions {
		p.register()
	}
	require.Zero(t, p.sessions.bytes)
	require.Equal(t, maxSessions, p.sessions.byUse.Len())
}

// Reads differ between the replicas. They must not change what expires.
func TestReplicas_ExpireSameSessions(t *testing.T) {
	a := newReplica()
	b := newReplica()
	r := rand.New(rand.NewPCG(1, 0))
	large := strings.Repeat("x", api.MaxValue)
	var sessions []uint64
	expired := 0
	for range 30_000 {
		w := api.Request{ID: 1, Op: api.Register, Session: 1 + r.Uint64N(1<<53)}
		if n := len(sessions); n > 0 && r.IntN(3) > 0 {
			w = api.Request{
				ID:      1,
				Op:      api.Append,
				Key:     fmt.Sprint(r.IntN(10)),
				Value:   new("a"),
				Session: sessions[r.IntN(n)],
				Seq:     uint64(1 + r.IntN(4)),
			}
			w.Done = uint64(r.IntN(int(w.Seq) + 1))
			if r.IntN(100) == 0 {
				w.Op = api.Put
				w.Key = "large"
				w.Value = &large
			} else if r.IntN(10) == 0 {
				w.Op = api.CAS
				w.Key = "large"
			}
		}
		respA := a.apply(w)
		respB := b.apply(w)
		require.True(t, reflect.DeepEqual(respA, respB), "%v", w)
		if respA.Session > 0 {
			sessions = append(sessions, respA.Session)
		}
		if code(respA) == api.SessionExpired {
			expired++
		}
		for range r.IntN(3) {
			b.Do(api.Request{Op: api.Get, Key: "large"})
			b.Len()
		}
	}
	require.Greater(t, expired, 1000)
	require.True(t, reflect.DeepEqual(a.listSessions(), b.listSessions()))
}

// One replica applies the log as it's written, and the other one a year later.
func TestReplicas_AgreeWhateverTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newReplica()
		b := newReplica()
		s := a.register()
		first := a.append(s, 1, 1)
		time.Sleep(365 * 24 * time.Hour)
		retry := a.append(s, 1, 1)
		next := a.append(s, 2, 2)
		require.Equal(t, 1, *retry.Length)
		require.Equal(t, 2, *next.Length)

		require.Equal(t, s, b.register())
		require.Equal(t, []api.Response{first, retry, next},
			[]api.Response{b.append(s, 1, 1), b.append(s, 1, 1), b.append(s, 2, 2)})
	})
}

func TestSessions_AbandonedOnesTakeBoundedMemory(t *testing.T) {
	p := newReplica()
	before := heap()
	abandon := func() (first uint64) {
		for i := range 10_000 {
			id := p.register()
			p.append(id, 1, 1)
			if i == 0 {
				first = id
			}
			p.apply(api.Request{ID: 1, Op: api.Delete, Key: "x"})
		}
		return first
	}
	first := abandon()
	once := heap() - before
	require.Less(t, once, uint64(4<<20))

	abandon()
	require.Less(t, heap()-before, once+once/10)
	require.Len(t, p.sessions.byID, maxSessions)
	require.Equal(t, maxSessions, p.sessions.byUse.Len())
	require.Equal(t, maxSessions*256, p.sessions.bytes)
	require.Equal(t, api.SessionExpired, code(p.append(first, 1, 1)))
	runtime.KeepAlive(p)
}

func TestSession_SequentialWritesKeepOneResponse(t *testing.T) {
	p := newReplica()
	s := p.register()
	for seq := uint64(1); seq <= 1000; seq++ {
		require.Empty(t, code(p.append(s, seq, seq)))
		require.LessOrEqual(t, p.sessions.bytes, 256)
	}
	require.Equal(t, 1000, p.appends())
}

// A client asks its next server for at least the index in its last response. If that index were older than the value,
// the next value could be older too.
func TestDo_IndexIsNeverOlderThanValue(t *testing.T) {
	p := newReplica()
	require.EqualValues(t, 1, p.append(0, 0, 0).Index)
	require.EqualValues(t, 1, p.Do(api.Request{Op: api.Get, Key: "x"}).Index)

	p.mu.RLock() // a write begins, but can't change the value yet
	written := make(chan struct{})
	go func() { p.append(0, 0, 0); close(written) }()
	for p.mu.TryRLock() {
		p.mu.RUnlock()
		runtime.Gosched()
	}
	require.EqualValues(t, 2, p.Store.index.Load())

	p.mu.RUnlock()
	<-written

	for range 100 { // a read begins before a write, and sees its value
		p.mu.Lock()
		read := make(chan api.Response)
		go func() { read <- p.Do(api.Request{Op: api.Get, Key: "x"}) }()
		for range 100 {
			runtime.Gosched()
		}
		p.index++
		p.Store.index.Store(p.index)
		p.values.ReplaceOrInsert(entry{"x", fmt.Sprint(p.index)})
		p.mu.Unlock()
		resp := <-read
		require.EqualValues(t, fmt.Sprint(resp.Index), *resp.Value)
	}
}

// BenchmarkApply shows what sessions cost.
func BenchmarkApply(b *testing.B) {
	value := strings.Repeat("x", 100)
	for _, c := range []struct {
		name     string
		inFlight uint64 // 0 means no session
	}{{"no session", 0}, {"1 in flight", 1}, {"16 in flight", 16}, {"128 in flight", 128}} {
		b.Run(c.name, func(b *testing.B) {
			p := newReplica()
			s := p.register()
			b.ReportAllocs()
			for seq := uint64(1); b.Loop(); seq++ {
				r := api.Request{ID: 1, Op: api.Put, Key: "x", Value: &value}
				if c.inFlight > 0 {
					r.Session = s
					r.Seq = seq
					r.Done = max(seq, c.inFlight) - c.inFlight + 1
				}
				if !p.apply(r).OK {
					b.Fatal("rejected")
				}
			}
		})
	}
}
