package kv

import (
	"encoding/json"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"k8s.io/utils/third_party/forked/golang/btree"

	"raftworkbook/common/check/contend"
	"raftworkbook/common/check/rule"
	"raftworkbook/stage0-kvserver/api"
)

// Reading and writing keys.

func TestGet_DistinguishesMissingFromEmpty(t *testing.T) {
	rule.Is(t, "a get distinguishes a missing key from an empty value")

	play(t, New(), `
		> {"id":1,"op":"get","key":"a"}
		{"id":1,"ok":true,"found":false}
		> {"id":2,"op":"put","key":"a","value":""}
		{"id":2,"ok":true}
		> {"id":3,"op":"get","key":"a"}
		{"id":3,"ok":true,"found":true,"value":""}`)
}

func TestPut_ReplacesValue(t *testing.T) {
	rule.Is(t, "a put replaces the key's previous value")

	play(t, New(), `
		> {"id":1,"op":"put","key":"a","value":"one"}
		> {"id":2,"op":"put","key":"a","value":"two"}
		{"id":2,"ok":true}
		> {"id":3,"op":"get","key":"a"}
		{"id":3,"ok":true,"found":true,"value":"two"}`)
}

func TestCAS_SwapsOnlyExpectedValue(t *testing.T) {
	story := rule.Tell(t, "a cas writes only if the key has the expected value; a missing key isn't an empty value")

	for _, c := range []struct {
		rule                  string
		before, expect, after *string
		response              string
	}{
		{"a cas writes if the key has the expected value", new("x"), new("x"), new("z"),
			`{"id":1,"ok":true,"swapped":true}`},
		{"a cas that finds a different value returns it and writes nothing", new("x"), new("y"), new("x"),
			`{"id":1,"ok":true,"found":true,"value":"x","swapped":false}`},
		{"a cas that expects a missing key creates it", nil, nil, new("z"),
			`{"id":1,"ok":true,"swapped":true}`},
		{"a cas that expects a missing key doesn't overwrite an existing one", new("x"), nil, new("x"),
			`{"id":1,"ok":true,"found":true,"value":"x","swapped":false}`},
		{"a cas that expects a missing key fails if the key holds an empty value", new(""), nil, new(""),
			`{"id":1,"ok":true,"found":true,"value":"","swapped":false}`},
		{"a cas that expects an empty value fails if the key is missing", nil, new(""), nil,
			`{"id":1,"ok":true,"found":false,"swapped":false}`},
	} {
		must := rule.New(story, c.rule).
			Given("key", "%s", quote(c.before)).
			Given("cas", `expects %s, writes "z"`, quote(c.expect))
		s := New()
		if c.before != nil {
			s.put("k", *c.before)
		}

		cas := api.Request{ID: 1, Op: api.CAS, Key: "k", Expect: c.expect, Value: new("z")}
		response, err := json.Marshal(s.Do(cas))
		require.NoError(t, err)
		require.True(must, string(response) == c.response,
			"the response is %s\nbut it must be  %s", response, c.response)
		unlocks := rule.New(must, "a function that locks the store's mutex unlocks it on every return path")
		require.True(unlocks, s.mu.TryLock(), "cas returned with mu locked; it must unlock it")

		after := quote(s.lookup("k").Value)
		require.True(must, after == quote(c.after), "the key is now %s; it must be %s", after, quote(c.after))
		rule.Say(must, "response\t%s, and the key is %s\n", response, after)
	}
}

func TestDelete_ReportsWhetherKeyExisted(t *testing.T) {
	rule.Is(t, "a delete removes the key and reports whether it existed")

	play(t, New(), `
		> {"id":1,"op":"delete","key":"a"}
		{"id":1,"ok":true,"found":false}
		> {"id":2,"op":"put","key":"a","value":"x"}
		> {"id":3,"op":"delete","key":"a"}
		{"id":3,"ok":true,"found":true}
		> {"id":4,"op":"get","key":"a"}
		{"id":4,"ok":true,"found":false}`)
}

