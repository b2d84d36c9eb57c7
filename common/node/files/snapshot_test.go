package files

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const snapshotData = "0123456789"

// saveSnapshot replaces the log with one that has the given data as its snapshot.
func saveSnapshot(t *testing.T, l *LogFile, data string) {
	t.Helper()
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, data)
		return err
	}
	size, checksum, err := Measure(write)
	require.NoError(t, err)
	require.Equal(t, Checksum([]byte(data)), checksum)

	d, err := l.NewDraft(TakenSnapshot, []byte("header\n"))
	require.NoError(t, err)
	require.NoError(t, d.AppendSnapshot(size, checksum, write, []byte("record\n")))
	require.NoError(t, l.Replace(d))
}

func openSnapshot(t *testing.T) (*LogFile, *SnapshotReader) {
	t.Helper()
	l, err := OpenLog(OS{}, t.TempDir(), nil, Advice{Lost: "give up"})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	saveSnapshot(t, l, snapshotData)

	r, err := l.OpenSnapshot()
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return l, r
}

func requireChunk(t *testing.T, r *SnapshotReader, start, end int) {
	t.Helper()
	chunk, err := r.Chunk(start, end)
	require.NoError(t, err)
	require.Equal(t, snapshotData[start:end], string(chunk))
}

func TestSnapshotReader_ReadsChunksInAnyOrder(t *testing.T) {
	chunks := [][2]int{{0, 4}, {4, 8}, {8, 10}, {6, 8}, {0, 10}, {10, 10}}
	_, r := openSnapshot(t)

	for _, first := range chunks {
		for _, second := range chunks {
			requireChunk(t, r, first[0], first[1])
			requireChunk(t, r, second[0], second[1])
		}
	}
}

func TestSnapshotReader_OutlastsReplace(t *testing.T) {
	for _, preload := range []bool{false, true} {
		l, r := openSnapshot(t)
		r.preload = r.preload || preload
		requireChunk(t, r, 0, 4)
		if preload {
			require.Nil(t, r.file, "on Windows, an open file would prevent the next compaction")
		}

		saveSnapshot(t, l, "another snapshot")

		requireChunk(t, r, 4, 10)
	}
}

func TestSnapshotReader_NeverCompletesDamagedSnapshot(t *testing.T) {
	for _, readsFirstChunk := range []bool{false, true} {
		l, r := openSnapshot(t)
		text, err := os.ReadFile(l.Path())
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(l.Path(), []byte(strings.Replace(string(text), "1", "!", 1)), 0o600))

		if readsFirstChunk {
			_, err := r.Chunk(0, 4)
			require.NoError(t, err)
		}
		for range 2 {
			_, err = r.Chunk(4, 10)
			require.EqualError(t, err, l.Path()+": its snapshot is damaged; give up")
		}
	}
}

func TestSnapshotReader_FailsIfFileIsShort(t *testing.T) {
	l, r := openSnapshot(t)
	require.NoError(t, l.Truncate(l.Snapshot.Offset+5))

	_, err := r.Chunk(4, 8)

	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestAppendSnapshot_RefusesOtherDataThanWasMeasured(t *testing.T) {
	l, _ := openSnapshot(t)
	d, err := l.NewDraft(TakenSnapshot)
	require.NoError(t, err)

	err = d.AppendSnapshot(2, Checksum([]byte("ab")), func(w io.Writer) error {
		_, err := io.WriteString(w, "ba")
		return err
	}, nil)

	require.ErrorContains(t, err, "different bytes")
	require.NoFileExists(t, d.path)
}
