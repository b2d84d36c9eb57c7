package exercise

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

func TestCourse_FollowsChapterAndHidesSolutions(t *testing.T) {
	const maxTaskWords = 200 // so that it fits on a screen
	w, err := stages.Open(".")
	require.NoError(t, err)

	for _, s := range w.Stages {
		all, err := Load(s)
		require.NoError(t, err)
		require.NoError(t, checkChapter(s, all))
		require.True(t, 3 <= len(all) && len(all) <= 8, "%s has %d exercises", s.Name, len(all))

		given, err := all[0].Given()
		require.NoError(t, err)
		for _, e := range all {
			solution, err := e.Solution()
			require.NoError(t, err)
			require.NotContains(t, string(given), solution.Text())
			require.LessOrEqual(t, len(strings.Fields(e.Task)), maxTaskWords, "%s: move some of the task into a hint", e.Name)
		}
	}
}

func TestReading_NamesSectionsOfChapter(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)
	all, err := Load(w.Stages[5])
	require.NoError(t, err)
	e := &all[Index(all, "becomeFollower")]

	assert.Equal(t, `"One vote per term", then "When to reset the timer" in stage5-election/README.md`, e.Reading())

	e.sections = nil
	assert.Equal(t, `"When to reset the timer" in stage5-election/README.md`, e.Reading(),
		"the default is the section that assigns the exercise")

	e.sections = []string{"Elections", "A renamed section"}
	assert.ErrorContains(t, checkChapter(e.Stage, all), `has no section "A renamed section"`)
}

func TestSpoilerWarning_OnlyIfOurCodeFollows(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)

	const stop = `reading at this exercise's "Write it yourself" line, because the code after it gives away a solution.`
	for _, test := range []struct {
		stage      int
		name, want string
	}{
		{3, "handleReady", `In "Follow one write through the code", stop ` + stop},
		{5, "countVotes", `In "Follow one election through the code", stop ` + stop},
		{5, "becomeCandidate", `In "Follow one election through the code", stop ` + stop},
		{7, "advanceChange", `In "Follow one change through the code", stop ` + stop},
		{7, "hasQuorum", "Stop " + stop},
		{0, "Next", "Stop " + stop}, // the code that follows solves the next exercise
		{6, "Freeze", ""},           // only the next section has more code
	} {
		all, err := Load(w.Stages[test.stage])
		require.NoError(t, err)
		assert.Equal(t, test.want, all[Index(all, test.name)].SpoilerWarning(), test.name)
	}
}

// This test uses a real stage and the installed toolchain, so it notices when a release of Go changes its output.
func TestExercise_ExplainsFailuresWithThisToolchain(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)
	all, err := Load(w.Stages[5])
	require.NoError(t, err)
	e := all[Index(all, "handleRequestVote")]
	solution, err := e.Solution()
	require.NoError(t, err)

	src := "package raft\n" + signature(solution) + ` {
	fmt.Println("my print")
	switch os.Getenv("MISTAKE") {
	case "panic": panic("my panic")
	case "loop": for {}
	case "lock": var mu sync.RWMutex; mu.Lock(); mu.RLock()
	}
}`
	b, err := NewBuild(e.Stage, Attempt{Exercise: e, Files: map[string][]byte{"mine/vote/vote.go": []byte(src)}})
	require.NoError(t, err)
	defer b.Close()

	const test = "TestVote_SavedBeforeReply"
	for _, tt := range []struct {
		mistake string
		timeout time.Duration
		want    string
	}{
		{"no reply", quickTimeout, `a voter saves its vote .*\n    voter .*\n    then .*\n` +
			`  n1 sent nothing; it must send .*\n\n  ` + test + `\n  stage5-election/raft/election_test.go:\d+$`},
		{"panic", quickTimeout, test + ` panics\n  my panic\n    mine/vote/vote.go:5, in handleRequestVote\n`},
		{"loop", 2 * time.Second, test + ` never ends\n.*\n    mine/vote/vote.go:6, in handleRequestVote(\n    .*)*$`},
		{"lock", 2 * time.Second, test + ` never ends\n.*\n    mine/vote/vote.go:7, in handleRequestVote(\n    .*)*` +
			`\n  Your code is waiting for a lock`},
	} {
		t.Run(tt.mistake, func(t *testing.T) {
			t.Setenv("MISTAKE", tt.mistake)
			t.Setenv("GOMAXPROCS", "1") // on a busy machine, Go may not get the stack of a loop on another thread
			err := b.testOne(t.Context(), Test{Pkg: core, Name: test}, tt.timeout)
			require.Regexp(t, `^Your code .* in `+test+`:\n  my print\n\n✗ `+tt.want, fmt.Sprint(err))
		})
	}
}

