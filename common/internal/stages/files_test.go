package stages

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// enterWorkbook creates a workbook's root and a temporary directory, both with awkward names, and changes to the root.
// It starts the numbering of pages again, as a new command would.
func enterWorkbook(t *testing.T) (root, temp string) {
	top, err := RealPath(t.TempDir())
	require.NoError(t, err)
	root = filepath.Join(top, "my [book]")
	temp = filepath.Join(top, "it's  (a) $1 temp-dir")
	require.NoError(t, os.Mkdir(root, 0o755))
	require.NoError(t, os.Mkdir(temp, 0o755))

	t.Chdir(root)
	pagesSaved.Store(0)
	return root, temp
}

func requireContent(t *testing.T, want, file string) {
	t.Helper()
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, want, string(content))
}

func TestKeepPages_MovesOnlyNamedPages(t *testing.T) {
	root, temp := enterWorkbook(t)
	named := filepath.Join(temp, "history-12.html")
	other := filepath.Join(temp, "history-1.html")
	require.NoError(t, WriteFile(named, []byte("named")))
	require.NoError(t, WriteFile(other, []byte("other")))

	report := KeepPages(root, temp, "open "+named+", yes, "+named)

	pages, err := List(".watch", ".html")
	require.NoError(t, err)
	require.Len(t, pages, 1)
	kept := pages[0]
	require.Equal(t, "open "+kept+", yes, "+kept, report)
	requireContent(t, "named", kept)
	require.NoFileExists(t, named)
	require.FileExists(t, other)
}

func TestSavePage_ReturnsPathFromCurrentDirectory(t *testing.T) {
	root, _ := enterWorkbook(t)
	require.NoError(t, os.Mkdir("stage0-a", 0o755))
	t.Chdir("stage0-a")

	page := SavePage(root, "history", nil)

	require.Equal(t, filepath.Join("..", ".watch"), filepath.Dir(page))
	require.FileExists(t, page)
}

func TestSavePage_GivesConcurrentReportsTheirOwnPages(t *testing.T) {
	root, _ := enterWorkbook(t)

	var first, second string
	var reports sync.WaitGroup
	reports.Go(func() { first = SavePage(root, "history", []byte("first")) })
	reports.Go(func() { second = SavePage(root, "history", []byte("second")) })
	reports.Wait()

	requireContent(t, "first", first)
	requireContent(t, "second", second)
}

func TestSavePage_LimitsNumberOfPages(t *testing.T) {
	root, _ := enterWorkbook(t)

	for range 2 * maxPages {
		SavePage(root, "history", nil)
	}

	pages, err := List(PagesDir, ".html")
	require.NoError(t, err)
	require.Len(t, pages, maxPages)
}

func TestSavePage_ExplainsWhyItCannotSave(t *testing.T) {
	root, _ := enterWorkbook(t)
	require.NoError(t, WriteFile(PagesDir, nil)) // a file is in the way

	require.Contains(t, SavePage(root, "history", nil), "the page couldn't be saved: ")
}
