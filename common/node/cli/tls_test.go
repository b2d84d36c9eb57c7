package cli

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/host"
)

func TestListen_BeyondLoopbackNeedsTLSOrInsecure(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, dir, "-nodes n1")
	node := tlsEnv(dir, "n1")

	for _, c := range []struct {
		ip, args string
		hasTLS   bool
		env      map[string]string
		refusal  string
	}{
		{ip: "127.0.0.9"},
		{ip: "::1", hasTLS: true},
		{ip: "192.0.2.1", args: "-insecure"},
		{ip: "192.0.2.1", hasTLS: true, env: node},
		{ip: "192.0.2.1", env: node, refusal: "the data; if you trust the whole network, add -insecure"},
		{ip: "0.0.0.0", refusal: "add -insecure"},
		{ip: "::", hasTLS: true, refusal: "-tls-ca (an existing cluster must switch all its nodes at once), or if"},
	} {
		for _, listen := range []func(*Process, string) (net.Listener, error){
			(*Process).ListenForClients, (*Process).ListenForPeers,
		} {
			code, out := runIn(c.env, c.args, func(call *Call) error {
				call.Listen = listenAs(c.ip)
				p := NewProcess(call)
				p.TLSFlagsIf(func() bool { return c.hasTLS })
				require.NoError(t, p.Parse())
				l, err := listen(p, "name:1")
				if err != nil {
					return err
				}
				return l.Close()
			})

			require.Contains(t, out, c.refusal, c)
			require.Equal(t, c.refusal != "", code == Usage, "%v: %s", c, out)
		}
	}
}

func TestTLS_EnvironmentSetsDefaults(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, dir, "-clients alice,bob")
	env := tlsEnv(dir, "alice")
	env["RAFT_TLS_CA"] += "\r"
	bob := tlsEnv(dir, "bob")

	for name, args := range map[string][]string{
		"alice": nil,
		"bob":   {"-tls-cert", bob["RAFT_TLS_CERT"], "-tls-key", bob["RAFT_TLS_KEY"]},
	} {
		code, out := runIn(env, "", func(call *Call) error {
			call.words = args
			c := NewClient(call, "a:1", time.Second)
			c.IdentityFlags()
			require.NoError(t, c.Parse())
			require.Contains(t, c.Credentials.Args(), filepath.Join(dir, name+".key"))
			return nil
		})
		require.Equal(t, Done, code, out)
	}
}

func TestTLS_KeyInEnvironmentIsNeverPrinted(t *testing.T) {
	for _, s := range tlsSettings {
		for _, args := range []string{"", "-h"} {
			_, out := runIn(map[string]string{s.variable: "-----BEGIN PRIVATE KEY-----\nhunter2"}, args, parseNode)
			require.Contains(t, out, s.variable)
			require.NotContains(t, out, "hunter2")
		}
	}
}

func TestTLS_NodeRefusesClientsCertificate(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, dir, "-clients alice")

	code, out := runIn(tlsEnv(dir, "alice"), "", parseNode)

	require.Equal(t, Usage, code)
	require.Contains(t, out, "alice.pem is a client's certificate")
}

func TestCerts_AddsAndRenewsWithSameAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the virtual clock starts on January 1, 2000
		const year = 365 * 24 * time.Hour
		dir := filepath.Join(t.TempDir(), "tls")
		require.Equal(t, "created the authority, valid until 2009-12-29\n"+
			"created node n1, valid until 2000-12-31\n"+
			"created client alice, valid until 2000-12-31\n", makeCerts(t, dir, "-nodes n1 -clients alice"))
		before := contents(t, dir)

		time.Sleep(9*year + year/2)
		require.Equal(t, "renewed node n1, valid until 2009-12-29\n"+
			"created node n2, valid until 2009-12-29\n", makeCerts(t, dir, "-nodes n1,n2"))

		after := contents(t, dir)
		for name := range before {
			require.Equal(t, !strings.HasPrefix(name, "n1"), before[name] == after[name], name)
		}
		n1, err := auth.Load(filepath.Join(dir, "n1.pem"), filepath.Join(dir, "n1.key"), filepath.Join(dir, "ca.pem"))
		require.NoError(t, err)
		require.NoError(t, n1.CheckNode())

		time.Sleep(year)
		_, out := runCerts(dir, "-nodes n1")
		require.Contains(t, out, "expired on 2009-12-29")
	})
}

func TestCerts_MistakeChangesNothing(t *testing.T) {
	for _, c := range []struct{ remove, args, want string }{
		{args: "-nodes n2,CA", want: "belongs to the authority"},
		{args: "-clients ../x", want: "name 1: a name has"},
		{args: "-nodes x -clients x", want: "x is listed twice"},
		{args: "-nodes n2 -clients n1", want: "n1 is already a node"},
		{args: "-nodes n1,alice", want: "alice is already a client"},
		{remove: "n1.pem", args: "-nodes n1", want: "isn't a certificate that this authority has issued"},
		{remove: "ca.key", args: "-nodes n2", want: "ca.key is missing"},
		{remove: "ca.pem", args: "-nodes n2", want: "a new authority doesn't belong there"},
		{remove: "ca.pem ca.key", args: "-nodes n1", want: "a new authority doesn't belong there"},
	} {
		dir := t.TempDir()
		makeCerts(t, dir, "-nodes n1 -clients alice")
		for name := range strings.FieldsSeq(c.remove) {
			require.NoError(t, os.Remove(filepath.Join(dir, name)))
		}
		before := contents(t, dir)

		code, out := runCerts(dir, c.args)

		require.NotEqual(t, Done, code, c)
		require.Contains(t, out, c.want)
		require.Equal(t, before, contents(t, dir), c)
	}
}

// runIn runs a command with the given environment, and returns its exit code and all its output.
func runIn(env map[string]string, args string, run func(*Call) error) (Exit, string) {
	var out memoryLog
	h := &host.Host{Stdout: &out, Stderr: &out, Log: func() host.Log { return &out }}
	h.Getenv = func(name string) string { return env[name] }
	code := Program{Commands: []Command{{Name: "test", Run: run}}}.Run(h, strings.Fields("test "+args))
	return Exit(code), out.String()
}

func parseNode(call *Call) error {
	p := NewProcess(call)
	p.TLSFlags()
	return p.Parse()
}

func runCerts(dir, args string) (Exit, string) {
	return runIn(nil, args, func(call *Call) error {
		call.words = slices.Concat(call.words, []string{"-dir", dir})
		return certs(call)
	})
}

func makeCerts(t *testing.T, dir, args string) string {
	code, out := runCerts(dir, args)
	require.Equal(t, Done, code, out)
	return out
}

func tlsEnv(dir, name string) map[string]string {
	return map[string]string{
		"RAFT_TLS_CERT": filepath.Join(dir, name+".pem"),
		"RAFT_TLS_KEY":  filepath.Join(dir, name+".key"),
		"RAFT_TLS_CA":   filepath.Join(dir, "ca.pem"),
	}
}

// contents returns the text of each file in dir, by name.
func contents(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	texts := map[string]string{}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		texts[e.Name()] = string(text)
	}
	return texts
}

// listenAs returns a function that listens in memory, but claims to have the given IP address.
func listenAs(ip string) func(network, addr string) (net.Listener, error) {
	return func(_, addr string) (net.Listener, error) {
		l, err := new(memnet.Network).Listen(addr)
		return disguisedListener{Listener: l, addr: &net.TCPAddr{IP: net.ParseIP(ip)}}, err
	}
}

type disguisedListener struct {
	net.Listener
	addr net.Addr
}

func (l disguisedListener) Addr() net.Addr { return l.addr }
