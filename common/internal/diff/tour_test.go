package diff

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

// An example is a workbook of two stages, each of which consists of the file a.go.
type example struct{ before, after, outline string }

func (e example) open(t *testing.T) stages.Workbook {
	root := t.TempDir()
	require.NoError(t, stages.WriteTree(root, map[string][]byte{
		"go.mod":                      []byte("module raftworkbook\n\ngo 1.26\n"),
		"stage0-a/a.go":               []byte("package a\n" + e.before),
		"stage1-b/a.go":               []byte("package a\n" + e.after),
		"common/course/steps/1-b.txt": []byte(e.outline),
	}))

	w, err := stages.Open(filepath.Join(root, "stage1-b"))
	require.NoError(t, err)
	return w
}

// listings returns the code of each passage, as "make diff" prints it. It requires the outline to fit the code.
func (e example) listings(t *testing.T) []string {
	w := e.open(t)
	tour, err := readTour(w, w.Stages[0], w.Stages[1])
	require.NoError(t, err)
	require.Empty(t, tour.problems)

	var listings []string
	for section := range tour.sections {
		p := &printer{}
		for _, file := range tour.passage(section).Files {
			p.block(file.Pieces)
		}
		listings = append(listings, "\n"+p.String())
	}
	return listings
}

func (e example) problems(t *testing.T) string {
	return strings.Join(Problems(t.Context(), e.open(t)), "\n")
}

// twoSteps returns an outline that shows a.go, and then the quoted code of f.
func twoSteps(quotes string) string {
	return "== One\nFirst.\nin a.go\n\nSecond.\nin a.go f\n" + quotes + "\n"
}

const guarded = `
import "strings"

// f counts. It also
// checks.
//
// A paragraph.
func f(s string) int {
	// Empty is special.
	if s == "" {
		return 0
	}

	n := 1

	n += strings.Count(s, " ")

	if n > 9 {
		n = 9
	} else if n > 5 {
		n = 5
	} else {
		n++
	}

	switch n {
	case 1:
		n++

	// Two is special.
	case 2:
		n++

		println()
	}
	return n
}
`

func TestTour_HoldsBackQuotedCode(t *testing.T) {
	for name, c := range map[string]struct{ quotes, gone, left string }{
		"first statement":   {`+ if s == ""`, "Empty", "int {\n\tn := 1\n"},
		"paragraph of code": {"+ n += strings", "Count", "\tn := 1\n\n\tif n > 9"},
		"middle branch":     {"+ else if", "n > 5", "\t\tn = 9\n\t} else {\n"},
		"last branch":       {"+ else {", "else {", "\t\tn = 5\n\t}\n"},
		"first case":        {"+ case 1", "case 1", "\tswitch n {\n\t// Two"},
		"last case":         {"+ case 2", "Two", "\tcase 1:\n\t\tn++\n\t}\n"},
		"end of a case":     {"+ println()", "println", "\tcase 2:\n\t\tn++\n\t}\n"},
		"one of several":    {"+ n++ (3 of 3)", "2:\n\t\tn++", "\tcase 2:\n\t\tprintln()\n"},
		"sentence":          {"+ // It also checks", "checks", "\n// f counts.\n//\n// A paragraph.\n"},
		"paragraph":         {"+ // A paragraph", "paragraph", "// checks.\nfunc f"},
		"whole comment":     {"+ // f counts", "paragraph", "\nfunc f"},
		"comment and start": {"+ // f counts\n+ if s ==", "Empty", "int {\n\tn := 1\n"},
		"stand-in":          {"+ if n > 9\n~ n = min(n, 9)", "else", "\n\n\tn = min(n, 9)\n\n\tswitch"},
		"stand-in for head": {"+ if n > 9\n~ if n > 8 {", "n > 9", "\tif n > 8 {\n\t\tn = 9\n"},
	} {
		t.Run(name, func(t *testing.T) {
			listings := example{after: guarded, outline: twoSteps(c.quotes)}.listings(t)
			require.NotContains(t, listings[0], c.gone)
			require.Contains(t, listings[0], c.left)
			require.Contains(t, listings[1], "@@ f @@")
		})
	}
}