func TestAppend_CreatesMissingKey(t *testing.T) {
	rule.Is(t, "an append creates a missing key and returns the value's new length in bytes")

	play(t, New(), `
		> {"id":1,"op":"append","key":"a","value":"x"}
		{"id":1,"ok":true,"length":1}
		> {"id":2,"op":"append","key":"a","value":"é"}
		{"id":2,"ok":true,"length":3}
		> {"id":3,"op":"append","key":"b","value":""}
		{"id":3,"ok":true,"length":0}
		> {"id":4,"op":"get","key":"a"}
		{"id":4,"ok":true,"found":true,"value":"xé"}
		> {"id":5,"op":"get","key":"b"}
		{"id":5,"ok":true,"found":true,"value":""}`)
}

func TestAppend_BeyondLimitChangesNothing(t *testing.T) {
	rule.Is(t, "an append that would make the value too large is rejected and changes nothing")

	s := New()
	full := strings.Repeat("x", api.MaxValue)
	s.Do(api.Request{Op: api.Put, Key: "a", Value: &full})

	rejected := s.Do(api.Request{Op: api.Append, Key: "a", Value: new("y")}).Error
	require.NotNil(t, rejected)
	require.Equal(t, api.TooLarge, rejected.Code)

	play(t, s, `
		> {"id":2,"op":"append","key":"a","value":""}
		{"id":2,"ok":true,"length":131072}`)
	require.Equal(t, full, *s.Do(api.Request{Op: api.Get, Key: "a"}).Value)
}

func TestKeys_CanHaveAnyCharacter(t *testing.T) {
	rule.Is(t, "a key can contain any character, even a newline or a zero byte")

	play(t, New(), `
		> {"id":1,"op":"put","key":"a\nb","value":"1"}
		> {"id":2,"op":"put","key":"a\u0000","value":"2"}
		> {"id":3,"op":"put","key":"ключ 🔑","value":"3"}
		> {"id":4,"op":"get","key":"a\nb"}
		{"id":4,"ok":true,"found":true,"value":"1"}
		> {"id":5,"op":"list"}
		{"id":5,"ok":true,"keys":["a\u0000","a\nb","ключ 🔑"]}`)
}

// Concurrent requests are atomic.

func TestCAS_ComparesAndSetsUnderOneLock(t *testing.T) {
	must := rule.New(t, "a cas that expects a missing key fails if the key is created while the cas waits for the "+
		"lock").
		Given("client A", "sends a cas that expects no key, while another request holds the read lock")

	s := New()
	response := make(chan api.Response, 1)
	s.mu.RLock() // lets others read, but not write
	go func() { response <- s.Do(api.Request{Op: api.CAS, Key: "k", Value: new("a")}) }()
	for s.mu.TryRLock() { // spin until the cas is waiting for the write lock
		s.mu.RUnlock()
		require.True(must, len(response) == 0, "cas finished without the write lock; it must wait for mu.Lock")
		runtime.Gosched()
	}

	must = must.Given("client B", "creates the key, just before A gets the write lock")
	s.values.ReplaceOrInsert(entry{key: "k", value: "b"})
	s.mu.RUnlock()
	resp := <-response
	require.False(must, *resp.Swapped, "cas overwrote B's value; it must compare while it holds the write lock")

	must = rule.New(must, "a cas that fails reports the value that it compared, not one that it read earlier")
	require.True(must, *resp.Found && cmp.Equal(resp.Value, new("b")),
		`cas reports that the key's value is %s; it must report B's value "b", so it must read and compare the value `+
			"while it holds the write lock", quote(resp.Value))
}

func TestCAS_KeepsLockUntilItHasWritten(t *testing.T) {
	must := rule.New(t, "a cas is atomic: no other request comes between its comparison and its write").
		Given("client A", "sends a cas that expects no key").
		Given("client B", "gets the lock as soon as A releases the write lock")

	s := New()
	s.mu.RLock()
	returned := contend.Start(func() { s.cas("k", nil, "a") })
	for len(returned) == 0 && s.mu.TryRLock() { // spin until A is waiting for the write lock, so B queues behind it
		s.mu.RUnlock()
	}

	var seen api.Response
	read := contend.Start(func() { seen = s.get("k") })
	s.mu.RUnlock()
	<-returned
	<-read

	require.True(must, *seen.Found, "B finds no key; cas must compare and write before it unlocks mu")
}

