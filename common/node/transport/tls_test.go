package transport

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/auth"
)

// startTLS starts a node whose certificate has the given name.
func (n *testNetwork) startTLS(a *auth.Authority, id, name string, peers ...string) *testNode {
	credentials, err := a.Issue(name, true)
	require.NoError(n.t, err)
	node := n.newNodeWith(credentials.Dialer(n.dial), id)
	node.SetPeers(n.cluster, named(peers...))
	go node.Serve(credentials.Listen(n.listen(id), auth.Options{NodesOnly: true, Refusal: TLSOnly, Log: node.logLine}))
	return node
}

func TestTLS_CertificateMustHaveNodesName(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		a, err := auth.NewAuthority(t.TempDir())
		require.NoError(t, err)
		n1 := n.startTLS(a, "n1", "n1", "n2", "n3")
		n2 := n.startTLS(a, "n2", "n2", "n1")
		n3 := n.startTLS(a, "n3", "n4", "n1")
		time.Sleep(2 * maxPause)
		n1.Send("n2", []byte("hello\n"))
		require.Equal(t, []string{"n1: hello"}, n2.take())
		require.Equal(t, 1, n1.Connected())
		require.Zero(t, n3.Connected())
		require.Regexp(t, `^can't connect to n3 at n3: .*"n4".*$`, strings.Join(n1.log(), "\n"))
		require.Regexp(t, `^can't connect to n1 at n1: .*"n4".*$`, strings.Join(n3.log(), "\n"))
	})
}

func TestTLS_PlaintextNodeLearnsWhy(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		a, err := auth.NewAuthority(t.TempDir())
		require.NoError(t, err)
		n.startTLS(a, "n1", "n1")
		n2 := n.newNode("n2", "n1")
		time.Sleep(2 * maxPause)
		require.Equal(t, []string{
			"can't connect to n1 at n1: this node accepts only TLS; set -tls-cert, -tls-key and -tls-ca",
		}, n2.log())
	})
}