func TestTour_PlacesNewLinesInTheirBlocks(t *testing.T) {
	listings := example{after: guarded, outline: twoSteps("+ println()")}.listings(t)
	require.Equal(t, `
@@ f @@
 func f(s string) int {
 	...
 	switch n {
 	...
 	case 2:
 		n++
+
+		println()
 	}
 	return n
 }
`, listings[1])
}

func TestTour_GrowsStatementInsideAnother(t *testing.T) {
	outline := twoSteps("+ case 2") + "\nThird.\nin a.go f\n+ println()\n"
	listings := example{after: guarded, outline: outline}.listings(t)
	require.Contains(t, listings[1], "+\n+\t// Two is special.\n+\tcase 2:\n+\t\tn++\n \t}\n")
	require.Contains(t, listings[2], " \t\tn++\n+\n+\t\tprintln()\n")
}

func TestTour_ReplacesStandInThatArrivedLate(t *testing.T) {
	outline := twoSteps(`+ if s == ""`) + "\nThird.\nin a.go f\n+ if s ==\n~ if len(s) == 0 {\n"
	listings := example{after: guarded, outline: outline}.listings(t)
	require.NotContains(t, listings[0], "return 0")
	require.Contains(t, listings[1], "+\tif len(s) == 0 {\n+\t\treturn 0\n")
	require.Contains(t, listings[2], "-\tif len(s) == 0 {\n+\t// Empty is special.\n+\tif s == \"\" {\n \t\treturn 0\n")
}

func TestTour_HoldsBackFieldsAndRealignsTheRest(t *testing.T) {
	const code = `
type T struct {
	match      int
	matchIndex int // later
}

func f() T {
	return T{
		match:      1,
		matchIndex: 2,
	}
}
`
	listings := example{after: code, outline: twoSteps("+ matchIndex\nin a.go T\n+ matchIndex")}.listings(t)
	require.Equal(t,
		"\ntype T struct {\n\tmatch int\n} // ... more below\n\nfunc f() T {\n\treturn T{\n\t\tmatch: 1,\n\t}\n} // ... more below\n", listings[0])

	problems := example{after: code, outline: twoSteps("+ match\nin a.go T\n+ matchIndex")}.problems(t)
	require.Contains(t, problems, `"matchIndex: 2," uses the field matchIndex, which is held back until line 5`)
}

func TestTour_GrowsFunctionOfPreviousStage(t *testing.T) {
	e := example{
		before: "func f(n int) {\n\tn = 1\n\tprint(n)\n\tprint(0)\n}\n",
		after:  "func f(n int) {\n\tif n > 1 {\n\t\tn = 1\n\t}\n\tn++\n\n\tprint(n)\n}\n",
	}

	e.outline = twoSteps("+ if n > 1\n- print(0)")
	require.Equal(t, []string{
		"\n@@ f @@ more below\n func f(n int) {\n \tn = 1\n+\tn++\n+\n \tprint(n)\n \tprint(0)\n }\n",
		"\n@@ f @@\n func f(n int) {\n-\tn = 1\n+\tif n > 1 {\n+\t\tn = 1\n+\t}\n" +
			" \tn++\n\n \tprint(n)\n-\tprint(0)\n }\n",
	}, e.listings(t))
}

func TestTour_KeepsFunctionOfPreviousStageTidy(t *testing.T) {
	e := example{
		before:  "// A.\n//\n// C.\nfunc f() {\n\tfor {\n\t}\n\tprint(0)\n}\n",
		after:   "// A.\n//\n// B.\n//\n// C.\nfunc f() {\n\t_ = []int{}\n\tprint(1)\n\tprint(0)\n\n\tprint(2)\n}\n",
		outline: "== One\nFirst.\nin a.go f\n+ // B\n+ _ =\n+ print(2)\n\nSecond.\nin a.go\n",
	}

	first := e.listings(t)[0]
	require.Contains(t, first, " //\n+// B.\n+//\n // C.\n")
	require.Contains(t, first, " \tprint(0)\n+\n+\tprint(2)\n")
	require.NotContains(t, first, "\n-", "the old loop must not lose just its closing brace")
}

