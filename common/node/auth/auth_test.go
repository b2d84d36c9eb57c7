package auth

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
)

// A testServer is a TLS server that greets each accepted client and then echoes its input.
type testServer struct {
	t         *testing.T
	network   memnet.Network
	authority *Authority

	mu     sync.Mutex
	logged []string
}

func newAuthority(t *testing.T) *Authority {
	a, err := NewAuthority(t.TempDir())
	require.NoError(t, err)
	return a
}

// inBubble runs a test against a testServer in virtual time, so waiting for a timeout takes no real time.
func inBubble(t *testing.T, nodesOnly bool, test func(t *testing.T, s *testServer)) {
	synctest.Test(t, func(t *testing.T) {
		s := &testServer{t: t, authority: newAuthority(t)}
		inner, err := s.network.Listen("n1")
		require.NoError(t, err)
		l := s.issue("n1", nodeUnit, time.Hour).Listen(inner, Options{
			NodesOnly: nodesOnly,
			Refusal:   `{"refused":"use TLS"}`,
			Log: func(format string, args ...any) {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.logged = append(s.logged, fmt.Sprintf(format, args...))
			},
		})
		served := make(chan struct{})
		go func() {
			defer close(served)
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				go func() { fmt.Fprintln(conn, "hello", Name(conn)); io.Copy(conn, conn); conn.Close() }()
			}
		}()
		test(t, s)
		l.Close()
		<-served
	})
}

func (s *testServer) issue(name, unit string, valid time.Duration) *Credentials {
	c, err := s.authority.issue(name, unit, valid)
	require.NoError(s.t, err)
	return c
}

func (s *testServer) dial() net.Conn {
	conn, err := s.network.DialContext(s.t.Context(), "mem", "n1")
	require.NoError(s.t, err)
	return conn
}

// greeting connects and returns the server's first line.
func (s *testServer) greeting(c *Credentials) (string, error) {
	conn, err := c.Connect(s.t.Context(), s.dial())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return bufio.NewReader(conn).ReadString('\n')
}

func (s *testServer) log() string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.logged, "\n")
}

func TestListen_AcceptsCertificatesOfTheAuthority(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		for _, c := range []*Credentials{s.issue("n2", nodeUnit, time.Hour), s.issue("alice", "", time.Hour)} {
			line, err := s.greeting(c)
			require.NoError(t, err)
			require.Contains(t, []string{"hello n2\n", "hello alice\n"}, line)
		}
		require.Empty(t, s.log())
	})
}

func TestListen_RejectsEveryoneElse(t *testing.T) {
	other := newAuthority(t)
	for name, c := range map[string]struct {
		connect func(s *testServer) (string, error)
		log     string
	}{
		"other authority": {func(s *testServer) (string, error) {
			stranger, err := other.issue("n2", nodeUnit, time.Hour)
			require.NoError(t, err)
			stranger.ca = s.authority.credentials("ca").cert
			return s.greeting(stranger)
		}, "unknown authority"},
		"expired": {func(s *testServer) (string, error) {
			id, err := s.issue("n2", nodeUnit, -time.Second).readFiles()
			require.NoError(t, err)
			conn := tls.Client(s.dial(), &tls.Config{
				Certificates:       []tls.Certificate{id.certificate},
				InsecureSkipVerify: true,
			})
			defer conn.Close()
			return bufio.NewReader(conn).ReadString('\n')
		}, "expired"},
		"client": {
			func(s *testServer) (string, error) { return s.greeting(s.issue("alice", "", time.Hour)) },
			"has no node certificate",
		},
		"no name": {
			func(s *testServer) (string, error) { return s.greeting(s.issue("", nodeUnit, time.Hour)) },
			"has no node certificate",
		},
		"plaintext": {
			func(s *testServer) (string, error) { return s.greeting(nil) },
			"first record does not look like a TLS handshake",
		},
		"silence": {func(s *testServer) (string, error) {
			conn := s.dial()
			begin := time.Now()
			_, err := io.WriteString(conn, "\x16\x03")
			require.NoError(t, err)
			io.Copy(io.Discard, conn)
			require.Equal(t, handshakeTimeout, time.Since(begin))
			return "", io.EOF
		}, "deadline exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, true, func(t *testing.T, s *testServer) {
				if name == "plaintext" {
					conn := s.dial()
					_, err := io.WriteString(conn, `{"id":1,"op":"status"}`+"\n")
					require.NoError(t, err)
					line, err := bufio.NewReader(conn).ReadString('\n')
					require.NoError(t, err)
					require.JSONEq(t, `{"refused":"use TLS"}`, line)
				} else {
					_, err := c.connect(s)
					require.Error(t, err)
				}
				require.Contains(t, s.log(), c.log)
				require.Len(t, s.logged, 1, "one line each")
			})
		})
	}
}

