package lab

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func openConsole(t *testing.T, opt Options) *console {
	t.Helper()
	c, err := startConsole(t.Context(), opt)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.close()) })
	return c
}

// typed runs a line and returns everything that the prompt would show for it.
func typed(c *console, line string) string {
	var out strings.Builder
	answer, err := c.runTyped(c.ctx, line, &out)
	if err != nil {
		answer = err.Error()
	}
	return out.String() + answer
}

func TestReset_ForgetsClusterButKeepsDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := openConsole(t, Options{Stage: 3, Nodes: 2, Dir: dir})
	run(t, c.lab(), "put x 1", "cut client n1", "after 1h kill n1", "timeout 1ms")

	require.Equal(t, "started n1 afresh; n1 leads term 1235\n"+
		"this cluster uses a temporary directory; the original cluster's data is still in -dir", typed(c, "reset 1"))
	require.Equal(t, "absent", typed(c, "get x"))
	require.FileExists(t, filepath.Join(dir, "n1", "data"))
	require.Contains(t, typed(c, "reset"), "started n1 n2 afresh")
}

func TestReset_SaysThatRecordingStartsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		scenes := fstest.MapFS{"short" + sceneSuffix: {Data: []byte("put x 1")}}
		c := openConsole(t, inMemory(t, Options{Record: true, recordFile: "session.html", Scenes: scenes, Out: &out}))
		const note = "\nthe recording starts over, so the -record file won't include anything before this point"

		require.Equal(t, "started n1 afresh"+note, typed(c, "reset"))

		typed(c, "play short")
		require.Contains(t, out.String(), note)
	})
}

func TestReset_SurvivesMistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openConsole(t, inMemory(t, Options{}))

		for _, step := range []struct{ line, shown string }{
			{"put x kept", "ok"},
			{"reset 0", "0 is not a valid node count"},
			{"reset 2", "needs stage 2"},
			{"reset -election 1h 1", "usage: reset [COUNT] [FLAG...]"},
			{"play missing", "has no scene"},
			{"reset -h", "reset [COUNT] [FLAG...]"},
			{"reset 1 --help", "reset [COUNT] [FLAG...]"},
			{"get x", "kept"},
			{"reset -frob", "flag provided but not defined: -frob"},
			{"get x", `no cluster is running; type "reset" to start one`},
			{"reset", "started n1 afresh"},
			{"get x", "absent"},
		} {
			require.Contains(t, typed(c, step.line), step.shown, step.line)
		}
	})
}

func TestReset_WorksFromPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openConsole(t, inMemory(t, Options{}))
		old := c.lab()

		require.Equal(t, "started n1 afresh", old.runFromPage(old.ctx, "reset"))
		require.NotSame(t, old, c.lab())
	})
}

func TestPlay_FindsScenesOfStage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "my [raft]", "stage0-first", "scenes")
		require.NoError(t, os.MkdirAll(dir, 0o755))
		t.Chdir(dir)
		for name, text := range map[string]string{
			"fresh":   "wait get x => 1 | stage0: absent",
			"nested":  "## A scene in a scene\r\nplay nested",
			"._fresh": "",
		} {
			require.NoError(t, os.WriteFile(name+sceneSuffix, []byte(text), 0o644))
		}
		t.Setenv("NO_COLOR", "1")
		c := openConsole(t, inMemory(t, Options{}))

		require.Equal(t, "fresh\nnested  A scene in a scene", typed(c, "play"))
		require.Contains(t, typed(c, "play frseh"), "did you mean fresh?")
		require.Equal(t, []string{"fresh", "nested"}, c.candidates([]string{"play"}))
		require.Equal(t, `stage 0 has no scene "frob"; type "play" to list the scenes`, typed(c, "play frob"))
		require.Contains(t, typed(c, "play nested"), "can't be used in a scene")

		const played = "> wait get x => absent\nabsent ✓\n"
		typed(c, "put x 1")
		require.Equal(t, played, typed(c, "play fresh"))

		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := c.run(interrupted, "play fresh", io.Discard)
		require.ErrorContains(t, err, "interrupted")
		require.Equal(t, "ok", typed(c, "put x 1"))
	})
}

func TestReset_KeepsFailureOfEarlierLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openConsole(t, inMemory(t, Options{}))
		lines := strings.NewReader("after 1s get x => wrong\nsleep 2s\nreset\n")
		require.ErrorContains(t, c.pipe(t.Context(), lines, false, io.Discard, io.Discard), "expected wrong, got absent")
	})
}

func TestConsole_HintsAtNearMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openConsole(t, inMemory(t, Options{}))
		for line, hint := range map[string]string{
			"stauts":                 "did you mean status?",
			"start n1":               "did you mean restart?",
			"help del":               "did you mean delete?",
			"make run STAGE=0":       "leave this prompt",
			"$ go test -run 'A B'":   "leave this prompt",
			`{"id":1,"op":"status"}`: `type "send" in front of it`,
		} {
			require.Contains(t, typed(c, line), hint, line)
		}
	})
}

// A slowTerminal takes a moment to show each message.
type slowTerminal struct{ lockedBuffer }

func (s *slowTerminal) Write(message []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return s.lockedBuffer.Write(message)
}

func TestTrace_IsPrintedBeforeAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out slowTerminal
		c := openConsole(t, inMemory(t, Options{Stage: 3, Nodes: 1, Out: &out}))
		require.Equal(t, "ok", typed(c, "trace on"))
		before := out.String()

		typed(c, "get x @n1")

		require.NotEqual(t, before, out.String())
	})
}