func TestTour_StandInReplacesLinesOfPreviousStage(t *testing.T) {
	e := example{
		before:  "// f prints.\nfunc f(n int) {\n\tif n > 0 {\n\t\tprint(n)\n\t}\n}\n",
		after:   "// f prints. It's picky.\nfunc f(n int) {\n\tif n > 2 {\n\t\tprint(n)\n\t}\n}\n",
		outline: twoSteps("+ if n > 2\n~ if n > 1 {\n+ // It's picky"),
	}

	const rest = " \t\tprint(n)\n \t}\n }\n"
	require.Equal(t, []string{
		"\n@@ f @@ more below\n func f(n int) {\n-\tif n > 0 {\n+\tif n > 1 {\n" + rest,
		"\n@@ f @@\n-// f prints.\n+// f prints. It's picky.\n func f(n int) {\n-\tif n > 1 {\n+\tif n > 2 {\n" + rest,
	}, e.listings(t))
	require.Empty(t, e.problems(t))
}

func TestTour_ContextDoesNotEndByOpeningBlock(t *testing.T) {
	listings := example{after: guarded, outline: twoSteps("+ // A paragraph\n+ case 2")}.listings(t)
	require.Contains(t, listings[1], " func f(s string) int {\n \t...\n \tswitch n {\n")
}

func TestTour_RecapShowsDeclarationAsItStands(t *testing.T) {
	outline := "== One\nFirst.\nin a.go\n\nAgain.\nrecap a.go f\n+ // A paragraph\n\nLast.\nin a.go f\n+ case 2\n"
	listings := example{after: guarded, outline: outline}.listings(t)
	require.Equal(t, strings.Replace(listings[0], "checks.\n", "checks.\n//\n// A paragraph.\n", 1), listings[1])
}

func TestTour_TracingLeavesNoFunctionUnfinished(t *testing.T) {
	const code = "\nfunc f() {\n\tr.because(\"why\")\n\trd.Because = r.reasons\n\n\tr.step()\n}\n"
	for quote, want := range map[string]string{
		"r.because(":   "",
		"rd.Because =": "",
		"r.step(":      "more in optional part 2",
	} {
		outline := "== One\nA.\nin a.go\n# Optional\n== Two\nB.\nin a.go f\n+ " + quote + "\n"
		w := example{after: code, outline: outline}.open(t)
		step, err := Read(w, w.Stages[0], w.Stages[1], noExtras)
		require.NoError(t, err)

		pieces := step.Parts[0].files()[0].Pieces
		require.Equal(t, want, pieces[len(pieces)-1].sequel, quote)
	}
}

func TestTour_SaysWhereListingIsCompleted(t *testing.T) {
	const outline = "== One\nA.\nin a.go\n\n" +
		"== Two\nB.\nin a.go f\n+ case 1\n\nC.\nin a.go f\n+ case 2\n" +
		"# Optional\n== Three\nD.\nin a.go f\n+ else if\n\nE.\nin a.go f\n+ else {\n\nF.\nin a.go f\n+ // A paragraph\n"
	w := example{after: guarded, outline: outline}.open(t)
	step, err := Read(w, w.Stages[0], w.Stages[1], noExtras)
	require.NoError(t, err)

	var captions []string
	for _, part := range step.Parts {
		for _, file := range part.files() {
			captions = append(captions, file.Pieces[0].sequel)
		}
	}
	require.Equal(t, []string{
		"grows until part 2",
		"more below",
		"more in optional part 3",
		"more below",
		"", // only a comment is missing
		"",
	}, captions)
}

