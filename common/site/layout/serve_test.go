package layout

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

func TestHandler_AnswersOnlyLocalHosts(t *testing.T) {
	require.Equal(t, http.StatusOK, get(t, "http://127.0.0.1:6800/chapter/").Code)
	require.Equal(t, http.StatusOK, get(t, "http://localhost:8080/chapter/").Code, "a forwarded port")

	foreign := get(t, "http://other.example:6800/chapter/")
	require.Equal(t, http.StatusForbidden, foreign.Code)
	require.NotContains(t, foreign.Body.String(), "the reader's code")
}

func TestHandler_FindsChapterWithoutFinalSlash(t *testing.T) {
	response := get(t, "http://localhost/chapter")

	require.Equal(t, http.StatusFound, response.Code)
	require.Equal(t, "/chapter/index.html", response.Header().Get("Location"))
}

func TestHandler_UnknownAddressLeadsBackToBook(t *testing.T) {
	response := get(t, "http://localhost/no/such/page.html")

	require.Equal(t, http.StatusNotFound, response.Code)
	require.Contains(t, response.Body.String(), `<a href="/index.html">the front page</a>`)
}

// get passes a request to the handler of a site that has one chapter.
func get(t *testing.T, address string) *httptest.ResponseRecorder {
	t.Helper()
	w, err := stages.Open("../../..")
	require.NoError(t, err)
	site := New(w)
	require.NoError(t, site.AddPage(Page{Path: "chapter/index.html", Body: "the reader's code"}))
	handler, err := site.Handler()
	require.NoError(t, err)

	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, address, nil))
	return response
}
