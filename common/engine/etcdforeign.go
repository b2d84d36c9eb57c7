package main

import (
	"slices"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"raftworkbook/stage5-election/api"
)

// etcd's keys and values are bytes, so another program can store some that our protocol can't carry. JSON would replace
// the bytes that aren't UTF-8, and the client would get something that isn't stored.

// checkStoredValue returns an error if a key that was fetched from etcd has a value that no client could have written.
func checkStoredValue(found []*mvccpb.KeyValue) *api.Error {
	const advice = "another program must have written it, so read it with etcdctl"
	for _, k := range found {
		if len(k.Value) > api.MaxValue {
			return api.Errorf(api.TooLarge, "the key's value in etcd is longer than %d bytes; %s", api.MaxValue, advice)
		}
		if !utf8.Valid(k.Value) {
			return api.Errorf(api.BadRequest, "the key's value in etcd isn't UTF-8; %s", advice)
		}
	}
	return nil
}

// checkListed returns an error if a list's response has a key or a prefix that no client could have written.
func checkListed(resp api.Response) *api.Error {
	for _, name := range slices.Concat(resp.Keys, resp.Prefixes) {
		if name == "" || len(name) > api.MaxKey || !utf8.ValidString(name) {
			return api.Errorf(api.BadRequest, "the key %.80q in etcd is empty, too long or not UTF-8; "+
				"another program must have written it, so list the keys with etcdctl", keyPrefix+name)
		}
	}
	return nil
}
