package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/kv"
)

const (
	// Keys and sessions have prefixes of their own in etcd.
	keyPrefix     = "kv/"
	sessionPrefix = "session/"
	// sessionTime is how long etcd remembers the writes of a session, in seconds. A client then opens a new one.
	sessionTime = 3600
	// maxRequests is how many requests may wait for etcd.
	maxRequests = 1024
)

// An etcdCluster passes requests on to a cluster of etcd, which keeps the data. Any number of these nodes can run, and
// none of them has state.
type etcdCluster struct {
	client *clientv3.Client
	slots  chan struct{} // has an element for each request that waits
}

func startEtcd(c config) (engine, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(c.etcd, ","), DialTimeout: maxLimit})
	if err != nil {
		return nil, err
	}
	return &etcdCluster{client: client, slots: make(chan struct{}, maxRequests)}, nil
}

func (e *etcdCluster) close() { e.client.Close() }

func (e *etcdCluster) do(r api.Request, reply func(api.Response)) {
	select {
	case e.slots <- struct{}{}:
	default:
		reply(api.ErrorResponse(r.ID, errBusy))
		return
	}

	go func() {
		defer func() { <-e.slots }()
		ctx, cancel := context.WithDeadline(context.Background(), deadline(r))
		defer cancel()

		resp, err := e.execute(ctx, r)
		if err != nil {
			resp.Error = failure(r, err)
		}
		resp.ID = r.ID
		resp.OK = resp.Error == nil
		reply(resp)
	}()
}

// failure translates an error of etcd. Only a write can have an unknown outcome.
func failure(r api.Request, err error) *api.Error {
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		return api.Errorf(api.SessionExpired,
			"session %d has expired; this attempt wasn't applied, but an earlier one may have been", r.Session)
	case r.Kind() == api.Write:
		return api.Errorf(api.Timeout, "etcd: %v; the write may or may not be applied", err)
	}
	return api.Errorf(api.Unavailable, "etcd: %v; retry", err)
}

func (e *etcdCluster) execute(ctx context.Context, r api.Request) (api.Response, error) {
	switch {
	case r.Op == api.Status:
		return api.Response{Status: &api.NodeStatus{Node: "etcd", Role: "follower"}}, nil
	case r.Kind() == api.Local:
		return api.Response{Error: api.Errorf(api.UnknownOp, "%s isn't available with etcd", r.Op)}, nil
	case r.Op == api.Register: // a session is a lease: when it ends, etcd deletes what it remembers of the session
		lease, err := e.client.Grant(ctx, sessionTime)
		if err != nil {
			return api.Response{}, err
		}
		return api.Response{Session: uint64(lease.ID)}, nil
	case r.Op == api.List:
		return e.list(ctx, r)
	}
	return e.update(ctx, r)
}

// update runs a request on a store that has only its key, and then writes the key back, unless another client has
// changed it meanwhile. The response to a session's write is kept in the same transaction, so a retry gets it instead
// of writing again.
func (e *etcdCluster) update(ctx context.Context, r api.Request) (api.Response, error) {
	for {
		found, err := e.client.Txn(ctx).Then(clientv3.OpGet(keyPrefix+r.Key), clientv3.OpGet(responseKey(r))).Commit()
		if err != nil {
			return api.Response{}, err
		}
		current := found.Responses[0].GetResponseRange().Kvs
		earlier := found.Responses[1].GetResponseRange().Kvs

		if len(earlier) > 0 {
			var resp api.Response
			err := json.Unmarshal(earlier[0].Value, &resp)
			return resp, err
		}

		store := kv.New()
		var revision int64 // 0 if there's no such key
		if len(current) > 0 {
			store.Do(api.Request{Op: api.Put, Key: r.Key, Value: new(string(current[0].Value))})
			revision = current[0].ModRevision
		}
		resp := store.Do(r)
		if r.Kind() == api.Read || resp.Error != nil {
			return resp, nil
		}

		value := store.Do(api.Request{Op: api.Get, Key: r.Key}).Value
		written, err := e.writeBack(ctx, r, resp, value, revision)
		if err != nil || written {
			return resp, err
		}
	}
}

// writeBack sets a request's key to value, or deletes it if value is nil, and keeps the response. It does nothing if
// the key has changed since revision, or another attempt of the request was faster.
func (e *etcdCluster) writeBack(
	ctx context.Context, r api.Request, resp api.Response, value *string, revision int64,
) (written bool, err error) {
	key := keyPrefix + r.Key
	unchanged := []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)}
	var writes []clientv3.Op
	if value == nil {
		writes = append(writes, clientv3.OpDelete(key))
	} else {
		writes = append(writes, clientv3.OpPut(key, *value))
	}

	if r.Session != 0 {
		kept, err := json.Marshal(resp)
		if err != nil {
			return false, err
		}
		lease := clientv3.WithLease(clientv3.LeaseID(r.Session))
		unchanged = append(unchanged, clientv3.Compare(clientv3.CreateRevision(responseKey(r)), "=", 0))
		writes = append(writes, clientv3.OpPut(responseKey(r), string(kept), lease))
	}

	done, err := e.client.Txn(ctx).If(unchanged...).Then(writes...).Commit()
	if err != nil {
		return false, err
	}
	return done.Succeeded, nil
}

// responseKey is where etcd keeps the response to a session's write.
func responseKey(r api.Request) string {
	return fmt.Sprintf("%s%d/%d", sessionPrefix, r.Session, r.Seq)
}

// list reads all keys with the prefix, and leaves the rest to a store that has only these.
func (e *etcdCluster) list(ctx context.Context, r api.Request) (api.Response, error) {
	found, err := e.client.Get(ctx, keyPrefix+r.Prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return api.Response{}, err
	}

	store := kv.New()
	for _, k := range found.Kvs {
		store.Do(api.Request{Op: api.Put, Key: strings.TrimPrefix(string(k.Key), keyPrefix), Value: new("")})
	}
	return store.Do(r), nil
}
