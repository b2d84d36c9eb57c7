package backup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFile_ReplacesOnlyEarlierExportOfSameKeys(t *testing.T) {
	old := exported(t, Header{Cluster: "a", Index: 5})
	for _, c := range []struct {
		old     string
		next    Header
		refusal string
	}{
		{old: old, next: Header{Cluster: "a", Index: 5}},
		{old: "", next: Header{Cluster: "a"}},
		{old: "notes\n", next: Header{Cluster: "a"}, refusal: "isn't an export"},
		{old: old, next: Header{Cluster: "b", Index: 6}, refusal: "of cluster a, but this is cluster b"},
		{old: old, next: Header{Cluster: "a", Index: 6, Prefix: "p"}, refusal: `of the prefix "", not "p"`},
		{old: old, next: Header{Cluster: "a", Index: 4}, refusal: "a later state"},
		{old: old, next: Header{Cluster: "a", Index: 6, FromLog: true}, refusal: "more reliable than one log"},
	} {
		f := File{Name: fileWith(t, c.old), Header: c.next}

		err := f.Replace(writeNew)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal)
			requireOnlyFile(t, f.Name, c.old)
			f.Overwrite = true
			err = f.Replace(writeNew)
		}

		require.NoError(t, err)
		requireOnlyFile(t, f.Name, "new")
		if info, _ := os.Stat(f.Name); runtime.GOOS != "windows" {
			require.EqualValues(t, 0o600, info.Mode())
		}
	}
}

func TestFile_FailureKeepsEarlierExport(t *testing.T) {
	old := exported(t, Header{Cluster: "a"})
	f := File{Name: fileWith(t, old), Header: Header{Cluster: "a"}}

	err := f.Replace(func(w io.Writer) error { return errors.Join(writeNew(w), io.ErrUnexpectedEOF) })

	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	requireOnlyFile(t, f.Name, old)
}

func TestFile_SlowExportYieldsToLaterOne(t *testing.T) {
	f := File{Name: fileWith(t, ""), Header: Header{Cluster: "a", Index: 1}}
	later := exported(t, Header{Cluster: "a", Index: 2})

	err := f.Replace(func(io.Writer) error { return os.WriteFile(f.Name, []byte(later), 0o600) })

	require.ErrorContains(t, err, "a later state")
	requireOnlyFile(t, f.Name, later)
}

func writeNew(w io.Writer) error {
	_, err := io.WriteString(w, "new")
	return err
}

func fileWith(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "backup.jsonl")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	return name
}

func requireOnlyFile(t *testing.T, name, want string) {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, string(text))

	entries, err := os.ReadDir(filepath.Dir(name))
	require.NoError(t, err)
	require.Len(t, entries, 1)
}
