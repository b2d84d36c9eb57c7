package main

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"raftworkbook/stage5-election/api"
)

// Sessions work as in stage 5's kv/session.go. Each is stored in etcd as a set of keys that share a lease:
//
//	session/ID      the "done" value: the client is no longer waiting for writes below this sequence number
//	session/ID/SEQ  the saved response to a write; see savedResponse
const (
	// sessionTime is the lifetime of a session, in seconds. Once it expires, the client opens a new one.
	sessionTime = 3600
	// maxResponses limits the number of writes in flight per session.
	maxResponses = 128
)

func sessionKey(session uint64) string       { return sessionPrefix + digits(session) }
func responseKey(session, seq uint64) string { return sessionKey(session) + "/" + digits(seq) }

// digits zero-pads n, so that etcd's bytewise ordering matches numeric order.
func digits(n uint64) string { return fmt.Sprintf("%020d", n) }

// register opens a session. The lease ID can't serve as the session ID, because it is too large for JavaScript to
// represent exactly.
func (e *etcdCluster) register(ctx context.Context) (api.Response, error) {
	lease, err := e.client.Grant(ctx, sessionTime)
	if err != nil {
		return api.Response{}, err
	}

	session := 1 + rand.Uint64N(1<<53)
	written, err := e.client.Put(ctx, sessionKey(session), digits(0), clientv3.WithLease(lease.ID))
	if err != nil {
		return api.Response{}, err // safe to retry: even if the session exists, no client knows its ID
	}
	return api.Response{Session: session, Index: uint64(written.Header.Revision)}, nil
}

// write executes a write with optimistic concurrency control. It reads the state that the write depends on, computes
// the result, and commits it in a transaction that succeeds only if that state is unchanged. On a conflict, it starts
// over.
func (e *etcdCluster) write(ctx context.Context, r api.Request) (api.Response, error) {
	if r.Op != api.Put { // a put doesn't depend on the key's current value
		endTurn, err := e.takeTurn(ctx, r.Key)
		if err != nil {
			return api.Response{}, err
		}
		defer endTurn()
	}

	for {
		t, err := e.prepare(ctx, r)
		if err != nil || len(t.writes) == 0 {
			return t.response, err
		}

		result, err := e.client.Txn(ctx).If(t.conditions...).Then(t.writes...).Commit()
		if err != nil {
			return api.Response{}, e.outcome(ctx, t, err)
		}
		if result.Succeeded {
			t.response.Index = uint64(result.Header.Revision)
			return t.response, nil
		}
	}
}

// takeTurn serializes this node's writes to a key, and returns a function that releases the lock. If several writes
// read the key concurrently, all but one would have to start over.
func (e *etcdCluster) takeTurn(ctx context.Context, key string) (end func(), err error) {
	turn := e.turns[maphash.String(e.seed, key)%uint64(len(e.turns))]
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for other writes: %w", ctx.Err())
	}
}

// outcome marks a transaction's error with errUnknown, unless the transaction definitely had no effect. Even ErrNoSpace
// isn't proof by itself, because etcd can apply the transaction that exceeds its quota and still return that error.
func (e *etcdCluster) outcome(ctx context.Context, t transaction, err error) error {
	if errors.Is(err, rpctypes.ErrNoSpace) {
		now, readErr := e.client.Get(ctx, keyPrefix)
		if readErr == nil && uint64(now.Header.Revision) == t.response.Index {
			return err // nothing at all has been written since prepare
		}
	}
	return fmt.Errorf("%w; %w", err, errUnknown)
}

// A transaction holds the etcd conditions and operations that implement a write, and the response to send if they
// succeed.
type transaction struct {
	conditions []clientv3.Cmp
	writes     []clientv3.Op
	response   api.Response

	valueRevision int64 // if not 0, response is a saved one that still lacks its value; see savedResponse
}

// prepare reads the current state and builds the transaction for a write. The response's Index is set to the revision
// that was read.
func (e *etcdCluster) prepare(ctx context.Context, r api.Request) (t transaction, err error) {
	found, err := e.client.Txn(ctx).Then(
		clientv3.OpGet(keyPrefix+r.Key),
		clientv3.OpGet(sessionKey(r.Session)),
		clientv3.OpGet(responseKey(r.Session, r.Seq)),
	).Commit()
	if err != nil {
		return t, err
	}
	current := found.Responses[0].GetResponseRange().Kvs
	session := found.Responses[1].GetResponseRange().Kvs
	earlier := found.Responses[2].GetResponseRange().Kvs

	switch {
	case r.Session == 0:
		t.execute(r, current)
	case len(session) == 0:
		t.response.Error = api.Errorf(api.SessionExpired,
			"session %d has expired; this attempt wasn't applied, but an earlier one may have been", r.Session)
	default:
		err = t.executeOnce(r, current, session[0], earlier)
	}
	if t.valueRevision != 0 {
		t.response, err = e.restoreValue(ctx, r, t, current, earlier[0].ModRevision)
	}

	t.response.Index = uint64(found.Header.Revision)
	return t, err
}

