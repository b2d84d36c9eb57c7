package lab

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/cli"
)

func TestAnswers_CanBeReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		for _, c := range []struct{ line, want string }{
			{"get x", "absent"},
			{"put x 1", "ok"},
			{"get x", "1"},
			{`put x ""`, "ok"},
			{"get x", `""`},
			{`put "a key" "a\tvalue"`, "ok"},
			{`get "a key"`, `"a\tvalue"`},
			{`put x "\x1b[2J"`, "ok"},
			{"get x", `"\x1b[2J"`},
			{"put x absent", "ok"},
			{"get x", `"absent"`},
			{`cas x "absent" 2`, "swapped"},
			{"cas x 1 3", "not swapped: 2"},
			{"cas y absent 1", "swapped"},
			{"cas y absent 2", "not swapped: 1"},
			{"cas z 1 2", "not swapped: absent"},
			{"append y 234", "4"},
			{"delete y", "ok"},
			{"delete y", "absent"},
			{"put big x", `error too_large: more than "enough"`},
			{"list none", "nothing"},
			{"put /a/b 1", "ok"},
			{"put /a/c/d 1", "ok"},
			{"put /a/c/e 1", "ok"},
			{"list /a/ /", "/a/b\n/a/c/"},
			{"list", "/a/b\n/a/c/d\n/a/c/e\n... more"},
			{`put "@n1" x @n1`, "ok"},
			{`get "@n1"`, "x"},
		} {
			require.Equal(t, c.want, answer(t, l, c.line), c.line)
		}
	})
}

func TestClient_FollowsRedirects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 3})
		l.client.leader.Store("n3") // n3 isn't the leader
		run(t, l, "put x 1 => ok")
		require.Equal(t, "n1", l.client.leader.Load())
		run(t, l, "put x 2 @n2 => error not_leader: n2 only follows", "wait get x @n3 => 1",
			"wait get x @n2 => 1", "kill n1 => ok", "get x => 1",
			"put x 3 => error unavailable: no node accepted the request; it couldn't be sent to n1: "+
				"connection refused")
	})
}

func TestClient_RetriesUntilThereIsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 3})
		run(t, l, "put x 1", "kill n1", "timeout 10s", "after 500ms lead n2", "put x 2 => ok")
	})
}

func TestClient_SaysThatMajorityIsMissing(t *testing.T) {
	for _, fault := range []string{"kill n1 n2 n3", "pause n1 n2 n3"} {
		synctest.Test(t, func(t *testing.T) {
			l := startLab(t, Options{Stage: 3, Nodes: 5})
			run(t, l, fault, "timeout 100ms")

			require.Regexp(t, `^error [^;]* \(only 2 of 5 nodes are running, but writes need 3\)$`,
				answer(t, l, "put x 1"), "a minority gets no advice, because its logs can't show which leader is safe")
		})
	}
}

func TestClient_SaysOnlyThatNoNodeIsRunning(t *testing.T) {
	for stage := 2; stage <= 4; stage++ {
		synctest.Test(t, func(t *testing.T) {
			l := startLab(t, Options{Stage: stage, Nodes: 3})

			run(t, l, "kill all")

			for _, line := range []string{"get x", "list", "put x 1"} {
				require.Equal(t, "error unavailable: no node is running", answer(t, l, line), line)
			}
			require.Equal(t, "error unavailable: not sent: connection refused (no node is running)",
				answer(t, l, "get x @n2"))
		})
	}
}

func TestClient_NamesSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 5})

		run(t, l, "pause n1 n3")

		const silent = " => error timeout: outcome unknown: no response from "
		run(t, l, "put x 1"+silent+"n1 within 2s", "get x @n3"+silent+"n3 within 2s",
			"send {} @n3"+silent+"n3 within 2s")
	})
}

func TestClient_MovesPastSilentNode(t *testing.T) {
	for stage := 2; stage <= 4; stage++ {
		synctest.Test(t, func(t *testing.T) {
			l := startLab(t, Options{Stage: stage, Nodes: 3})
			run(t, l, "put x 1", "wait get x @n3 => 1")

			run(t, l, "pause n1", "kill n2") // after n2's refusal, the client must not go back to n1

			run(t, l, "get x => error timeout", "get x => 1", "get x => 1")
		})
	}
}

