package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	jsonv2 "github.com/go-json-experiment/json"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"raftworkbook/stage5-election/api"
)

// maxSavedValue is the length of the longest value that a saved response includes, in bytes.
const maxSavedValue = 256

// A savedResponse is what a session keeps in etcd to answer a retry.
//
// The response to a cas that didn't swap includes the key's value. Copies of a long one could fill etcd's quota, and
// compaction wouldn't remove them. But etcd's history has that value already, so the saved response refers to it.
type savedResponse struct {
	api.Response
	ValueRevision int64 `json:"value_revision,omitempty"` // when the value was written; 0 unless it's left out
}

// encodeSavedResponse returns the text to save for a write's response. current is the key as the write found it.
func encodeSavedResponse(resp api.Response, current []*mvccpb.KeyValue) ([]byte, error) {
	saved := savedResponse{Response: resp}
	if resp.Value != nil && len(*resp.Value) > maxSavedValue {
		saved.Value = nil
		saved.ValueRevision = current[0].ModRevision
	}
	return json.Marshal(saved)
}

func decodeSavedResponse(text []byte) (savedResponse, error) {
	var saved savedResponse
	if jsonv2.Unmarshal(text, &saved, jsonv2.RejectUnknownMembers(true)) != nil {
		return savedResponse{},
			fmt.Errorf("a newer version may have saved the response, so upgrade this node; %w", errUnknown)
	}
	return saved, nil
}

// restoreValue returns t's saved response with the value that was left out of it. If the key has changed, it reads the
// key as of savedAt, the revision that saved the response, because the value's own revision may be compacted long ago.
func (e *etcdCluster) restoreValue(
	ctx context.Context, r api.Request, t transaction, current []*mvccpb.KeyValue, savedAt int64,
) (api.Response, error) {
	isUnchanged := len(current) > 0 && current[0].ModRevision == t.valueRevision
	if isUnchanged {
		t.response.Value = new(string(current[0].Value))
		return t.response, nil
	}

	then, err := e.client.Get(ctx, keyPrefix+r.Key, clientv3.WithRev(savedAt))
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return api.Response{Error: api.Errorf(api.SessionExpired,
			"write %d of session %d didn't swap, and etcd no longer has the value it found", r.Seq, r.Session)}, nil
	case err != nil:
		return api.Response{}, err
	case len(then.Kvs) == 0 || then.Kvs[0].ModRevision != t.valueRevision:
		return api.Response{Error: api.Errorf(api.SessionExpired,
			"session %d has used %d for another write; this attempt wasn't applied", r.Session, r.Seq)}, nil
	}
	t.response.Value = new(string(then.Kvs[0].Value))
	return t.response, nil
}
