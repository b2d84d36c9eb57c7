package mutate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// The commands themselves are tested by the scripts in common/cmd/workbook/testdata.

const counter = `package counter

import "time"

// Counter counts.
type Counter struct {
	n int // never falls
}

func (c *Counter) Add(more int) int {
	if more > 0 {
		c.n += more // even 0
	}
	return c.n
}

func Wait() { time.Sleep(0) }
`

func mutateCounter(t *testing.T, edits ...catalogue.Edit) (string, error) {
	s := stages.Stage{Dir: t.TempDir()}
	require.NoError(t, stages.WriteFile(s.Dir+"/counter/counter.go", []byte(counter)))

	m, err := New(s, catalogue.Variant{Edits: edits})
	return string(m.Files["counter/counter.go"]), err
}

func TestNew_FindsCodeByTokens(t *testing.T) {
	got, err := mutateCounter(t,
		catalogue.Edit{Pkg: "counter", Decl: "Counter", Context: "n int", New: "last int"},
		catalogue.Edit{Pkg: "counter", Decl: "Counter.Add", Old: "more>0", New: "more >= 0"},
		catalogue.Edit{Pkg: "counter", Decl: "Counter.Add", Old: "more", New: "1"},
		catalogue.Edit{Pkg: "counter", Decl: "Counter.Add", Context: "return", Old: "c.n", New: "c.last"},
	)
	require.NoError(t, err)

	want := strings.NewReplacer(
		"n int // never falls\n", "n    int // never falls\n\tlast int\n",
		"more > 0", "more >= 0",
		"+= more", "+= 1",
		"return c.n", "return c.last",
	).Replace(counter)
	require.Empty(t, cmp.Diff(want, got))
}

func TestNew_StaysInsideDeclaration(t *testing.T) {
	_, err := mutateCounter(t, catalogue.Edit{Pkg: "counter", Decl: "Counter.Add", Old: "time.Sleep(0)"})
	require.EqualError(t, err, "Counter.Add in counter/counter.go doesn't contain this code:\ntime.Sleep(0)")
}

func failedWith(output string) finding {
	events := []toolchain.Event{{Test: "TestVote", Output: output}, {Test: "TestVote", Action: "fail"}}
	return judge(toolchain.TestRun{Events: events}, "TestVote", true)
}

func TestDescribe_ShowsOneBrokenRuleWhole(t *testing.T) {
	f := failedWith(`
    vote_test.go:12: failure record: {"Rule":"one vote per term","Given":"voter  n1","Problem":"it voted twice"}
    vote_test.go:12: its text
    cluster_test.go:7: the trace
panic: deadlock
`)

	require.Empty(t, cmp.Diff(`TestVote: caught
    ✗ one vote per term
        voter  n1
      it voted twice
TestVote: caught
    ✗ one vote per term
      ...
`, describe([]finding{f, f})))
}

func TestJudge_CutsLongSituation(t *testing.T) {
	rows := strings.Repeat(`a row\n`, 1000)
	f := failedWith(`    vote_test.go:12: failure record: {"Rule":"a rule","Given":"` + rows + `"}
    vote_test.go:12: its text
`)
	require.Len(t, f.situation, maxSituation+1)
}

func TestDescribe_ShowsOutputThatItCannotInterpret(t *testing.T) {
	for _, output := range []string{
		"=== RUN   TestVote\n[vote_test.go] n1 starts\n[vote_test.go] it voted twice\n",
		"    vote_test.go:12: it voted twice\n    harness_test.go:7: n1 stops\n",
		"    vote_test.go:12: it voted twice\npanic: deadlock: all goroutines in bubble are blocked\n",
		"    vote_test.go:12: " + strings.Repeat("a frame of a stack\n        ", 1000) + "it voted twice\n",
	} {
		text := describe([]finding{failedWith(output)})
		require.Contains(t, text, "it voted twice")
		require.Less(t, strings.Count(text, "\n"), 3*maxSituation)
	}
}

func TestDescribe_PrefersRuleToRawOutput(t *testing.T) {
	raw := failedWith("something went wrong\n")
	broken := failedWith(`failure record: {"Rule":"one vote per term","Problem":"it voted twice"}`)
	require.Contains(t, describe([]finding{raw, broken}), "it voted twice")
}

func TestNew_ChangesSharedCode(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, stages.WriteFile(root+"/common/node/counter/counter.go", []byte(counter)))

	edit := catalogue.Edit{Pkg: "node/counter", Decl: "Counter.Add", Old: "more > 0", New: "true"}
	m, err := New(stages.Stage{Dir: root + "/stage0"}, catalogue.Variant{Edits: []catalogue.Edit{edit}})
	require.NoError(t, err)
	require.Contains(t, string(m.Files["../common/node/counter/counter.go"]), "if true {")
}

func TestTrials_SharedBugIsTriedOnce(t *testing.T) {
	w := stages.Workbook{Root: t.TempDir(), Stages: []stages.Stage{{Number: 0}, {Number: 1}, {Number: 2}}}
	const text = `
== shared
Text.
test node/counter TestAdd
in node/counter Counter.Add
== tested_in_stage
Text.
test server TestAdd
in node/counter Counter.Add
`
	require.NoError(t, stages.WriteFile(w.Root+"/common/course/bugs/0-first.txt", []byte(text)))
	bugs, err := catalogue.Load(w)
	require.NoError(t, err)

	trials, err := Trials(bugs, w.Stages[1:])
	require.NoError(t, err)
	var got []string
	for _, trial := range trials {
		got = append(got, fmt.Sprint(trial.stage.Number, " ", trial.name))
	}
	require.Equal(t, []string{"1 shared", "1 tested_in_stage", "2 tested_in_stage"}, got)
}
