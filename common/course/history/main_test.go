package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// TestMain lets the tests run this binary as the program.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_HISTORY") != "" {
		main()
		return
	}
	m.Run()
}

func TestProgram_PassesCorrectStoreTwice(t *testing.T) {
	t.Parallel()
	s := startStore(t, correct)

	output, status := s.runProgram(pressEnter)
	require.Regexp(t, `^Recording; 1 of 1 .*
Waiting for a final read of every key\.\.\.
Recorded \d\d+ operations, 0 with an unknown outcome.
Linearizable.
$`, output)
	require.Zero(t, status)

	// Hold the puts back until a get has arrived, which would see the first run's value if it used the same key.
	s.locked(func() { s.behave = rejectsPutsUntilGet(s.gets + 1) })
	output, status = s.runProgram(pressEnter)
	require.Zero(t, status, output)
}

func TestProgram_RecordsUntilCtrlCEvenWithoutInput(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send os.Interrupt to another process")
	}
	s := startStore(t, correct)

	output, status := s.runProgram(func(cmd *exec.Cmd, keyboard io.WriteCloser) {
		keyboard.Close()
		s.await(&s.puts)
		cmd.Process.Signal(os.Interrupt)
	})

	require.Contains(t, output, "\nLinearizable.\n")
	require.Zero(t, status)
}

func TestProgram_DrawsViolation(t *testing.T) {
	t.Parallel()
	s := startStore(t, forgetsPuts)

	output, status := s.runProgram(pressEnter)

	require.Equal(t, 1, status)
	path := regexp.MustCompile(`NOT linearizable.* browser:\n(.*)\n$`).FindStringSubmatch(output)
	require.NotNil(t, path, output)
	drawing, err := os.ReadFile(path[1])
	require.NoError(t, err)
	require.Contains(t, string(drawing), "get → absent")
	belowCurrentDir := filepath.Join(s.dir, ".watch", filepath.Base(path[1]))
	require.FileExists(t, belowCurrentDir, "a sandboxed browser must be able to open it")
}

func TestProgram_FindsLostWriteThatOnlyAFinalReadCanShow(t *testing.T) {
	t.Parallel()
	s := startStore(t, correct)

	output, status := s.runProgram(func(cmd *exec.Cmd, keyboard io.WriteCloser) {
		s.awaitAtLeast(&s.lastRead, 1) // the clients have left the first key
		s.locked(func() { maps.DeleteFunc(s.values, func(key, _ string) bool { return indexOf(key) == 0 }) })
		pressEnter(cmd, keyboard)
	})

	require.Contains(t, output, "NOT linearizable")
	require.Equal(t, 1, status)
}

func TestProgram_DoesNotPassWithoutPuts(t *testing.T) {
	t.Parallel()

	output, status := startStore(t, refuses("put", correct)).runProgram(pressEnter)

	require.Contains(t, output, "no verdict: no put succeeded")
	require.Equal(t, 1, status)
}

func TestProgram_DoesNotPassWithoutFinalReads(t *testing.T) {
	t.Parallel()
	for want, behave := range map[string]behavior{
		"no verdict: no node answered a final read for 5s": correct,
		"NOT linearizable": forgetsPuts, // a violation is reported all the same
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := startStore(t, behave)

			output, status := s.runProgram(func(cmd *exec.Cmd, keyboard io.WriteCloser) {
				s.locked(func() { s.behave = refuses("get", behave) })
				pressEnter(cmd, keyboard)
			})

			require.Contains(t, output, want)
			require.Equal(t, 1, status)
		})
	}
}

func TestProgram_CtrlCEndsTheFinalReads(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send os.Interrupt to another process")
	}
	s := startStore(t, refuses("get", correct))

	output, _ := s.runProgram(func(cmd *exec.Cmd, _ io.WriteCloser) {
		// The first signal stops the recording. Keep sending them until the process is gone.
		go func() {
			for range time.Tick(10 * time.Millisecond) {
				if cmd.Process.Signal(os.Interrupt) != nil {
					return
				}
			}
		}()
	})

	require.NotContains(t, output, "Recorded")
}

func TestRun_SaysThatNothingIsListening(t *testing.T) {
	require.ErrorContains(t, run([]string{"127.0.0.1:0"}), "nothing is listening")
}

