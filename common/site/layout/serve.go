package layout

import (
	"bytes"
	"net/http"
	"strings"
	"time"

	"raftworkbook/common/web/player"
)

// notFound is the page for an unknown address. Its links must start at the root, because the address can be at any
// depth. It's therefore left out of the static site, whose root we don't know.
var notFound = Page{
	Title:  "Page not found",
	Styles: []string{"site/layout/missing.css"},
	Body: `<main id="main" class="site-missing">
<h1 class="site-title">Page not found</h1>
<p class="site-prose">The workbook has no page at this address. Search for it above, or start from
<a href="/index.html">the front page</a>.</p>
</main>`,
}

// Handler serves the site from memory, so that a later build doesn't disturb it. Only this machine's own names are
// accepted as the host, because the site includes the reader's edits to the code.
func (s *Site) Handler() (http.Handler, error) {
	missing, err := s.addFrame(notFound)
	if err != nil {
		return nil, err
	}

	return player.OnlyLocalHosts(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		name := strings.TrimPrefix(q.URL.Path, "/")
		if strings.HasSuffix(q.URL.Path, "/") {
			name += "index.html"
		}

		if content, ok := s.files[name]; ok {
			http.ServeContent(w, q, name, time.Time{}, bytes.NewReader(content))
		} else if page, err := s.Find(name); err == nil {
			http.Redirect(w, q, "/"+page, http.StatusFound) // the page's relative links only work at its own address
		} else {
			w.WriteHeader(http.StatusNotFound)
			w.Write(missing)
		}
	})), nil
}
