package main

import (
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// nameKey holds a random name for the etcd cluster. etcd derives its cluster ID from its flags, so two servers that
// were each started with the default peer address have the same ID, although they share no data.
const nameKey = sessionPrefix + "cluster"

var errTwoClusters = errors.New("the addresses in -etcd have answered for two different etcd clusters; " +
	"restart the node with the members of only one")

// A clusterIdentity makes sure that a node uses only one etcd cluster. etcd's client sends requests to its endpoints in
// turn, and leaves it to the caller to check that they belong together.
//
// Once it has heard from two clusters, the node serves nothing more. Keeping to the first wouldn't be safe, because
// other nodes, or this one after a restart, could hear from the other one first.
type clusterIdentity struct {
	id    atomic.Uint64          // the first cluster ID in a response
	name  atomic.Pointer[string] // the first value of nameKey
	mixed atomic.Bool            // whether either has differed since
}

// err returns an error if the node has heard from two clusters.
func (c *clusterIdentity) err() error {
	if c.mixed.Load() {
		return errTwoClusters
	}
	return nil
}

// checkResponses returns an option that checks the cluster ID in every response.
func (c *clusterIdentity) checkResponses() grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(
		ctx context.Context, method string, request, reply any,
		conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		if err := c.err(); err != nil {
			return err
		}
		if err := invoke(ctx, method, request, reply, conn, options...); err != nil {
			return err
		}

		response, ok := reply.(interface {
			GetHeader() *etcdserverpb.ResponseHeader
		})
		if ok && response.GetHeader().GetClusterId() != 0 { // a proxy may leave it out
			id := response.GetHeader().GetClusterId()
			c.id.CompareAndSwap(0, id)
			if id != c.id.Load() {
				c.mixed.Store(true)
			}
		}
		return c.err()
	})
}

// checkName reads the cluster's name from one member, and compares it with the others'. If the cluster has no name yet,
// it gives it one.
func (c *clusterIdentity) checkName(ctx context.Context, member *clientv3.Client) error {
	for {
		found, err := member.Get(ctx, nameKey)
		if err != nil {
			return err
		}
		if len(found.Kvs) > 0 {
			name := string(found.Kvs[0].Value)
			c.name.CompareAndSwap(nil, &name)
			if name != *c.name.Load() {
				c.mixed.Store(true)
			}
			return c.err()
		}

		isAbsent := clientv3.Compare(clientv3.CreateRevision(nameKey), "=", 0)
		if _, err := member.Txn(ctx).If(isAbsent).Then(clientv3.OpPut(nameKey, rand.Text())).Commit(); err != nil {
			return err
		}
	}
}