func TestExercise_SaysWhenEmptyMustBeNil(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)

	for _, tt := range []struct {
		stage                    int
		name, right, wrong, test string
	}{
		{3, "becomeLeader", "appendCommand(nil)", "appendCommand([]byte{})", "TestLeader_StartsTermWithEmptyEntry"},
		{7, "advanceChange", "c.Next}", "c.Next, Next: []Member{}}", "TestChange_LeaderTakesNextStep"},
		{7, "configAt", "r.snapshot.Config", "Configuration{Next: []Member{}}", "TestConfiguration_LatestUpToIndex"},
	} {
		all, err := Load(w.Stages[tt.stage])
		require.NoError(t, err)
		e := all[Index(all, tt.name)]
		solution, err := e.Solution()
		require.NoError(t, err)
		require.Contains(t, solution.Text(), tt.right)

		src := "package raft\n" + strings.Replace(solution.Text(), tt.right, tt.wrong, 1)
		b, err := NewBuild(e.Stage, Attempt{Exercise: e, Files: map[string][]byte{"mine/a/a.go": []byte(src)}})
		require.NoError(t, err)
		defer b.Close()

		err = b.testOne(t.Context(), Test{Pkg: core, Name: tt.test}, quickTimeout)
		assert.ErrorContains(t, err, "is empty but not nil", tt.name)
	}
}

// explained returns the explanation that a reader would see, given a test binary's printed output, report and crash
// log. The report is in the format of "go test -v", which test2json also accepts.
func explained(t *testing.T, prints, report, crash string) string {
	return explainedIn(t, "/my book", prints, report, crash)
}

func explainedIn(t *testing.T, root, prints, report, crash string) string {
	b := newBuild(stages.Stage{Name: "stage0-a", Dir: filepath.Join(root, "stage0-a")})
	b.mine = []readerFile{{path: root + "/mine/stage0-a/add/add.go"}}

	out := &output{dir: t.TempDir()}
	require.NoError(t, stages.WriteTree(out.dir, map[string][]byte{"report": []byte(report), "crash": []byte(crash)}))
	fmt.Fprint(out, prints, crash)
	out.end(errors.New("exit status 1"))
	require.NoError(t, out.readReport(t.Context(), toolchain.Go{}))
	return b.explain("kv", out)
}

func TestExplain_CutsEndlessOutput(t *testing.T) {
	const lines = 3 * maxPrints / len("again\n")
	prints := strings.Repeat("again\n", lines) + "\x1b[2J" + strings.Repeat("x", 1<<10) + "\n"
	text := explained(t, prints, "", "panic: at last\n")

	require.Contains(t, text, fmt.Sprintf("(%d earlier lines omitted)", lines+1-maxLines))
	require.Contains(t, text, "✗ a test panics\n  at last")
	require.NotContains(t, text, "\x1b")
	require.Less(t, len(text), 1000)
}

func TestExplain_FindsReasonOfFatalError(t *testing.T) {
	const stderr = "fatal error: mine\nruntime: goroutine stack exceeds\nruntime: sp=0x1\nfatal error: stack overflow\n"
	const want = "Your code or the stage printed this in a test:\n  fatal error: mine\n\n" +
		"✗ a test panics\n  stack overflow"
	require.Equal(t, want, explained(t, stderr, "", "\nruntime stack:\nruntime.throw()\n\tpanic.go:1\n"))
}

