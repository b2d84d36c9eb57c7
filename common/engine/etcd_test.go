package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcdtls "go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
	stage7 "raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
)

// connect starts an in-process engine backed by the given etcd members.
func connect(t *testing.T, etcd etcdMembers) *etcdCluster {
	return connectTo(t, strings.Split(etcd.addrs(), ",")...)
}

func connectTo(t *testing.T, addrs ...string) *etcdCluster {
	e, err := startEtcd(config{etcd: addrs, logf: t.Logf})
	require.NoError(t, err)
	t.Cleanup(e.close)
	return e.(*etcdCluster)
}

// ask sends r to the engine and returns the response. It uses the maximum timeout unless r sets its own.
func ask(e engine, r api.Request) api.Response {
	if r.TimeoutMS == 0 {
		r.TimeoutMS = uint64(maxLimit.Milliseconds())
	}
	return e.do(r)
}

func TestEtcd_WritesToOneKeyTakeOneEntryEach(t *testing.T) {
	t.Parallel()
	const writes = 3
	etcd := startMembers(t, 1, nil)
	e := connect(t, etcd)

	// Use fewer clients for appends, because appends to the same key run one at a time.
	for op, clients := range map[string]int{api.Put: 32, api.Append: 6} {
		before := etcd[0].Server.AppliedIndex()
		var all errgroup.Group
		for range clients {
			all.Go(func() error {
				for range writes {
					if resp := ask(e, api.Request{Op: op, Key: "hot", Value: new("x")}); !resp.OK {
						return resp.Error
					}
				}
				return nil
			})
		}
		require.NoError(t, all.Wait(), op)

		const own = 5 // allowance for etcd's internal entries, such as its cluster version
		require.LessOrEqual(t, int(etcd[0].Server.AppliedIndex()-before), clients*writes+own, op)
	}
}

// A stalledKV never responds to a get.
type stalledKV struct{ clientv3.KV }

func (stalledKV) Get(ctx context.Context, _ string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// The conformance suite can't check this, because it has no way to make this engine's requests wait.
func TestEtcd_WaitingRequestsLockNobodyOut(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	e.client.KV = stalledKV{}

	synctest.Test(t, func(t *testing.T) {
		get := api.Request{Op: api.Get, Key: "x"}
		var waiting sync.WaitGroup
		defer waiting.Wait()
		for range limits.NodeSlots {
			waiting.Go(func() { ask(e, get) })
		}
		synctest.Wait()

		require.Equal(t, failure(context.DeadlineExceeded), ask(e, get).Error, "the request must be passed to etcd")
	})
}

// A countingKV counts the keys that it fetches.
type countingKV struct {
	clientv3.KV
	fetched int
}

func (c *countingKV) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	found, err := c.KV.Get(ctx, key, opts...)
	if err == nil {
		c.fetched += len(found.Kvs)
	}
	return found, err
}

func TestEtcd_ListFetchesOnlyItsPage(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	for group := range 5 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%d/%02d", keyPrefix, group, i), ""))
		}
		_, err := e.client.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
	}
	counter := &countingKV{KV: e.client.KV}
	e.client.KV = counter

	require.Equal(t, []string{"2/01"}, ask(e, api.Request{Op: api.List, After: "2/00", Limit: 1}).Keys)
	require.LessOrEqual(t, counter.fetched, 3)

	require.Equal(t, []string{"0/", "1/"}, ask(e, api.Request{Op: api.List, Delimiter: "/", Limit: 2}).Prefixes)
	require.LessOrEqual(t, counter.fetched, 3+3*4, "it must skip the rest of each group")

	counter.fetched = 0
	require.Len(t, ask(e, api.Request{Op: api.List, Delimiter: "/", Limit: 50}).Prefixes, 5)
	require.LessOrEqual(t, counter.fetched, 52+5*4, "it must fetch less once the groups have proved large")
}

