package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

type tree = map[string]string

func TestWrite_DeletesOnlyItsOwnFiles(t *testing.T) {
	dir := t.TempDir()
	addFiles(t, dir, tree{".git/HEAD": "main"})
	earlier := siteOf(tree{"index.html": "1", "a/b/old.html": "1", "c/old.html": "1", "edited": "1"})
	require.NoError(t, earlier.Write(dir))
	addFiles(t, dir, tree{"CNAME": "mine", "c/notes.txt": "mine", "edited": "mine"})

	require.NoError(t, siteOf(tree{"index.html": "2"}).Write(dir))

	want := tree{"index.html": "2", ".git/HEAD": "main", "CNAME": "mine", "c/notes.txt": "mine", "edited": "mine"}
	require.Equal(t, want, filesIn(t, dir))
	require.NoDirExists(t, filepath.Join(dir, "a"))
}

func TestWrite_ChangesNothingIfReadersFileIsInTheWay(t *testing.T) {
	for _, name := range []string{"index.html", "new.html", manifestFile} {
		dir := t.TempDir()
		require.NoError(t, siteOf(tree{"index.html": "1", "other.html": "1"}).Write(dir))
		addFiles(t, dir, tree{name: "mine"})
		before := filesIn(t, dir)

		err := siteOf(tree{"index.html": "2", "new.html": "2"}).Write(dir)

		require.ErrorContains(t, err, "move "+dir+" elsewhere", name)
		require.Equal(t, before, filesIn(t, dir), name)
	}
}

func TestWrite_DeletesNothingOutsideItsDirectory(t *testing.T) {
	top := t.TempDir()
	listsOutsider := `{"../notes.txt": "` + checksum([]byte("mine")) + `"}`
	addFiles(t, top, tree{"notes.txt": "mine", "site/" + manifestFile: listsOutsider})

	require.NoError(t, siteOf(tree{"index.html": "1"}).Write(filepath.Join(top, "site")))

	require.FileExists(t, filepath.Join(top, "notes.txt"))
}

func siteOf(files tree) *Site {
	s := New(stages.Workbook{})
	for name, content := range files {
		s.Add(name, []byte(content))
	}
	return s
}

func addFiles(t *testing.T, dir string, files tree) {
	t.Helper()
	require.NoError(t, stages.WriteTree(dir, siteOf(files).files))
}

// filesIn returns every file under dir except the manifest.
func filesIn(t *testing.T, dir string) tree {
	t.Helper()
	files := tree{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || name == manifestFile {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	}))
	return files
}
