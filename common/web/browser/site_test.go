package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/toolchain"
)

// siteDir is where "make site" writes.
var siteDir = filepath.Join(inRoot.Dir, ".site")

var makeSite = sync.OnceValue(func() error {
	out, err := toolchain.Command(context.Background(), inRoot.Dir, "make", "site").CombinedOutput()
	if err != nil {
		return fmt.Errorf("make site: %w\n%s", err, out)
	}
	return nil
})

// serveSite returns the address of the site, which is below a path on a plain host of files.
func serveSite(t *testing.T) string {
	t.Helper()
	require.NoError(t, makeSite())

	host := httptest.NewServer(http.StripPrefix("/below/a path", http.FileServer(http.Dir(siteDir))))
	t.Cleanup(host.Close)
	return host.URL + "/below/a%20path/"
}

// openSite opens a page of the site.
func openSite(t *testing.T, path string) *page {
	t.Helper()
	return open(t, serveSite(t)+path)
}
