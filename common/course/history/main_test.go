package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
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
	require.Regexp(t, `^Recording; 1 of 1 .*\nRecorded \d\d+ operations, 0 with an unknown outcome.\nLinearizable.\n$`, output)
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
	forgetsPuts := func(*store, request) string { return `{"ok":true}` }

	output, status := startStore(t, forgetsPuts).runProgram(pressEnter)

	require.Equal(t, 1, status)
	path := regexp.MustCompile(`NOT linearizable.* browser:\n(.*)\n$`).FindStringSubmatch(output)
	require.NotNil(t, path, output)
	drawing, err := os.ReadFile(path[1])
	require.NoError(t, err)
	require.Contains(t, string(drawing), "get → absent")
}

func TestProgram_DoesNotPassWithoutPutsAndGets(t *testing.T) {
	t.Parallel()
	refuses := func(ops ...string) behavior {
		return func(s *store, r request) string {
			if slices.Contains(ops, r.Op) {
				return failure("unavailable")
			}
			return correct(s, r)
		}
	}

	for want, behave := range map[string]behavior{
		`0 puts and 0 gets`:        refuses("put", "get"),
		`0 puts and [1-9]\d* gets`: refuses("put"),
		`[1-9]\d* puts and 0 gets`: refuses("get"),
	} {
		output, status := startStore(t, behave).runProgram(pressEnter)

		require.Regexp(t, "no verdict: "+want, output)
		require.Equal(t, 1, status)
	}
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
		r := &recorder{start: time.Now(), histories: make([][]op, 1)}
		var arrived int64
		s := startStore(t, func(*store, request) string {
			arrived = time.Since(r.start).Nanoseconds()
			return test.response
		})

		r.perform(s.addr, op{put: test.put})

		got := leftOut
		for _, o := range r.histories[0] {
			got = map[bool]string{false: ends, true: neverEnds}[o.end == never]
			s.locked(func() { require.True(t, o.begin <= arrived && arrived <= o.end, "the times must enclose the request") })
		}
		require.Equal(t, test.want, got, "%+v", test)
	}
}

func TestPerform_UsesFreshValuesAndKeys(t *testing.T) {
	t.Parallel()
	s := startStore(t, correct)
	r := &recorder{start: time.Now(), histories: make([][]op, 1)}

	for range opsPerKey + 1 {
		r.perform(s.addr, op{put: true})
	}

	require.Len(t, r.histories, 2)
	require.Len(t, r.histories[1], 1)
	s.locked(func() { require.Len(t, s.values, 2) })
	values := map[string]bool{}
	for _, o := range slices.Concat(r.histories...) {
		values[o.value] = true
	}
	require.Len(t, values, opsPerKey+1)
}

func TestJudge_FindsViolationOnLaterKeyAmongUnknownPuts(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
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

// A store is a server whose responses the test chooses.
type store struct {
	t    *testing.T
	addr string

	mu         sync.Mutex
	behave     behavior
	values     map[string]string
	puts, gets int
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

	s := &store{t: t, addr: listener.Addr().String(), behave: behave, values: map[string]string{}}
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
	cmd := exec.CommandContext(ctx, os.Args[0], s.addr)
	temp := s.t.TempDir()
	cmd.Env = append(cmd.Environ(), "RUN_HISTORY=1", "TMPDIR="+temp, "TMP="+temp)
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
	read := func() (n int) {
		s.locked(func() { n = *counter })
		return n
	}
	goal := read() + 5
	require.Eventually(s.t, func() bool { return read() >= goal }, time.Minute, time.Millisecond)
}
