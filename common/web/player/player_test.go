package player

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/web/recording"
)

func TestWriteFile_EscapesMarkup(t *testing.T) {
	r := recording.New(recording.Cluster{Title: "</script><script>alert(1)</script>"})
	r.Add(recording.Event{Command: &recording.Command{Line: "put <!--<script> 1"}})
	file := filepath.Join(t.TempDir(), "page.html")
	require.NoError(t, WriteFile(file, r))

	page, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NotContains(t, string(page), "alert(1)</script>")
	require.NotContains(t, string(page), "<!--<script>")
	require.NotContains(t, string(page), "_HASH")
}

func TestHash_IgnoresCarriageReturns(t *testing.T) {
	require.Equal(t, hash("a\nb\n"), hash("a\r\nb\r\n"), "otherwise the page is blank in a CRLF checkout")
}

// serve starts a server for a recording and returns its address.
func serve(t *testing.T, r *recording.Recording) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)

	s := NewServer(l, testKey)
	t.Cleanup(s.Close)
	s.Show(Live{Recording: r, Run: func(_ context.Context, line string) string { return "ran " + line }})
	return l.Addr().String()
}

var testKey = Key{secret: "secret", nonce: "nonce"}

// base is the path of the page.
var base = "/" + testKey.String() + "/"

func TestSecret_OutlivesProcess(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	first := loadSecret()
	require.Equal(t, first, loadSecret())
	require.NotEqual(t, NewKey(6900).secret, NewKey(6901).secret)

	t.Setenv("HOME", "")
	require.NotContains(t, []string{first, ""}, loadSecret())
}

func TestServe_RunsLinesFromItsOwnPageOnly(t *testing.T) {
	address := serve(t, recording.New(recording.Cluster{}))
	for _, test := range []struct {
		host, origin string
		status       int
	}{
		{address, "http://" + address, http.StatusOK},
		{"localhost:8080", "http://localhost:8080", http.StatusOK}, // forwarded ports
		{"127.0.0.1:8080", "http://127.0.0.1:8080", http.StatusOK},
		{"[::1]:8080", "http://[::1]:8080", http.StatusOK},
		{"localhost", "http://localhost", http.StatusOK},
		{"[::1]", "http://[::1]", http.StatusOK},
		{"localhost:8080", "http://localhost:3000", http.StatusForbidden},
		{"localhost.example.com:8080", "http://localhost.example.com:8080", http.StatusForbidden},
		{address, "https://example.com", http.StatusForbidden},
		{address, "null", http.StatusForbidden},
		{"example.com", "http://example.com", http.StatusForbidden},
	} {
		q, err := http.NewRequest(http.MethodPost, "http://"+address+base+"run", strings.NewReader(`"status"`))
		require.NoError(t, err)
		q.Host = test.host
		q.Header.Set("Origin", test.origin)

		response, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, test.status, response.StatusCode, "%+v", test)
		require.Equal(t, test.status == http.StatusOK, string(body) == `"ran status"`+"\n", "%+v", test)
	}
}

func TestServe_NeedsKey(t *testing.T) {
	address := serve(t, recording.New(recording.Cluster{}))
	for _, path := range []string{"/", "/events", "/old/", "/old/events"} {
		response, err := http.Get("http://" + address + path)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusNotFound, response.StatusCode, path)
	}
}

// stream connects to the server's events, after the batch with the given ID. Each call of next returns another batch,
// and updates id.
func stream(t *testing.T, addr string, id *string) (next func() []recording.Event) {
	address := "http://" + addr + base + "events?after=" + url.QueryEscape(*id)
	response, err := (&http.Client{Timeout: time.Minute}).Get(address)
	require.NoError(t, err)
	t.Cleanup(func() { response.Body.Close() })

	lines := bufio.NewScanner(response.Body)
	return func() (events []recording.Event) {
		for lines.Scan() {
			switch field, value, _ := strings.Cut(lines.Text(), ": "); field {
			case "id":
				*id = value
			case "data":
				require.NoError(t, json.Unmarshal([]byte(value), &events))
				return events
			}
		}
		require.FailNow(t, "the stream has ended", lines.Err())
		return nil
	}
}

func TestServe_ContinuesAfterLastBatch(t *testing.T) {
	r := recording.New(recording.Cluster{Title: "test"})
	for i := 1; i <= maxBatch; i++ {
		r.AddAt(0, recording.Event{Command: &recording.Command{Line: strconv.Itoa(i)}})
	}
	addr := serve(t, r)

	var id string
	require.Len(t, stream(t, addr, &id)(), maxBatch)
	require.Equal(t, &recording.Command{Line: strconv.Itoa(maxBatch)}, stream(t, addr, &id)()[0].Command)

	missed := &recording.Command{Line: "missed"}
	r.AddAt(0, recording.Event{Command: missed})
	require.Equal(t, missed, stream(t, addr, &id)()[0].Command)

	other := serve(t, recording.New(recording.Cluster{Title: "other"}))
	require.NotNil(t, stream(t, other, &id)()[0].Cluster, "another cluster's events must start at the beginning")
}

func TestServe_StreamsOldAndNewEvents(t *testing.T) {
	r := recording.New(recording.Cluster{Title: "test"})
	next := stream(t, serve(t, r), new(string))

	require.Equal(t, "test", next()[0].Cluster.Title)
	r.Add(recording.Event{Command: &recording.Command{Line: "new"}})
	for events := next(); events[0].Command == nil; events = next() { // skip batches that only advance the clock
	}
}