func TestPerform_RecordsWhatTheClientKnows(t *testing.T) {
	t.Parallel()
	const leftOut, ends, neverEnds = "left out", "ends", "never ends"
	for _, test := range []struct {
		put            bool
		response, want string
	}{
		{true, `{"ok":true}`, ends},
		{true, failure("not_leader"), leftOut},
		{true, failure("unavailable"), leftOut},
		{true, failure("timeout"), neverEnds},
		{true, failure("a_new_code"), neverEnds},
		{true, "HTTP/1.1 400 Bad Request", neverEnds},
		{true, silence, neverEnds},
		{false, `{"ok":true}`, ends},
		{false, failure("timeout"), leftOut},
	} {
		r := newRecorder(1)
		var arrived int64
		s := startStore(t, func(*store, request) string {
			arrived = time.Since(r.start).Nanoseconds()
			return test.response
		})

		answered := r.perform(s.addr, 0, op{put: test.put})

		got := leftOut
		for _, o := range r.histories[0] {
			got = map[bool]string{false: ends, true: neverEnds}[o.end == never]
			s.locked(func() { require.True(t, o.begin <= arrived && arrived <= o.end, "the times must enclose the request") })
		}
		require.Equal(t, test.want, got, "%+v", test)
		require.Equal(t, test.want == ends, answered, "%+v", test)
	}
}

func TestPerform_WritesFreshValues(t *testing.T) {
	t.Parallel()
	s := startStore(t, correct)
	r := newRecorder(2)

	values := map[string]bool{}
	for _, keyIndex := range []int{0, 0, 1} {
		r.perform(s.addr, keyIndex, op{put: true})
	}
	for _, o := range slices.Concat(r.histories...) {
		values[o.value] = true
	}

	require.Len(t, values, 3)
	s.locked(func() { require.Len(t, s.values, 2) })
}

func TestChooseKey_WritersFollowTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder(1)
		require.Equal(t, 0, r.chooseKey(true))

		time.Sleep(3 * timePerKey)

		require.Equal(t, 3, r.chooseKey(true))
		require.Len(t, r.histories, 4, "the final reads need to know of every key")
	})
}

func TestChooseKey_ReadersFollowAcknowledgedPuts(t *testing.T) {
	t.Parallel()
	r := newRecorder(5)
	answers := func(response string) string {
		return startStore(t, func(*store, request) string { return response }).addr
	}

	r.perform(answers(`{"ok":true}`), 1, op{put: true})
	r.perform(answers(failure("unavailable")), 2, op{put: true})
	r.perform(answers(failure("timeout")), 3, op{put: true})
	r.perform(answers(`{"ok":true}`), 4, op{})

	require.Equal(t, 1, r.chooseKey(false))
}

func TestRecord_GivesEachServerItsOwnWriterAndReader(t *testing.T) {
	t.Parallel()
	first, second := startStore(t, correct), startStore(t, refuses("put", refuses("get", correct)))
	r := newRecorder(1)
	ctx, stop := context.WithCancel(t.Context())
	var recording sync.WaitGroup

	recording.Go(func() { r.record(ctx, []string{first.addr, second.addr}) })
	second.await(&second.puts) // its clients stay although it only returns errors
	second.await(&second.gets)
	first.await(&first.puts)
	first.await(&first.gets)
	stop()
	recording.Wait()

	for _, o := range slices.Concat(r.histories...) {
		require.Equal(t, map[bool]int{true: 0, false: 1}[o.put], o.client, "only the first server's clients get results")
	}
}

func TestFinalReads_AskEveryServerForEveryKey(t *testing.T) {
	t.Parallel()
	r := newRecorder(3) // even a key without a recorded put may hold one that the store claimed to reject
	servers := []string{startStore(t, correct).addr, "127.0.0.1:0", startStore(t, correct).addr}

	require.NoError(t, r.finalReads(servers, time.Minute))

	for _, ops := range r.histories {
		require.Len(t, ops, 2)
		require.ElementsMatch(t, []int{1, 5}, []int{ops[0].client, ops[1].client})
	}
}

func TestFinalReads_SurviveElections(t *testing.T) {
	t.Parallel()
	leadsFor := func(keyIndex int) behavior { // but only after it has refused that key twice
		refusals := 0
		return func(s *store, r request) string {
			if indexOf(r.Key) == keyIndex {
				refusals++
			}
			if indexOf(r.Key) != keyIndex || refusals <= 2 {
				return failure("not_leader")
			}
			return correct(s, r)
		}
	}
	r := newRecorder(2)
	servers := []string{startStore(t, leadsFor(0)).addr, startStore(t, leadsFor(1)).addr}

	require.NoError(t, r.finalReads(servers, time.Minute))

	require.Len(t, r.histories[0], 1)
	require.Len(t, r.histories[1], 1)
}

func TestFinalReads_AreIncompleteWithOneKeyMissing(t *testing.T) {
	t.Parallel()
	const keys = 3
	for missing := range keys {
		s := startStore(t, func(s *store, r request) string {
			if indexOf(r.Key) == missing {
				return failure("timeout")
			}
			return correct(s, r)
		})

		require.Error(t, newRecorder(keys).finalReads([]string{s.addr}, maxPause), "key %d", missing)
	}
}

func TestFinalReads_ContinueWhileAServerAnswers(t *testing.T) {
	t.Parallel()
	const limit = maxPause
	s := startStore(t, func(s *store, r request) string {
		if s.gets == 2 {
			return silence // which lasts longer than the limit
		}
		return correct(s, r)
	})

	require.NoError(t, newRecorder(2).finalReads([]string{s.addr}, limit))
}

