package player

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"raftworkbook/common/web/recording"
)

const (
	// maxLine is the longest line that the page can send, in bytes of JSON.
	maxLine = 1 << 20

	// batchPause lets events gather before they are sent, and maxBatch is how many are sent at once.
	batchPause = 100 * time.Millisecond
	maxBatch   = 1000

	// lag is how far the page is behind. Nodes report their steps a little late, and these must find their place.
	lag = 200 * time.Millisecond

	// headerTimeout bounds the wait for a request, and sendTimeout a write to a browser that doesn't read.
	headerTimeout = 10 * time.Second
	sendTimeout   = 30 * time.Second
)

// A Live cluster is one that still runs.
type Live struct {
	Recording *recording.Recording

	// Run runs a line that the page sends, and returns the answer.
	Run func(ctx context.Context, line string) string
}

// A Server shows one cluster after the other at the same address.
type Server struct {
	// URL is the address of the page.
	URL string

	listener net.Listener
	http     http.Server
	cluster  atomic.Pointer[Live]
}

// NewServer returns a server for /KEY/, which responds once it has a cluster to show. The caller must call Close.
//
// Requests from pages of other origins, or with a foreign host name, are refused, because any page on the web can make
// a browser send them.
func NewServer(l net.Listener, key Key) *Server {
	s := &Server{URL: fmt.Sprintf("http://%v/%s/", l.Addr(), key), listener: l}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /"+key.String()+"/{$}", servePage)
	mux.HandleFunc("GET /"+key.String()+"/events", s.serveEvents)
	mux.HandleFunc("POST /"+key.String()+"/run", s.serveRun)
	mux.HandleFunc("GET /"+key.String()+"/secret", serveText(key.secret))
	mux.HandleFunc("GET /nonce", serveText(key.nonce))
	mux.HandleFunc("GET /", serveHint)

	s.http.Handler = onlyLocalHosts(http.NewCrossOriginProtection().Handler(mux))
	s.http.ReadHeaderTimeout = headerTimeout
	return s
}

// Show makes all pages show this cluster, also those that are open.
func (s *Server) Show(cluster Live) {
	if previous := s.cluster.Swap(&cluster); previous == nil {
		go s.http.Serve(s.listener)
	}
}

// Close ends all requests, and closes the listener.
func (s *Server) Close() {
	s.http.Close()
	s.listener.Close() // in case nothing was shown
}

// onlyLocalHosts refuses requests unless the browser has asked for its own machine. Any port will do, because it may
// be forwarded to ours.
func onlyLocalHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		asked := url.URL{Host: strings.ToLower(q.Host)}
		switch asked.Hostname() {
		case "localhost", "127.0.0.1", "::1":
			next.ServeHTTP(w, q)
		default:
			http.Error(w, "open this page at localhost; from another machine, forward its port", http.StatusForbidden)
		}
	})
}

func servePage(w http.ResponseWriter, _ *http.Request) {
	w.Write(labPage())
}

func serveText(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

// serveHint responds to a browser that has the port, but not the key.
func serveHint(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "open the whole address that the lab has printed, with its latest key", http.StatusNotFound)
}

func (s *Server) serveRun(w http.ResponseWriter, q *http.Request) {
	var line string
	if err := json.NewDecoder(http.MaxBytesReader(w, q.Body, maxLine)).Decode(&line); err != nil {
		http.Error(w, "want a line as a JSON string: "+err.Error(), http.StatusBadRequest)
		return
	}
	json.NewEncoder(w).Encode(s.cluster.Load().Run(q.Context(), line))
}

// serveEvents sends all events from the beginning, and then new ones. Those of the next cluster follow in the same
// stream, and the page knows them by the first, which describes the cluster.
func (s *Server) serveEvents(w http.ResponseWriter, q *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")

	var shown *recording.Recording
	var events recording.Encoded
	next := 0
	for {
		if current := s.cluster.Load().Recording; current != shown {
			shown, next = current, 0
		}

		until := max(0, shown.Time(time.Now())-lag)
		events, next = shown.Until(next, until)

		clock := fmt.Appendf(nil, `{"at":%v}`, recording.Milliseconds(until)) // the browser's follows the events
		if err := send(w, append(events, clock)); err != nil {
			return
		}

		select {
		case <-time.After(batchPause):
		case <-q.Context().Done():
			return
		}
	}
}

// send writes server-sent events, with a JSON array of our events in each.
func send(w http.ResponseWriter, events recording.Encoded) error {
	control := http.NewResponseController(w)
	for batch := range slices.Chunk(events, maxBatch) {
		control.SetWriteDeadline(time.Now().Add(sendTimeout))
		if _, err := fmt.Fprintf(w, "data: %s\n\n", batch.Array()); err != nil {
			return err
		}
	}
	return control.Flush()
}