func TestListen_LogsEachReasonOnce(t *testing.T) {
	inBubble(t, true, func(t *testing.T, s *testServer) {
		for range 100 {
			_, err := s.greeting(s.issue("alice", "", time.Hour))
			require.Error(t, err)
		}
		s.log()
		require.Len(t, s.logged, 1)
	})
}

func TestListen_LogsExpiredCertificateOnce(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		config, err := s.issue("alice", "", time.Second).config(true)
		require.NoError(t, err)

		for range 3 {
			time.Sleep(time.Minute) // the error includes the current time
			conn := tls.Client(s.dial(), config)
			io.ReadAll(conn)
			conn.Close()
		}

		require.Contains(t, s.log(), "expired")
		require.Len(t, s.logged, 1)
	})
}

func TestReport_IgnoresPortButNotHost(t *testing.T) {
	logged := 0
	l := &listener{Options: Options{Log: func(string, ...any) { logged++ }}}
	hosts := []string{"10.0.0.1", "10.0.0.2", "::1", "::2"}

	for _, host := range hosts {
		for port := range maxReports {
			from := &net.TCPAddr{IP: net.ParseIP(host), Port: port}
			l.report(from, &net.OpError{Op: "read", Net: "tcp", Addr: from, Err: syscall.ECONNRESET})
		}
	}

	require.Equal(t, len(hosts), logged)
}

func TestConnect_ReportsOwnExpiredCertificate(t *testing.T) {
	inBubble(t, true, func(t *testing.T, s *testServer) {
		_, err := s.greeting(s.issue("n2", nodeUnit, -time.Second))
		require.ErrorContains(t, err, "this program's own certificate expired on")
		require.Empty(t, s.log(), "nothing was sent")
	})
}

func TestListen_OldestHandshakeMakesRoom(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		var silent []net.Conn
		for range maxHandshakes + 10 {
			silent = append(silent, s.dial())
			synctest.Wait()
		}
		line, err := s.greeting(s.issue("n2", nodeUnit, time.Hour))
		require.NoError(t, err)
		require.Equal(t, "hello n2\n", line)
		_, err = silent[0].Read(make([]byte, 1))
		require.Error(t, err, "it was closed")
		for _, conn := range silent {
			conn.Close()
		}
	})
}

func TestListen_AllowsExactlyMaxHandshakes(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		var silent []net.Conn
		for range maxHandshakes + 1 {
			silent = append(silent, s.dial())
			synctest.Wait()
		}
		begin := time.Now()

		silent[0].Read(make([]byte, 1))
		require.Less(t, time.Since(begin), handshakeTimeout, "the oldest must make room")
		silent[1].Read(make([]byte, 1))
		require.Equal(t, handshakeTimeout, time.Since(begin), "the next must get the full handshake timeout")
		for _, conn := range silent {
			conn.Close()
		}
	})
}

func TestReport_LogsExactlyMaxReports(t *testing.T) {
	logged := 0
	l := &listener{Options: Options{Log: func(string, ...any) { logged++ }}}

	for i := range maxReports + 1 {
		l.report(&net.TCPAddr{}, fmt.Errorf("reason %d", i))
	}

	require.Equal(t, maxReports, logged)
}

func TestListen_EndsWithInnerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // fails if a goroutine leaks
		var network memnet.Network
		inner, err := network.Listen("n1")
		require.NoError(t, err)
		c, err := newAuthority(t).issue("n1", nodeUnit, time.Hour)
		require.NoError(t, err)
		l := c.Listen(inner, Options{})
		inner.Close()
		_, err = l.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
	})
}

func TestListen_SilentConnectionsMakeRoomFirst(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		slow := s.dial()
		_, err := io.WriteString(slow, "\x16\x03") // the first bytes of a handshake
		require.NoError(t, err)
		var silent []net.Conn
		for range maxHandshakes + 10 {
			silent = append(silent, s.dial())
			synctest.Wait()
		}
		begin := time.Now()
		slow.Read(make([]byte, 1))
		require.Equal(t, handshakeTimeout, time.Since(begin), "it must get the full handshake timeout")
		for _, conn := range append(silent, slow) {
			conn.Close()
		}
	})
}