func TestClient_ShowsMalformedResponse(t *testing.T) {
	for sent, want := range map[string]string{
		`{"id":1,"ok":true}`:  `the response doesn't end with a newline: {"id":1,"ok":true}`,
		`{"ok":true}` + "\n":  `the response lacks the "id" of its request: {"ok":true}`,
		`{"id":99}` + "\n":    `the response lacks the "id" of its request: {"id":99}`,
		`{"error":{}}` + "\n": `the response lacks the "id" of its request: {"error":{}}`,
		"hello\n":             "invalid character 'h' at start of value): hello",
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Setenv("FAKE_GARBLES", "get "+sent)
			require.Contains(t, answer(t, startLab(t, Options{Stage: 0}), "get x"), want)
		})

		synctest.Test(t, func(t *testing.T) {
			t.Setenv("FAKE_GARBLES", "status "+sent)
			_, err := Start(t.Context(), inMemory(t, Options{Stage: 0}))
			require.ErrorContains(t, err, want)
		})
	}
}

func TestClient_NeverRepeatsRequestWithUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 3, Nodes: 3})
		run(t, l, "append x a => 1", "timeout 100ms",
			"cut client<n1", "append x b => error timeout: outcome unknown: no response from n1 within 100ms", // applied
			"heal", "timeout 2s", "append x c => 3", "get x @n1 => abc",
			"timeout 100ms", "cut client>n1", "append x d => error timeout: outcome unknown", // not applied
			"heal", "timeout 2s", "append x e => 4", "get x @n1 => abce",
			"append late a => error timeout: not yet", "get late @n1 => a", // the node itself reports the timeout
			"put goodbye 1 => error timeout: outcome unknown")
	})
}

func TestClient_SaysWhenNothingWasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{})
		run(t, l, "put x 1 => ok")
		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()
		answer, err := l.Run(interrupted, "append x 2")
		require.NoError(t, err)
		require.Equal(t, "error unavailable: not sent: interrupted", answer)

		l.client.timeout.Store(0)
		run(t, l, "append x 3 => error unavailable: not sent: connection timed out", "timeout 2s",
			"get x => 1")
	})
}

func TestRetry_IsAppliedOnceFromStage4On(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, opt := range []Options{{Stage: 0}, {Stage: 3, Nodes: 3}, {Stage: 4, Nodes: 3}} {
			l := startLab(t, opt)
			run(t, l, "append x a => 1", "retry => 1 | stage0-3: 2", "retry => 1 | stage0-3: 3",
				"get x => a | stage0-3: aaa",
				"delete x => ok", "timeout 200ms", "cut client<n1", "append x b => error timeout", "heal", "timeout 5s",
				"retry => 1 | stage0-3: 2", "get x => b | stage0-3: bb",
				"cas lock absent me => swapped", "retry => swapped | stage0-3: not swapped: me")
		}
	})
}

func TestRetry_GoesToSameNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 3})
		run(t, l, "put x 1 @n2 => error not_leader", "retry => error not_leader", "put x 1 @n1 => ok")
		requireErrors(t, startLab(t, Options{}),
			[]wrongLine{{"retry", `there is no write to retry yet; send one first, such as "put x 1"`}})
	})
}

func TestRetry_RefusalLeavesOutcomeUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 3})
		run(t, l, "put x a", "timeout 100ms", "cut client<n1", "put x b => error timeout")

		run(t, l, "kill n1")

		const unknown = "retry => error timeout: outcome unknown: an earlier attempt may have been applied"
		run(t, l, unknown, unknown, "get x @n2 => b")
		run(t, l, "put x c => error unavailable", "retry => error unavailable") // no attempt had any effect
	})
}

func TestRetry_SaysWhichWriteItResends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 3})

		run(t, l, "append word a", "cut client<n1", "append word x => error timeout", "heal", "append word y @n1")
		require.Equal(t, `3 (this was a retry of "append word y")`, answer(t, l, "retry => 3"))

		run(t, l, "isolate n2", "put x 1", "get x @n2 => error stale")
		require.Equal(t, `ok (this was a retry of "put x 1")`, answer(t, l, "retry"))

		run(t, l, "kill n1")
		require.Equal(t, `error unavailable: there is no leader (this was a retry of "put x 1"); `+leadAdvice,
			answer(t, l, "retry"))
	})
}