func TestProblems_ExplainsBadOutline(t *testing.T) {
	for quotes, want := range map[string]string{
		"+ if n > 8":                    "line 7: in f, \"if n > 8\" matches nothing that the stage adds",
		"+ if n > 7":                    "The closest matches are:\n\tif n > 9 {",
		"+ n++":                         `or end the quote with "(1 of 3)"`,
		"+ n++ (1 of 2)":                "has 3 matches",
		"+ n++ (4 of 3)":                "has 3 matches",
		"- n++":                         "the stage removes no statement",
		"+ case 1\n+ case 1:":           "selects the same code as another quote",
		"+ // A paragraph\n~ // B.":     "can't have a stand-in",
		"~ n++":                         `a stand-in goes below the "+" line`,
		"+ case 1\nin a.go g\n+ n++":    "a.go has no declaration g",
		"+ case 1\nin a.go f g\n+ n++":  "must name exactly one declaration",
		"+ case 1\nrecap a.go f\n+ n++": "a recap can only add comments",
		"+ case 1\nrecap a.go":          "a recap must name its declarations",
		"+ case 1\n\nSee part 1.":       `the number in "part 1" can go stale`,
		"+ case 1\n\nSee part [[Two]].": "[[Two]] must match the title of one part",

		"+ println()\n\nThird.\nin a.go f\n+ case 2": "is inside a statement that only arrives later",

		"+ n := 1":                             "line 2: f doesn't compile as this passage leaves it: undefined: n",
		"+ return n":                           "missing return",
		"+ n += strings\n~ m := 1":             `declared and not used: m, at "m := 1"`,
		"+ n += strings\n~ n = (":              "doesn't compile",
		"+ n += strings\n~ n = strings.Len(s)": "undefined: strings.Len",
	} {
		t.Run(quotes, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, example{after: guarded, outline: twoSteps(quotes)}.problems(t), want)
		})
	}
}

func TestProblems_RequiresDeclarationBeforeItsSteps(t *testing.T) {
	e := example{after: guarded, outline: "== One\nA.\nin a.go f\n+ case 1\nrecap a.go f\n\nB.\nin a.go\n"}
	require.Contains(t, e.problems(t), "comes before the declaration itself")
	require.Contains(t, e.problems(t), "there's nothing to recap")
}

func TestProblems_JudgesRequiredPartsByTheVersionsShown(t *testing.T) {
	e := example{after: "func f() {\n\tprint()\n\ttune(1)\n}\n\nfunc tune(int) {}\n"}
	const outline = "== One\nA.\nin a.go f\n# Optional\n== Two\nB.\nin a.go tune\n"
	const problem = "part 1 uses tune from a.go, which only appears in optional part 2"

	e.outline = outline
	require.Contains(t, e.problems(t), problem)

	e.outline = outline + "in a.go f\n+ tune(1)\n"
	require.Empty(t, e.problems(t))

	e.outline += "~ tune(0)\n"
	require.Contains(t, e.problems(t), problem)
}

func TestProblems_AcceptsOutdatedLinesBehindEllipsis(t *testing.T) {
	e := example{
		before: "type T int\n\nfunc (t T) old() int { return 0 }\n\n" +
			"func f(t T) {\n\tn := t.old()\n\tprint(n)\n}\n",
		after: "type T int\n\nfunc (t T) new() int { return 1 }\n\n" +
			"func f(t T) {\n\tn := t.new()\n\tprint(n)\n\tn++\n}\n",
		outline: "== One\nA.\nin a.go\n\nB.\nin a.go f.old f.new\n",
	}
	require.Empty(t, e.problems(t))

	e.outline = twoSteps("+ n := t.new()") // now the first version shows the old line
	require.Contains(t, e.problems(t), "t.old undefined")
}

func TestWrap_KeepsCommandOnOneLine(t *testing.T) {
	require.Equal(t, "Try\n`make bug NAME=x`.", wrap("Try `make\nbug NAME=x`.", 18))
}