func TestConnect_AcceptsOnlyNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network memnet.Network
		a := newAuthority(t)
		own, err := a.Issue("alice", false)
		require.NoError(t, err)
		for unit, accepted := range map[string]bool{nodeUnit: true, "": false} {
			inner, err := network.Listen("n1")
			require.NoError(t, err)
			server, err := a.issue("n1", unit, time.Hour)
			require.NoError(t, err)
			l := server.Listen(inner, Options{Log: func(string, ...any) {}})
			go l.Accept()
			conn, err := network.DialContext(t.Context(), "mem", "n1")
			require.NoError(t, err)
			secure, err := own.Connect(t.Context(), conn)
			require.Equal(t, accepted, err == nil, "%v", err)
			if accepted {
				require.Equal(t, "n1", Name(secure))
				secure.Close()
			}
			l.Close()
		}
	})
}

func TestConnect_SaysThatNodeHasNoTLS(t *testing.T) {
	own, err := newAuthority(t).Issue("alice", false)
	require.NoError(t, err)
	client, node := net.Pipe()
	go io.Copy(io.Discard, node)
	go io.WriteString(node, `{"ok":false}`+"\n")

	_, err = own.Connect(t.Context(), client)
	require.ErrorContains(t, err, "responds without TLS")
}

func TestCredentials_RenewedCertificateCountsAtOnce(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		c := s.issue("n2", nodeUnit, time.Hour)
		time.Sleep(2 * time.Hour)
		_, err := s.greeting(c)
		require.Error(t, err)
		s.issue("n1", nodeUnit, time.Hour) // overwrite the files, as an operator would when renewing
		s.issue("n2", nodeUnit, time.Hour)
		_, err = s.greeting(c)
		require.NoError(t, err)
	})
}

func TestCredentials_FallbackToOldFilesSaysWhy(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		c := s.issue("n2", nodeUnit, time.Minute)
		_, err := s.greeting(c)
		require.NoError(t, err)

		for _, name := range []string{"n1", "n2"} {
			require.NoError(t, os.WriteFile(s.authority.credentials(name).cert, []byte("half a renewal"), 0o600))
		}
		for range 3 {
			_, err = s.greeting(c)
			require.NoError(t, err)
		}
		require.Regexp(t, `^still using the old certificate.* failed to find any PEM data.*$`, s.log())

		time.Sleep(2 * time.Minute)
		_, err = s.greeting(c)
		require.Regexp(t, `expired.* failed to find any PEM data`, err.Error())
	})
}

func TestLoad_NamesBadFileAndSaysWhatItNeeds(t *testing.T) {
	good, err := newAuthority(t).Issue("alice", false)
	require.NoError(t, err)
	bad := filepath.Join(t.TempDir(), "bad.pem")
	encrypted := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("secret")})
	require.NoError(t, os.WriteFile(bad, encrypted, 0o600))

	for want, c := range map[string]*Credentials{
		"must contain a certificate":   {cert: bad, key: good.key, ca: good.ca},
		"without a passphrase":         {cert: good.cert, key: bad, ca: good.ca},
		"no certificate in PEM format": {cert: good.cert, key: good.key, ca: bad},
	} {
		_, err := c.Load()
		require.ErrorContains(t, err, bad)
		require.ErrorContains(t, err, want)
	}
}

func TestLoad_AcceptsFilesSavedOnWindows(t *testing.T) {
	c, err := newAuthority(t).Issue("alice", false)
	require.NoError(t, err)
	for _, file := range []string{c.cert, c.key, c.ca} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, append([]byte("\ufeff"), text...), 0o600))
	}

	_, err = (&Credentials{cert: c.cert, key: c.key, ca: c.ca}).Load()
	require.NoError(t, err)
}

func TestLoad_DoesNotRepeatKeyGivenAsName(t *testing.T) {
	good, err := newAuthority(t).Issue("alice", false)
	require.NoError(t, err)

	_, err = (&Credentials{cert: good.cert, key: "MIIEvQIBADANBg", ca: good.ca}).Load()
	require.ErrorContains(t, err, "can't read the file with the key")
	require.NotContains(t, err.Error(), "MIIE")
}

func TestConnect_NamesAuthorityThatItTrusts(t *testing.T) {
	inBubble(t, false, func(t *testing.T, s *testServer) {
		stranger, err := newAuthority(t).Issue("alice", false)
		require.NoError(t, err)

		_, err = s.greeting(stranger)
		require.ErrorContains(t, err, "from the CA in "+stranger.ca)
	})
}

func TestDialer_ReturnsDialErrors(t *testing.T) {
	dial := (*Credentials)(nil).Dialer(func(context.Context, string) (net.Conn, error) { return nil, io.ErrClosedPipe })
	_, err := dial(t.Context(), "n1")
	require.ErrorIs(t, err, io.ErrClosedPipe)
}
