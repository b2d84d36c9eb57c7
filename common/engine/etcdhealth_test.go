package main

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage5-election/api"
)

func TestEtcd_AvoidsPausedMemberUntilItResumes(t *testing.T) {
	t.Parallel()
	etcd := startMembers(t, 1, nil)
	pausable := startRelay(t, etcd.addrs())
	e := connectTo(t, etcd.addrs(), pausable.addr())
	uses := func(addrs ...string) func() bool {
		return func() bool { return slices.Equal(addrs, e.client.Endpoints()) }
	}
	require.Eventually(t, uses(etcd.addrs(), pausable.addr()), patience, 10*time.Millisecond)

	resume := pausable.pause()
	defer resume()
	require.Eventually(t, uses(etcd.addrs()), patience, 10*time.Millisecond)
	for range 4 { // the client takes its endpoints in turn
		require.Nil(t, ask(e, api.Request{Op: api.Put, Key: "x", Value: new("1")}).Error)
	}

	resume()
	require.Eventually(t, uses(etcd.addrs(), pausable.addr()), patience, 10*time.Millisecond)
}

// Slow isn't dead: a request with a generous timeout may succeed even though every probe has timed out.
func TestEtcd_UsesMembersEvenIfNoneAnswersInTime(t *testing.T) {
	h := &health{members: []*probedMember{{addr: "a"}, {addr: "b"}, {addr: "c"}}}
	require.Equal(t, []string{"a"}, h.usable())
	h.rounds++
	require.Equal(t, []string{"b"}, h.usable())

	h.members[0].known = true
	h.members[2].known = true
	require.Equal(t, []string{"a", "c"}, h.usable())
}

// A relay forwards connections to an etcd member.
type relay struct {
	listener net.Listener
	paused   sync.RWMutex // locked while the relay forwards nothing

	mu     sync.Mutex
	target string
	conns  []net.Conn
}

func startRelay(t *testing.T, target string) *relay {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })

	r := &relay{listener: l, target: target}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			r.forward(conn)
		}
	}()
	return r
}

func (r *relay) addr() string { return r.listener.Addr().String() }

func (r *relay) forward(client net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	member, err := net.Dial("tcp", r.target)
	if err != nil {
		client.Close()
		return
	}

	r.conns = append(r.conns, client, member)
	go r.copy(client, member)
	go r.copy(member, client)
}

func (r *relay) copy(to io.WriteCloser, from io.Reader) {
	defer to.Close()
	buffer := make([]byte, 4096)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		r.paused.RLock()
		to.Write(buffer[:n])
		r.paused.RUnlock()
	}
}

// pause keeps the connections open, but forwards nothing until resume is called.
func (r *relay) pause() (resume func()) {
	r.paused.Lock()
	return sync.OnceFunc(r.paused.Unlock)
}

// redirect closes the connections, and forwards new ones to another member.
func (r *relay) redirect(target string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.target = target
	for _, conn := range r.conns {
		conn.Close()
	}
}
