//go:build !js

package recording

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"sync"
	"time"
)

// maxLine is the longest line that the page can send, in bytes of JSON.
const maxLine = 1 << 20

//go:embed page
var files embed.FS

// moduleSyntax is what joins the modules of the page, which are one in the end.
var moduleSyntax = regexp.MustCompile(`(?m)^import .*\n|^export `)

// page returns the page up to the place for a recording, and the rest. It's a single file, which works without a
// server.
var page = sync.OnceValues(func() (before, after []byte) {
	before, after, _ = bytes.Cut(build(nil, "lab.js", ""), []byte("RECORDING"))
	return before, after
})

// Site returns the page for a simulated cluster. It loads raft.wasm from the same directory; loader is the script of
// Go's for that.
func Site(loader []byte) []byte {
	return bytes.Replace(build(loader, "site.js", " 'wasm-unsafe-eval'"), []byte("RECORDING"), []byte("null"), 1)
}

// build joins the files of the page. cluster is the module that knows where the cluster runs. The page's policy lets
// only its own script run, and what policy allows.
func build(script []byte, cluster, policy string) []byte {
	read := func(name string) []byte {
		text, err := files.ReadFile("page/" + name)
		if err != nil {
			panic(err) // impossible: it's embedded
		}
		return text
	}
	for _, module := range []string{"model.js", "safety.js", "draw.js", cluster, "main.js"} {
		script = append(script, moduleSyntax.ReplaceAll(read(module), nil)...)
	}
	html := bytes.Replace(read("index.html"), []byte("SCRIPT_HASH"), []byte("SCRIPT_HASH"+policy), 1)
	for name, text := range map[string][]byte{"STYLE": read("style.css"), "SCRIPT": script} {
		hash := sha256.Sum256(text)
		html = bytes.Replace(html, []byte(name+"_HASH"), []byte("'sha256-"+base64.StdEncoding.EncodeToString(hash[:])+"'"), 1)
		html = bytes.Replace(html, []byte("/*"+name+"*/"), text, 1)
	}
	return html
}

// WriteHTML writes the page with all events, as a single file that can be opened without a server.
func (r *Recording) WriteHTML(w io.Writer) error {
	before, after := page()
	events, _, _ := r.after(0)
	return writeAll(w, before, list(events), after)
}

// Save writes the recording to an HTML file in the system's temporary directory, where it stays. It returns a sentence
// that names the file, for the report of a failure.
func (r *Recording) Save() string {
	f, err := os.CreateTemp("", "recording-*.html")
	if err == nil {
		defer f.Close()
		err = r.WriteHTML(f)
	}
	if err != nil {
		return fmt.Sprintf("The recording can't be written: %v", err)
	}
	return "To see what happened, open " + f.Name()
}

func writeAll(w io.Writer, parts ...[]byte) error {
	for _, part := range parts {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Serve shows the recording at /KEY/ until ctx ends. run runs a line that the page sends, and returns the answer. Serve
// owns the listener.
//
// The key keeps out other users of this machine, who can connect too. Requests from pages of other origins, or with
// another host name, are refused, because any page on the web can make a browser send them.
func (r *Recording) Serve(ctx context.Context, l net.Listener, key string, run func(ctx context.Context, line string) string) {
	_, port, _ := net.SplitHostPort(l.Addr().String())
	mux := http.NewServeMux()
	mux.HandleFunc("GET /"+key+"/{$}", func(w http.ResponseWriter, _ *http.Request) {
		before, after := page()
		writeAll(w, before, []byte("null"), after)
	})
	mux.HandleFunc("GET /"+key+"/events", r.stream)
	mux.HandleFunc("POST /"+key+"/run", func(w http.ResponseWriter, q *http.Request) {
		var line string
		if err := json.NewDecoder(http.MaxBytesReader(w, q.Body, maxLine)).Decode(&line); err != nil {
			http.Error(w, "want a line as a JSON string: "+err.Error(), http.StatusBadRequest)
			return
		}
		json.NewEncoder(w).Encode(run(q.Context(), line))
	})
	sameOrigin := http.NewCrossOriginProtection().Handler(mux)
	server := &http.Server{
		ReadHeaderTimeout: 10 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.Host != "127.0.0.1:"+port && q.Host != "localhost:"+port {
				http.Error(w, "this page is only for browsers on the same machine", http.StatusForbidden)
				return
			}
			sameOrigin.ServeHTTP(w, q)
		}),
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	server.Serve(l)
}

const (
	// batchPause lets events gather before they are sent, and maxBatch is how many are sent at once.
	batchPause = 100 * time.Millisecond
	maxBatch   = 1000

	// idlePause is how long a browser hears nothing when nothing happens.
	idlePause = 250 * time.Millisecond

	// sendTimeout bounds a write to a browser that doesn't read.
	sendTimeout = 30 * time.Second
)

// stream sends all events from the beginning, and then new ones, as server-sent events with a list in each.
func (r *Recording) stream(w http.ResponseWriter, q *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	control := http.NewResponseController(w)
	for events, n, changed := r.after(0); ; {
		for len(events) > 0 {
			batch := events[:min(len(events), maxBatch)]
			events = events[len(batch):]
			control.SetWriteDeadline(time.Now().Add(sendTimeout))
			if _, err := fmt.Fprintf(w, "data: %s\n\n", list(batch)); err != nil || control.Flush() != nil {
				return
			}
		}
		select {
		case <-changed:
			time.Sleep(batchPause)
		case <-time.After(idlePause): // the browser's clock follows the events
			events = []stored{{json: fmt.Appendf(nil, `{"at":%v}`, milliseconds(time.Since(r.start)))}}
			continue
		case <-q.Context().Done():
			return
		}
		events, n, changed = r.after(n)
	}
}