func TestSession_IsReplacedWhenExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4})
		run(t, l, "append x a => 1", "kill n1", "restart n1", "lead n1", "append x b => 2", "retry => 2",
			"kill n1", "restart n1", "lead n1", "retry => error session_expired", "retry => error session_expired",
			"append x c => 3", "retry => 3")
	})
}

func TestSession_MustBeOpenBeforeWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 3})
		run(t, l, "timeout 500ms", "cut client<n1",
			"put x 1 => error unavailable: not sent: no session could be opened: no response from n1 within 500ms",
			"heal", "get x => absent", "timeout 5s", "retry => ok", "get x => 1")
	})
}

func TestSession_NumbersConcurrentWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4})
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { l.Run(t.Context(), "append x a") })
		}
		wg.Wait()
		run(t, l, "append x b => 101", "log n1 => 1@1235 no-op 2@1235 register")
		require.EqualValues(t, 101, l.client.seq)
	})
}

func TestRead_SeesOwnWritesFromStage4On(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 3})
		run(t, l, "put x 1", "wait get x @n2 => 1", "slow n1>n2 300ms", "put x 2 => ok", "get x @n2 => 2", "heal")
		run(t, l, "isolate n2", "put x 3", "wait get x @n3 => 3", "timeout 1s",
			"get x @n2 => error stale: n2 is behind")
		l.client.leader.Store("n2")
		run(t, l, "timeout 2s", "get x => 3") // another node serves it before the timeout
		resp, err := l.admin(t.Context(), l.nodes()[1], wire.Request{Op: "get", Key: "x"})
		require.NoError(t, err)
		require.Equal(t, "2", *resp.Value, "for another client")

		l = startLab(t, Options{Stage: 3, Nodes: 2})
		run(t, l, "put x 1", "wait get x @n2 => 1", "isolate n2", "put x 2", "get x => 2", "get x @n2 => 1")
	})
}

func TestRead_KeepsStalenessBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 2})
		run(t, l, "put x 1", "wait get x @n2 => 1", "get x within 1h @n2 => 1",
			"wait get x within 10ms @n2 => error stale", "get x within 10ms => 1")
		for _, line := range []string{"get x within", "get x 1s @n1", "get x since 1s"} {
			requireErrors(t, l, []wrongLine{{line, "example: get x within 1s"}})
		}
		for bound, want := range map[string]string{
			"soon": "soon is not a valid duration; try 200ms or 1.5s",
			"0s":   "0s is out of range; use 1ms to 1h",
		} {
			_, err := l.Run(t.Context(), "get x within "+bound)
			require.EqualError(t, err, want)
		}
		requireErrors(t, startLab(t, Options{Stage: 2}),
			[]wrongLine{{"get x within 1s", "within needs stage 4 or later; this is stage 2"}})
	})
}

func TestRead_BlamesMajorityOnlyIfHeartbeatsGoUnanswered(t *testing.T) {
	for _, c := range []struct {
		leadersStaleness string
		pace             int
		flags            []string
		want             string
	}{
		{"40", 1, nil, "; even the leader n1 is only confirmed once per heartbeat (50 ms), so allow more staleness"},
		{"400", 1, nil, "; no majority has confirmed the leader n1 in the last 10 ms"},
		{"400", 1, []string{"-heartbeat", "500ms"}, "only confirmed once per heartbeat (500 ms)"},
		{"140", 5, nil, "so allow more staleness"}, // at this pace, a round trip takes 100 ms
	} {
		t.Setenv("FAKE_STALE", c.leadersStaleness)
		synctest.Test(t, func(t *testing.T) {
			l := startLab(t, Options{Stage: 4, Nodes: 2, Pace: c.pace, Flags: c.flags})
			run(t, l, "put x 1", "wait get x @n2 => 1", "sleep 20ms")

			require.Contains(t, answer(t, l, "get x within 10ms @n2"), c.want)
		})
	}
}