func TestEtcd_SessionForgetsResponsesBelowDone(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	session := ask(e, api.Request{Op: api.Register}).Session
	for seq := uint64(1); seq <= 5; seq++ {
		require.Nil(t, ask(e, api.Request{Op: api.Delete, Key: "x", Session: session, Seq: seq, Done: seq}).Error)
	}

	kept, err := e.client.Get(t.Context(), sessionPrefix, clientv3.WithPrefix())
	require.NoError(t, err)
	require.Len(t, kept.Kvs, 2, "the session, and its last response")

	_, err = e.client.Revoke(t.Context(), clientv3.LeaseID(kept.Kvs[0].Lease))
	require.NoError(t, err)
	retry := ask(e, api.Request{Op: api.Delete, Key: "x", Session: session, Seq: 5, Done: 5})
	require.ErrorContains(t, retry.Error, api.SessionExpired)
}

func TestEtcd_RefusesResponseFromNewerVersion(t *testing.T) {
	session := &mvccpb.KeyValue{Value: []byte(digits(0))}
	saved := []*mvccpb.KeyValue{{Value: []byte(`{"id":1,"ok":true,"count":3}`)}}

	err := new(transaction).executeOnce(api.Request{Op: api.Delete, Key: "x", Session: 1, Seq: 1}, nil, session, saved)

	require.ErrorContains(t, err, "upgrade this node")
	require.ErrorIs(t, err, errUnknown)
}

// A delayingKV runs a function before the next transaction that has conditions.
type delayingKV struct {
	clientv3.KV
	meanwhile func()
}

type delayingTxn struct {
	clientv3.Txn
	kv *delayingKV
}

func (d *delayingKV) Txn(ctx context.Context) clientv3.Txn {
	return delayingTxn{Txn: d.KV.Txn(ctx), kv: d}
}

func (d delayingTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	d.kv.meanwhile()
	d.kv.meanwhile = func() {}
	return d.Txn.If(conditions...)
}

// Another node commits a write after this node has read the key, but before it sends its transaction.
func TestEtcd_OvertakenWriteStartsOver(t *testing.T) {
	t.Parallel()
	etcd := startMembers(t, 1, nil)
	slow := connect(t, etcd)
	fast := connect(t, etcd)
	delaying := &delayingKV{KV: slow.client.KV}
	slow.client.KV = delaying

	for name, c := range map[string]struct {
		op        string
		seq, done uint64 // session fields of the competing write
		want      string
		rejected  bool // whether the slow write should be rejected
	}{
		"the key has changed":      {op: api.Append, seq: 2, done: 1, want: "fastslow"},
		"a retry was faster":       {op: api.Put, seq: 1, done: 1, want: "fast"},
		"the client has gone past": {op: api.Put, seq: 2, done: 2, want: "fast", rejected: true},
	} {
		session := ask(fast, api.Request{Op: api.Register}).Session
		delaying.meanwhile = func() {
			other := api.Request{Op: api.Put, Key: name, Value: new("fast"), Session: session, Seq: c.seq, Done: c.done}
			assert.Nil(t, ask(fast, other).Error)
		}
		resp := ask(slow, api.Request{Op: c.op, Key: name, Value: new("slow"), Session: session, Seq: 1, Done: 1})
		if c.rejected {
			require.ErrorContains(t, resp.Error, api.SessionExpired, name)
		} else {
			require.Nil(t, resp.Error, name)
		}
		require.Equal(t, &c.want, ask(fast, api.Request{Op: api.Get, Key: name}).Value, name)
	}
}

func TestEtcd_DeadClusterIsUnavailable(t *testing.T) {
	t.Parallel()
	etcd := startMembers(t, 1, nil)
	e := connect(t, etcd)
	require.Nil(t, ask(e, api.Request{Op: api.Status}).Error)

	etcd[0].stop()
	for _, op := range []string{api.Status, api.Get, api.Delete} {
		resp := ask(e, api.Request{Op: op, Key: "x", TimeoutMS: 100})
		require.False(t, resp.OK, op)
		require.Equal(t, api.Unavailable, resp.Error.Code, op)
	}
}

func TestEtcd_TimeoutSaysWhy(t *testing.T) {
	t.Parallel()
	e, err := startEtcd(config{etcd: []string{"127.0.0.1:1"}, logf: t.Logf})
	require.NoError(t, err)
	defer e.close()

	require.ErrorContains(t, ask(e, api.Request{Op: api.Get, Key: "x", TimeoutMS: 2000}).Error, "connection refused")
}