func TestExplain_ShowsAllWithoutReport(t *testing.T) {
	const want = "✗ the tests ended with exit status 1\n  goleak: Errors"
	require.Equal(t, want, explained(t, "\x16PASS\ngoleak: Errors\n", "", ""))
}

func TestExplain_ShowsOutputThatItCannotInterpret(t *testing.T) {
	const start, end = "=== RUN   TestSum\n", "--- FAIL: TestSum (0.00s)\n"
	for name, tt := range map[string]struct{ report, crash string }{
		"unknown log":          {report: start + "[sum_test.go] the cause\n" + end},
		"unknown continuation": {report: start + "    sum_test.go:4: \n    | the cause\n" + end},
		"unknown report":       {report: "begin TestSum\nthe cause\nend TestSum\n"},
		"unknown crash":        {report: start + "    sum_test.go:4: a note\n" + end, crash: "SIGILL: the cause\n"},
		"hang in cleanup":      {report: start + "    sum_test.go:4: the cause\n" + end, crash: "panic: deadlock\n"},
		"unknown stack":        {report: start + end, crash: "panic: no\n\nat the cause\n"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, explained(t, strings.Repeat("a print\n", 1000), tt.report, tt.crash), "the cause")
		})
	}
}

func TestExplain_IgnoresLogsOfOtherTests(t *testing.T) {
	require.Equal(t, "✗ wrong\n\n  TestSum", explained(t, "", `=== RUN   TestSum
    sum.go:4: wrong
=== CONT  TestParallel
    other.go:9: a note
--- FAIL: TestSum (0.00s)
`, ""))
}

func TestExplain_IgnoresLogsOfPassedAndPausedTests(t *testing.T) {
	require.Equal(t, "✗ the tests ended with exit status 1", explained(t, "", `=== RUN   TestParallel
    other.go:9: a note
=== PAUSE TestParallel
=== RUN   TestSum
    sum.go:4: a note
--- PASS: TestSum (0.00s)
`, ""))
}

func TestReadReport_DecodesOnlyEndsOfEndlessLog(t *testing.T) {
	out := &output{dir: t.TempDir()}
	report := "=== RUN   TestSum\n" + strings.Repeat("x", 4*maxReport) + "\n--- FAIL: TestSum (0.00s)\n"
	require.NoError(t, stages.WriteFile(filepath.Join(out.dir, "report"), []byte(report)))

	require.NoError(t, out.readReport(t.Context(), toolchain.Go{}))
	require.Equal(t, "TestSum", out.firstFailure())
	require.Less(t, len(out.failureLog()), 3*maxReport)
}

func TestReadReport_ShowsReportThatItCannotDecode(t *testing.T) {
	out := &output{dir: t.TempDir()}
	require.NoError(t, stages.WriteFile(filepath.Join(out.dir, "report"), []byte("the cause\n")))

	broken := toolchain.Go{Dir: filepath.Join(out.dir, "missing")}
	require.ErrorContains(t, out.readReport(t.Context(), broken), "The tests wrote:\n  the cause")
}

func TestExplain_PrefersAssertionToItsConsequences(t *testing.T) {
	const want = "✗ after a retry\n\n  TestSum/twice\n  stage0-a/kv/sum_test.go:33"
	require.Equal(t, want, explained(t, "", `=== RUN   TestSum/twice
    sum_test.go:30: listening
    sum_test.go:33:
        	Error Trace:	/my book/stage0-a/kv/sum_test.go:33
        	Error:      	Should be true
        	Test:       	TestSum/twice
        	Messages:   	after a retry
    sum_test.go:40: closing
--- FAIL: TestSum/twice (0.00s)
--- FAIL: TestSum/other (0.00s)
`, "panic: deadlock\n"))
}