// A status without staleness_ms shows that the leader doesn't know its staleness only if it runs the stage's program.
func TestRead_BlamesOnlyOwnLeaderForMissingStaleness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 4, Nodes: 2})
		run(t, l, "put x 1", "wait get x @n2 => 1", "sleep 20ms")
		const read = "get x within 10ms @n2"

		require.Contains(t, answer(t, l, read), "; not even the leader n1 knows how stale it is")

		l.opt.Bin = "./mynode" // only after the start, because a lab in memory can't run another program
		require.Regexp(t, `^error stale: n2 is \d+ ms old$`, answer(t, l, read))
	})
}

func TestSend_PassesLinesAsTheyAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 2, Nodes: 2})
		run(t, l, `send {"id":7,"op":"put","key":"x","value":"1"} {"id":8,"op":"get","key":"x"} => `+
			`{"id":7,"index":1,"ok":true} {"found":true,"id":8,"index":1,"ok":true,"value":"1"}`,
			"timeout 300ms", "pause n2", `send {"id":1,"op":"get","key":"x"} @n2 => error timeout`,
			"kill n2", "send x @n2 => error unavailable: not sent to n2: connection refused",
			"send nonsense => error timeout: outcome unknown: connection lost",
			"restart n2", "kill n1", "send x => error unavailable: not sent to n1: connection refused")
	})
}

func TestSend_GetsLateResponseOfPreviousSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, Options{Stage: 0, Nodes: 1})
		run(t, l, "timeout 300ms", "pause n1", `send {"id":1,"op":"get","key":"x"} => error timeout`)

		run(t, l, "timeout 10s", "resume n1")
		require.Contains(t, answer(t, l, `send {"id":2,"op":"get","key":"x"}`), `"id":1`)
	})
}

func TestProgram_GetsServersAndFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for stage, want := range map[int]string{1: "-servers\nN1\na\nb c", 3: "-servers\nN1\na\nb c", 4: "a\nb c"} {
			l := startLab(t, Options{Stage: stage, Nodes: min(stage, 3)})
			var clients []string
			for _, n := range l.Nodes() {
				clients = append(clients, n.Client)
			}
			require.Equal(t, strings.ReplaceAll(want, "N1", clients[0]), answer(t, l, `run say a "b c"`))
			require.Equal(t, strings.Join(clients, ","), answer(t, l, "run servers"))
		}
	})
}

func TestProgram_IgnoresOtherClusterInEnvironment(t *testing.T) {
	t.Setenv(serversEnv, "example.com:7001")
	t.Setenv(clusterEnv, "other")

	l := startProcesses(t, Options{Stage: 4})
	run(t, l, "run servers => "+l.ports.addr(1), `run cluster => ""`)
}

func TestProgram_PrintsStepsBeforeUsualAnswer(t *testing.T) {
	const first, second = "    0 ms  to   n1: get\n", " 1000 ms  from n1: not_leader, ask 127.0.0.1:1\n"
	const likeStep = `say "    0 ms  to   127.0.0.1:1: get"`

	for _, command := range []string{"fail timeout: too late", "fall", "refuse", "say absent", "nothing", likeStep} {
		synctest.Test(t, func(t *testing.T) {
			var out slowBuffer
			l, err := Start(t.Context(), inMemory(t, Options{Stage: 4, Out: &out}))
			require.NoError(t, err)
			defer l.Close()
			want := answer(t, l, "run "+command)
			early := make(chan string, 1)
			time.AfterFunc(time.Second/2, func() { early <- out.String() })

			require.Equal(t, want, answer(t, l, "run steps "+command))

			require.Equal(t, first+second, out.String(), "every step must be printed before the answer")
			require.Equal(t, first, <-early, "a step must be printed when it happens")
		})
	}
}

func TestProgram_FailsSceneDespiteSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, err := Start(t.Context(), inMemory(t, Options{Stage: 4}))
		require.NoError(t, err)
		defer l.Close()

		err = l.Scene(t.Context(), strings.NewReader("run steps fail timeout: too late\n"), io.Discard)
		require.ErrorContains(t, err, "error timeout: too late")
	})
}

// A slowBuffer takes a moment for each write, like a busy terminal.
type slowBuffer struct{ lockedBuffer }