func TestCAS_UsesTreeOnlyUnderLock(t *testing.T) {
	rule.Is(t, "a cas reads the key only under the lock, so a cas that fails reports the value that it compared")

	for _, expect := range []string{"x", "y"} {
		must := rule.New(t, "a cas accesses the tree only while holding mu, even to build its response").
			Given("key", `"x"`).
			Given("cas", `expects %q, writes "z"`, expect)

		s := New()
		hadWriteLock := false
		s.values = btree.New(32, func(a, b entry) bool { // called on every search of the tree
			require.False(must, s.mu.TryLock(), "cas uses s.values without the lock; it must hold mu")
			if s.mu.TryRLock() {
				s.mu.RUnlock()
				require.False(must, hadWriteLock, "cas reads the key again after mu.Unlock; it must do that before")
			} else {
				hadWriteLock = true
			}
			return a.key < b.key
		})

		s.put("k", "x") // inserting into an empty tree doesn't compare any keys
		s.cas("k", &expect, "z")
	}
}

func TestStore_IsSafeForConcurrentUse(t *testing.T) {
	rule.Is(t, "no update is lost when many goroutines use cas and append concurrently")

	const goroutines, appends, increments = 16, 300, 40
	s := New()
	s.values = btree.New(32, func(a, b entry) bool {
		runtime.Gosched() // makes the requests overlap, even on one CPU
		return a.key < b.key
	})

	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for range appends {
				s.Do(api.Request{Op: api.Append, Key: "appends", Value: new("x")})
			}
			for range increments {
				for !increment(s, "counter") {
				}
			}

			s.Do(api.Request{Op: api.Put, Key: "other", Value: new("x")})
			s.Do(api.Request{Op: api.Delete, Key: "other"})
			s.Do(api.Request{Op: api.List, Prefix: "m"})
			s.Len()
		})
	}
	all.Wait()

	require.Equal(t, strconv.Itoa(goroutines*increments), *s.Do(api.Request{Op: api.Get, Key: "counter"}).Value)
	require.Equal(t, goroutines*appends, len(*s.Do(api.Request{Op: api.Get, Key: "appends"}).Value))
}

// The store's memory.

func TestStore_FreesOverwrittenValues(t *testing.T) {
	rule.Is(t, "a put doesn't keep the value that it overwrites, so the memory can be freed")

	const (
		keys  = 100
		slack = 1 << 20 // allowance in bytes for the keys and the runtime
	)
	s := New()
	before := heap()

	for i := range keys {
		large := strings.Repeat("x", api.MaxValue)
		s.Do(api.Request{Op: api.Put, Key: strconv.Itoa(i), Value: &large})
	}
	require.Greater(t, heap(), before+keys*api.MaxValue*9/10, "the test must be able to see the values")

	for i := range keys {
		s.Do(api.Request{Op: api.Put, Key: strconv.Itoa(i), Value: new("")})
	}
	require.Less(t, heap(), before+slack)
	runtime.KeepAlive(s)
}

func TestDo_CopiesValues(t *testing.T) {
	rule.Is(t, "a caller can't change a stored value through the request or the response")

	s := New()
	value := "a"
	s.Do(api.Request{Op: api.Put, Key: "k", Value: &value})

	value = "changed by the caller"
	resp := s.Do(api.Request{Op: api.Get, Key: "k"})
	require.Empty(t, cmp.Diff("a", *resp.Value))

	*resp.Value = "changed by the caller"
	require.Equal(t, "a", *s.Do(api.Request{Op: api.Get, Key: "k"}).Value)
}

func quote(value *string) string {
	if value == nil {
		return "absent"
	}
	return strconv.Quote(*value)
}

// increment adds one to a counter with cas. It returns false if the counter changed in between.
func increment(s *Store, key string) bool {
	old := s.Do(api.Request{Op: api.Get, Key: key}).Value
	n := 0
	if old != nil {
		n, _ = strconv.Atoi(*old)
	}
	return *s.Do(api.Request{Op: api.CAS, Key: key, Expect: old, Value: new(strconv.Itoa(n + 1))}).Swapped
}