func TestExplain_GivesBareAssertionRuleAndWords(t *testing.T) {
	root := t.TempDir()
	src := []byte("package kv\nfunc TestSum(t *testing.T) {\n\trule.Is(t, `sums add up`)\n\tcheck(t, sum)\n}\n")
	require.NoError(t, stages.WriteTree(root, map[string][]byte{"stage0-a/kv/sum_test.go": src}))

	for want, check := range map[string]func(t assert.TestingT){
		"the result is 2; it must be 1":            func(t assert.TestingT) { assert.Equal(t, 1, 2) },
		"this condition is false; it must be true": func(t assert.TestingT) { assert.True(t, false) },
		"there's an unexpected error: EOF":         func(t assert.TestingT) { assert.NoError(t, io.EOF) },
		"an error was expected, but there is none": func(t assert.TestingT) { assert.Error(t, nil) },
		"the result is [1]; it must be empty":      func(t assert.TestingT) { assert.Empty(t, []int{1}) },
		`the error is ["EOF"]; it must be or wrap "short write"`: func(t assert.TestingT) {
			assert.ErrorIs(t, io.EOF, io.ErrShortWrite)
		},
	} {
		var log reporter
		check(&log)

		text := explainedIn(t, root, "", "=== RUN   TestSum/twice\n"+string(log)+"--- FAIL: TestSum/twice (0.00s)\n", "")
		require.Contains(t, text, "✗ sums add up\n    check(t, sum)\n  "+want+"\n\n  TestSum/twice\n")
	}
}

// A reporter records a failed assertion in the format of package testing, as if it were on line 4 of sum_test.go.
type reporter string

func (*reporter) Name() string { return "TestSum/twice" }

func (r *reporter) Errorf(format string, args ...any) {
	text := strings.TrimSuffix(fmt.Sprintf(format, args...), "\n")
	*r = reporter("    sum_test.go:4: " + strings.ReplaceAll(text, "\n", "\n        ") + "\n")
}

func TestExplain_NamesOnlyFilesThatExist(t *testing.T) {
	const golden = "✗ wrong\n\n  TestGolden/split\n  stage0-a/kv/testdata/split.trace"
	require.Equal(t, golden, explained(t, "", `=== RUN   TestGolden/split
    golden.go:47: failure record: {"Rule":"wrong","Advice":"-update"}
    golden.go:47: its text
--- FAIL: TestGolden/split (0.00s)
`, ""))

	const scene = "✗ wrong\n\n  TestScenes"
	const report = "=== RUN   TestScenes\n    labtest.go:85: wrong\n--- FAIL: TestScenes\n"
	require.Equal(t, scene, explained(t, "", report, ""))
}

func TestExplain_FindsTheLoopOfAHang(t *testing.T) {
	const want = "✗ TestSum/twice never ends\n  test timed out after 10s\n    mine/stage0-a/add/add.go:7, in add"
	require.Equal(t, want, explained(t, "", "", `panic: test timed out after 10s
	running tests:
		TestSum (10s)
		TestSum/twice (10s)

goroutine 6 [chan receive]:
raftworkbook/stage0-a/kv.TestSum(0xc000)
	/my book/stage0-a/kv/sum_test.go:20 +0x1d

goroutine 7 [runnable]:
raftworkbook/stage0-a/kv.(*Store).add(...)
	/my book/mine/stage0-a/add/add.go:7
`))
}

func TestAttempt_WithEmptyHelperIsNotBlank(t *testing.T) {
	src := "package kv\nfunc add() {}\nfunc helper()" + emptyBody
	require.False(t, Attempt{Files: map[string][]byte{"add.go": []byte(src)}}.IsBlank())
}

func TestHandout_ListsOnlyNamedFunctions(t *testing.T) {
	const code = "func (r *Raft) send(m Message) {\n}\nfunc commitTo() {}\nfunc reply() {}\n"
	list := namedFunctions("Call commitTo, and reply with r.send.", code)
	require.True(t, strings.HasSuffix(list, "//\tfunc (r *Raft) send(m Message)\n//\tfunc commitTo()\n\n"), list)
}

func TestHandout_TellsMethodsOfSameNameApart(t *testing.T) {
	const code = "func (c config) has(id string) {}\nfunc (l *log) has(index Index) {}\nfunc (c config) Clone() {}\n"
	list := namedFunctions("Check it with r.log.has, and copy it with slices.Clone.", code)
	require.True(t, strings.HasSuffix(list, "//\n//\tfunc (l *log) has(index Index)\n\n"), list)
}