func (b *slowBuffer) Write(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return b.lockedBuffer.Write(p)
}

func TestProgram_AnswersWithItsOutputOrError(t *testing.T) {
	t.Parallel()
	l := startProcesses(t, Options{Stage: 4})
	run(t, l, "run say absent => absent", `run say "a b" => a b`, `run nothing => ""`,
		"run fail timeout: too late => error timeout: too late", "run fall => error exit status 5",
		`run fail "\x1b[2J" => error \x1b[2J`, `run say "\x1b[2J" => \x1b[2J`)
	require.Equal(t, strings.Repeat("x", maxOutput)+"... (the rest is too long to show)", answer(t, l, "run flood"))
	l.opt.Program = "/nonexistent"
	_, err := l.Run(t.Context(), "run say a")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// hang starts a client command that never exits. It returns a channel for the answer and the command's process group
// ID.
func hang(ctx context.Context, t *testing.T, l *Lab) (answer chan string, group int) {
	file := filepath.Join(t.TempDir(), "group")
	answer = make(chan string, 1)
	go func() {
		a, _ := l.Run(ctx, "run hang "+grammar.Quote(file))
		answer <- a
	}()
	require.Eventually(t, func() bool {
		b, _ := os.ReadFile(file)
		n, _ := fmt.Sscan(string(b), &group)
		return n == 1
	}, 10*time.Second, time.Millisecond)
	return answer, group
}

func TestProgram_IsKilledWithItsChildren(t *testing.T) {
	t.Parallel()
	l, err := Start(t.Context(), Options{Stage: 4})
	require.NoError(t, err)

	ctx, interrupt := context.WithCancel(t.Context())
	answer, group := hang(ctx, t, l)
	interrupt()
	require.Contains(t, <-answer, "error timeout: outcome unknown: killed after ")
	require.False(t, isAlive(t, group))

	answer, group = hang(t.Context(), t, l)
	require.NoError(t, l.Close())
	require.False(t, isAlive(t, group))
	require.Contains(t, <-answer, "killed after ")
	_, err = l.Run(t.Context(), "run say a")
	require.ErrorIs(t, err, errClosed)
}

func TestRead_LeaderHasTimeForItsRound(t *testing.T) {
	l := &Lab{opt: Options{Stage: 5}, client: newClient(), list: firstList([]string{"n1"})}
	for range 5 {
		l.known = append(l.known, &node{Node: Node{ID: "n1"}})
	}
	l.client.timeout.Store(int64(300 * time.Millisecond))

	require.Equal(t, nodeTimeout, l.readTime(nil, 0), "the leader gets as long as for a write")
	require.Equal(t, 30*time.Millisecond, l.readTime(nil, time.Second), "each node may wait for a stale read")
}

// A node rejects a field that its stage doesn't have, or that the operation doesn't use.
func TestRequest_HasOnlyFieldsThatTheNodeTakes(t *testing.T) {
	for _, c := range []struct {
		stage int
		op    cli.Operation
		want  string
	}{
		{1, cli.Operation{}, "session=false,concurrent=false"},
		{2, cli.Operation{}, "session=false,concurrent=true"},
		{4, cli.Operation{}, "session=false,concurrent=true"},
		{4, cli.Operation{InSession: true}, "session=true,concurrent=true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := startLab(t, Options{Stage: c.stage, Operations: map[string]cli.Operation{"describe": c.op}})
			require.Equal(t, c.want, answer(t, l, "describe"), "stage %d", c.stage)
		})
	}
}

func TestOperation_OfReaderIsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operations := map[string]cli.Operation{
			"measure":  {Args: []string{"key", "unit"}, Optional: []string{"unit"}},
			"register": {},
		}
		l := startLab(t, Options{Stage: 4, Operations: operations})
		run(t, l, "measure abc => 3", "measure abcd bytes @n1 => 4")
		require.Contains(t, answer(t, l, "help measure"), "measure KEY [UNIT]")

		mistakes := map[string]string{"measure": "usage: measure KEY [UNIT]", "register": "unknown command"}
		for line, want := range mistakes {
			_, err := l.Run(t.Context(), line)
			require.ErrorContains(t, err, want)
		}
	})
}