// execute runs a write on a temporary store containing only its key, and adds the resulting change to the transaction.
// current is empty if the key doesn't exist.
func (t *transaction) execute(r api.Request, current []*mvccpb.KeyValue) {
	key := keyPrefix + r.Key
	if r.Op != api.Put {
		var revision int64 // 0 if there's no such key
		if len(current) > 0 {
			revision = current[0].ModRevision
		}
		t.require(clientv3.ModRevision(key), "=", revision)
	}

	usesValue := r.Op == api.CAS || r.Op == api.Append
	if refusal := checkStoredValue(current); usesValue && refusal != nil {
		t.response = api.Response{Error: refusal}
		return
	}

	store := storeOf(current)
	t.response = store.Do(r)
	notSwapped := r.Op == api.CAS && !*t.response.Swapped
	if notSwapped || t.response.Error != nil {
		return
	}

	if value := store.Do(api.Request{Op: api.Get, Key: r.Key}).Value; value != nil {
		t.writes = append(t.writes, clientv3.OpPut(key, *value))
	} else {
		t.writes = append(t.writes, clientv3.OpDelete(key))
	}
}

// executeOnce executes a write within a session and saves the response, even if it is an error. On a retry, earlier
// holds the saved response, which is used instead.
func (t *transaction) executeOnce(
	r api.Request, current []*mvccpb.KeyValue, session *mvccpb.KeyValue, earlier []*mvccpb.KeyValue,
) error {
	done, err := strconv.ParseUint(string(session.Value), 10, 64)
	if err != nil { // its message would quote the value
		return fmt.Errorf("another program has overwritten %s; %w", session.Key, errUnknown)
	}
	lease := clientv3.WithLease(clientv3.LeaseID(session.Lease))
	if r.Done > done {
		done = r.Done
		t.forget(r.Session, done, lease)
	}

	switch {
	case len(earlier) > 0:
		saved, err := decodeSavedResponse(earlier[0].Value)
		t.response = saved.Response
		t.valueRevision = saved.ValueRevision
		return err
	case r.Seq < done:
		t.response.Error = api.Errorf(api.SessionExpired,
			"the client is no longer waiting for write %d of session %d; this attempt wasn't applied", r.Seq, r.Session)
		return nil
	case r.Seq-done >= maxResponses:
		t.response.Error = api.Errorf(api.Unavailable,
			`session %d has no room for write %d, which is at least %d above the session's "done" of %d; wait for `+
				`any earlier writes, then retry with "done" set to the lowest "seq" that still needs a response`,
			r.Session, r.Seq, maxResponses, done)
		return nil
	}

	// Other writes in the session may advance done concurrently, as long as it doesn't exceed this write's sequence
	// number.
	t.require(clientv3.Value(sessionKey(r.Session)), "<", digits(r.Seq)+"\x00") // etcd has no <=
	t.require(clientv3.CreateRevision(responseKey(r.Session, r.Seq)), "=", 0)
	t.execute(r, current)

	kept, err := encodeSavedResponse(t.response, current)
	t.writes = append(t.writes, clientv3.OpPut(responseKey(r.Session, r.Seq), string(kept), lease))
	return err
}

// forget adds operations that advance the session's done value and delete the responses below it. They have no effect
// if done has already advanced that far.
func (t *transaction) forget(session, done uint64, lease clientv3.OpOption) {
	isLower := clientv3.Compare(clientv3.Value(sessionKey(session)), "<", digits(done))
	raise := clientv3.OpPut(sessionKey(session), digits(done), lease)
	drop := clientv3.OpDelete(responseKey(session, 0), clientv3.WithRange(responseKey(session, done)))
	t.writes = append(t.writes, clientv3.OpTxn([]clientv3.Cmp{isLower}, []clientv3.Op{raise, drop}, nil))
}

func (t *transaction) require(what clientv3.Cmp, relation string, value any) {
	t.conditions = append(t.conditions, clientv3.Compare(what, relation, value))
}