// A member that is cut off from the others must fail requests immediately instead of holding them until they time out.
func TestEtcd_MemberWithoutLeaderSaysSo(t *testing.T) {
	t.Parallel()
	etcd := startMembers(t, 2, nil)
	e := connect(t, etcd[:1])

	etcd[1].stop()
	hasNoLeader := func() bool { return etcd[0].Server.Leader() == 0 }
	require.Eventually(t, hasNoLeader, patience, 10*time.Millisecond)

	resp := ask(e, api.Request{Op: api.Delete, Key: "x"})
	require.ErrorContains(t, resp.Error, "no leader")
	require.Equal(t, api.Unavailable, resp.Error.Code)
}

func TestEtcd_FullQuotaIsExplained(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, func(c *embed.Config) { c.QuotaBackendBytes = api.MaxValue / 2 }))

	resp := ask(e, api.Request{Op: api.Put, Key: "x", Value: new(strings.Repeat("x", api.MaxValue))})
	require.False(t, resp.OK)
	require.Equal(t, api.Unavailable, resp.Error.Code)
	require.Contains(t, resp.Error.Message, "compact")
	require.Equal(t, new(false), ask(e, api.Request{Op: api.Get, Key: "x"}).Found)
}

func TestEtcd_NoSpaceAfterAWriteIsUnknown(t *testing.T) {
	t.Parallel()
	e := connect(t, startMembers(t, 1, nil))
	put := api.Request{Op: api.Put, Key: "x", Value: new("")}
	prepared, err := e.prepare(t.Context(), put)
	require.NoError(t, err)
	require.Nil(t, ask(e, put).Error)

	told := failure(e.outcome(t.Context(), prepared, rpctypes.ErrNoSpace))
	require.Equal(t, api.Timeout, told.Code)
	require.Contains(t, told.Message, "compact")
}

// Without a session, a retry could apply the write twice.
func TestEtcd_AdvisesRetryOnlyAfterDefiniteFailure(t *testing.T) {
	require.Contains(t, failure(rpctypes.ErrNoLeader).Message, "retry")

	told := failure(new(etcdCluster).outcome(t.Context(), transaction{}, rpctypes.ErrTimeout))
	require.Equal(t, api.Timeout, told.Code)
	require.Equal(t, "etcd: etcdserver: request timed out; the write may or may not be applied", told.Message)
}

// newCredentials returns node and client credentials issued by a new authority.
func newCredentials(t *testing.T) (node, app *auth.Credentials) {
	authority, err := auth.NewAuthority(t.TempDir())
	require.NoError(t, err)
	node, err = authority.Issue("n1", true)
	require.NoError(t, err)
	app, err = authority.Issue("app", false)
	require.NoError(t, err)
	return node, app
}

// newClient returns stage 7's client. credentials may be nil.
func newClient(t *testing.T, addr string, credentials *auth.Credentials) *client.Client {
	c := client.New(addr)
	c.Credentials = credentials
	t.Cleanup(c.Close)
	return c
}

func TestEtcd_TLSOnBothSides(t *testing.T) {
	t.Parallel()
	files, err := etcdtls.SelfCert(zap.NewNop(), t.TempDir(), []string{"127.0.0.1:0"}, 1, x509.ExtKeyUsageClientAuth)
	require.NoError(t, err)
	etcd := startMembers(t, 1, func(c *embed.Config) {
		c.ListenClientUrls[0].Scheme = "https"
		c.ClientTLSInfo = files
		c.ClientTLSInfo.TrustedCAFile = files.CertFile
		c.ClientTLSInfo.ClientCertAuth = true
	})
	node, app := newCredentials(t)
	flags := append(node.Args(), "-etcd-ca", files.CertFile, "-etcd-cert", files.CertFile, "-etcd-key", files.KeyFile)
	addr := startFront(t, etcd, flags...).addr

	require.NoError(t, newClient(t, addr, app).Put(t.Context(), "x", "1"))

	status := stage7.Request{Op: api.Status}
	_, err = newClient(t, addr, nil).Do(t.Context(), status)
	require.ErrorContains(t, err, "accepts only TLS")
	_, stranger := newCredentials(t)
	_, err = newClient(t, addr, stranger).Do(t.Context(), status)
	require.ErrorContains(t, err, "certificate")
}
