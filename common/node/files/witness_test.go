package files_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/files"
)

// A testLog is a log on the real file system that has a first line, a header and records, as a stage's does.
type testLog struct {
	*files.LogFile
	end int64
}

func top(header string) []byte {
	return append([]byte(strings.Repeat(" ", files.FirstLineSize)), files.EncodeLine([]byte(header))...)
}

func newTestLog(t *testing.T, header string, records ...string) *testLog {
	t.Helper()
	file, err := files.OpenLog(files.OS{}, t.TempDir(), top(header), advice)
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })

	l := &testLog{LogFile: file, end: int64(len(top(header)))}
	require.NoError(t, l.Truncate(l.end))
	for _, record := range records {
		require.NoError(t, l.save(record))
	}
	return l
}

func (l *testLog) save(record string) error {
	line := files.EncodeLine([]byte(record))
	if err := l.WritePadded(line, l.end); err != nil {
		return err
	}
	l.end += int64(len(line))
	return l.Sync()
}

func TestLogFile_NoticesChangeInPlace(t *testing.T) {
	const overwritten = "was emptied or overwritten while the node was running, perhaps by logrotate; give up"

	for _, c := range []struct {
		name    string
		records []string
		becomes string
	}{
		{"emptied", []string{"a", "b"}, ""},
		{"emptied before the first record", nil, ""},
		{"an older copy", []string{"a", "b"}, readLog(t, newTestLog(t, "n1", "a").LogFile)},
		{"another node's log", []string{"a", "b"}, readLog(t, newTestLog(t, "n2", "a", "b").LogFile)},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newTestLog(t, "n1", c.records...)
			draft, err := l.NewDraft(files.TakenSnapshot, top("compacted"))
			require.NoError(t, err)

			require.NoError(t, os.WriteFile(l.Path(), []byte(c.becomes), 0o600))

			require.ErrorContains(t, l.save("c"), overwritten)
			require.ErrorContains(t, l.Replace(draft), overwritten, "the draft may have copied the changed file")
		})
	}
}

func TestLogFile_NoticesCopyFromBeforeReplace(t *testing.T) {
	l := newTestLog(t, "n1", "a")
	backup := readLog(t, l.LogFile)
	draft, err := l.NewDraft(files.TakenSnapshot, top("n1, compacted"))
	require.NoError(t, err)
	require.NoError(t, l.Replace(draft))
	l.end = draft.Size()
	require.NoError(t, l.Sync(), "the node's own change is no reason to fail")

	require.NoError(t, os.WriteFile(l.Path(), []byte(backup), 0o600))

	require.ErrorContains(t, l.save("b"), "overwritten")
}