func TestJudge_FindsViolationOnLaterKeyAmongUnknownPuts(t *testing.T) {
	t.Chdir(t.TempDir())
	good := parseTimeline("A |-put 1-| |-get → 1-|")

	err := judge([][]op{good, append(timedOutPuts(60), lateViolation(1)...)}, checkTime)

	require.ErrorContains(t, err, "NOT linearizable")
}

func TestJudge_DoesNotPassWhenTimeRunsOut(t *testing.T) {
	hard := append(timedOutPuts(60), lateViolation(1)...)
	for _, put := range timedOutPuts(60) { // each is seen in the end, so none can be left out
		hard = append(hard, op{value: put.value, begin: 100, end: 101})
	}

	require.ErrorContains(t, judge([][]op{hard}, 0), "no verdict: the check ran out of time")
}

// newRecorder returns a recorder that has used the given number of keys.
func newRecorder(keys int) *recorder {
	return &recorder{start: time.Now(), histories: make([][]op, keys)}
}

// indexOf returns the number at the end of a key's name.
func indexOf(key string) int {
	index, _ := strconv.Atoi(key[strings.LastIndex(key, "-")+1:])
	return index
}

// A store is a server whose responses the test chooses.
type store struct {
	t    *testing.T
	addr string
	dir  string // where runProgram runs the program

	mu         sync.Mutex
	behave     behavior
	values     map[string]string
	puts, gets int
	lastRead   int // the index of the key that the latest get asked for
}

type request struct{ Op, Key, Value string }

// A behavior returns the store's response to a request.
type behavior func(*store, request) string

// silence makes the store keep the connection open without responding.
const silence = ""

func correct(s *store, r request) string {
	if r.Op == "put" {
		s.values[r.Key] = r.Value
		return `{"ok":true}`
	}
	return fmt.Sprintf(`{"ok":true,"value":%q}`, s.values[r.Key])
}

func forgetsPuts(*store, request) string { return `{"ok":true}` }

func refuses(op string, otherwise behavior) behavior {
	return func(s *store, r request) string {
		if r.Op == op {
			return failure("unavailable")
		}
		return otherwise(s, r)
	}
}

func rejectsPutsUntilGet(n int) behavior {
	return func(s *store, r request) string {
		if r.Op == "put" && s.gets < n {
			return failure("unavailable")
		}
		return correct(s, r)
	}
}

func failure(code string) string { return fmt.Sprintf(`{"ok":false,"error":{"code":%q}}`, code) }

func startStore(t *testing.T, behave behavior) *store {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })

	s := &store{t: t, addr: listener.Addr().String(), dir: t.TempDir(), behave: behave, values: map[string]string{}}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go s.serve(conn)
		}
	}()
	return s
}

func (s *store) serve(conn net.Conn) {
	defer conn.Close()
	var r request
	if json.NewDecoder(conn).Decode(&r) != nil {
		return // the program is only checking that we listen
	}

	var response string
	s.locked(func() {
		if r.Op == "put" {
			s.puts++
		} else {
			s.gets++
			s.lastRead = indexOf(r.Key)
		}
		response = s.behave(s, r)
	})
	if response != silence {
		fmt.Fprintln(conn, response)
	}
	io.Copy(io.Discard, conn)
}

// locked calls f with the store locked.
func (s *store) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func pressEnter(_ *exec.Cmd, keyboard io.WriteCloser) { fmt.Fprintln(keyboard) }

// runProgram runs the program against the store, and stops it once both clients have sent plenty of requests.
func (s *store) runProgram(stop func(cmd *exec.Cmd, keyboard io.WriteCloser)) (output string, status int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	program, err := os.Executable()
	require.NoError(s.t, err)
	cmd := exec.CommandContext(ctx, program, s.addr)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "RUN_HISTORY=1")
	keyboard, err := cmd.StdinPipe()
	require.NoError(s.t, err)
	var screen strings.Builder
	cmd.Stdout = &screen
	require.NoError(s.t, cmd.Start())

	// The two clients run at their own pace, so wait until there have been puts with gets before and after them.
	s.await(&s.gets)
	s.await(&s.puts)
	s.await(&s.gets)
	stop(cmd, keyboard)

	cmd.Wait()
	return screen.String(), cmd.ProcessState.ExitCode()
}

// await waits until one of the store's counters has grown by five.
func (s *store) await(counter *int) {
	var goal int
	s.locked(func() { goal = *counter + 5 })
	s.awaitAtLeast(counter, goal)
}

// awaitAtLeast waits until one of the store's numbers has reached the goal.
func (s *store) awaitAtLeast(number *int, goal int) {
	require.Eventually(s.t, func() (reached bool) {
		s.locked(func() { reached = *number >= goal })
		return reached
	}, time.Minute, time.Millisecond)
}
