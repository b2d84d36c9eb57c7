package lab

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
)

func TestHandlers_CoverGrammar(t *testing.T) {
	handled := append(slices.Collect(maps.Keys(handlers)), "wait", "after")
	require.ElementsMatch(t, grammar.Names(7), handled)
}

func TestHelp_KnowsStage(t *testing.T) {
	l := &Lab{opt: Options{Stage: 2}}
	require.Equal(t, "kill NODE...\n  Simulate a node crash.\n  Example: kill leader", answer(t, l, "help kill"))
	require.NotContains(t, answer(t, l, "help"), "snapshot")
}

func TestScene_MayComeFromWindows(t *testing.T) {
	const scene = "\ufeff# A comment.\r\n\r\nsleep 1ms => ok\r\n"
	var out strings.Builder
	require.NoError(t, new(Lab).Scene(t.Context(), strings.NewReader(scene), &out))
	require.Equal(t, "A comment.\n\n> sleep 1ms\nok ✓\n", out.String())
}

func TestScene_EchoesNoControlCharacters(t *testing.T) {
	const scene = "# a \x1b[2J comment\nsleep \x1b[31m\n"
	var out strings.Builder
	require.Error(t, new(Lab).Scene(t.Context(), strings.NewReader(scene), &out))
	require.Contains(t, out.String(), `a \x1b[2J comment`)
	require.NotContains(t, out.String(), "\x1b")
}

func TestWait_RepeatsUntilOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		run(t, l, "wait append x a => 3", "get x => aaa")
	})
}

func TestWait_IgnoresInterruptedAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		get := func(ctx context.Context) (string, error) {
			select {
			case <-time.After(3 * time.Second):
				return "a", nil
			case <-ctx.Done():
				return "error timeout", nil
			}
		}

		for _, outcome := range []string{"b", "error"} {
			ln, err := grammar.Parse("wait get x => " + outcome)
			require.NoError(t, err)
			answer, err := new(Lab).runNow(t.Context(), ln, get)
			require.Equal(t, "a", answer)
			require.EqualError(t, err, "expected "+outcome+", got a after 5s")
		}
	})
}

func TestSleep_WaitsAndCanBeInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(Lab)
		began := time.Now()
		require.Equal(t, "ok", answer(t, l, "sleep 3s"))
		require.Equal(t, 3*time.Second, time.Since(began))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := l.Run(ctx, "sleep 1h")
		require.EqualError(t, err, "interrupted")
		require.Equal(t, 4*time.Second, time.Since(began))
	})
}

func TestAfter_RunsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lockedBuffer
		l, err := Start(t.Context(), inMemory(t, Options{Out: &out}))
		require.NoError(t, err)
		run(t, l, "after 1s put x 1 => ok", "get x => absent", "wait get x => 1")
		for _, c := range []wrongLine{
			{"after 1ms get x => 2", "after 1ms get x: expected 2, got 1"},
			{"after 1ms put big 1", `after 1ms put big 1: error too_large: more than "enough"`},
			{"after 1ms put x", "after 1ms put x: put: missing argument"},
		} {
			run(t, l, c.line)
			require.ErrorContains(t, l.deferred.await(t.Context()), c.message)
		}
		require.NoError(t, l.Close())
		require.Contains(t, out.String(), "> put x 1\nok\n> get x\nexpected 2, got 1\n"+
			"> put big 1\nerror too_large: more than \"enough\"\n> put x\nput: missing argument")
	})
}

func TestAfter_IsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, err := Start(t.Context(), inMemory(t, Options{}))
		require.NoError(t, err)
		run(t, l, "pause n1", "timeout 1h", "after 1ms get x")
		for range maxDeferred - 1 {
			run(t, l, "after 1h kill n1")
		}
		requireErrors(t, l, []wrongLine{{"after 1h kill n1", "16 commands are already scheduled"}})
		began := time.Now()
		require.NoError(t, l.Close())
		require.Less(t, time.Since(began), time.Second)
		_, err = l.Run(t.Context(), "after 1h kill n1")
		require.ErrorIs(t, err, errClosed)
	})
}

func TestScene_ShowsCommandsAndOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		err := startLab(t, Options{}).Scene(t.Context(), strings.NewReader(`# The server dies.
put x 1 => ok

> get x => 1 | stage2: 2
list
kill n1
put x 2 => error unavailable
restart n1
# And everything is gone.
wait get x => absent
after 50ms put x 3 => ok
wait get x => 3
put x 4 => ok
get x => 5
get x
`), &out)
		require.EqualError(t, err, "line 14: get x => 5: expected 5, got 4")
		require.Equal(t, `The server dies.
> put x 1
ok ✓

> get x
1 ✓
> list
x
> kill n1
killed n1
> put x 2
error unavailable: not sent: connection refused ✓
> restart n1
restarted n1
And everything is gone.
> wait get x => absent
absent ✓
> after 50ms put x 3
ok
> wait get x => 3
3 ✓
> put x 4
ok ✓
> get x
4 ✗
`, out.String())
	})
}

func TestScene_FailsAtUnexpectedError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		for _, c := range []struct{ scene, message string }{
			{"put big 1\nget x", "line 1: put big 1: error too_large"},
			{"put big 1 => error timeout",
				"line 1: put big 1 => error timeout: expected error timeout, got error too_large"},
			{"frob\n", "line 1: frob: unknown command frob"},
			{"after 1ms get x => 1\nget x => absent\n", "after 1ms get x: expected 1, got absent"},
			{"put x " + strings.Repeat("v", maxLine), "line 1 is longer than 1048576 bytes"},
		} {
			require.ErrorContains(t, l.Scene(t.Context(), strings.NewReader(c.scene), io.Discard), c.message)
		}
		require.NoError(t, l.Scene(t.Context(), strings.NewReader("get x\nexit\nfrob"), io.Discard))
	})
}

func TestLook_FindsWhatStageLacks(t *testing.T) {
	for _, c := range []struct {
		scene string
		stage int
		want  Preview
	}{
		{"put x 1 => ok\n", 0, Preview{}},
		{"put x 1 => ok | stage0-1: absent\n", 1, Preview{Wrong: true}},
		{"add n6\n", 3, Preview{Lacks: "node n6"}},
		{"get x within 1s\n", 3, Preview{Lacks: "within"}},
		{"cut n1>n6\n", 3, Preview{Lacks: "node n6"}},
		{"add n6\n", 7, Preview{}},
	} {
		got, err := Look(strings.NewReader(c.scene), c.stage)
		require.NoError(t, err)
		require.Equal(t, c.want, got, c.scene)
	}
	_, err := Look(strings.NewReader(`put "x`), 0)
	require.ErrorContains(t, err, "closing quote")
}
