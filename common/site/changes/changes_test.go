package changes

import (
	"fmt"
	"html"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/site/layout"
)

func TestBuild(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)
	site := layout.New(w)
	require.NoError(t, Build(t.Context(), site))

	dir := t.TempDir()
	require.NoError(t, site.Write(dir))
	files, err := stages.ReadTree(dir)
	require.NoError(t, err)

	t.Run("ShowsEveryChangeOfMakeDiff", func(t *testing.T) { testShowsEveryChange(t, w, files) })
	t.Run("LinksHaveTheirAnchors", func(t *testing.T) { testLinks(t, files) })
	t.Run("PathsDifferInMoreThanCase", func(t *testing.T) { // as on macOS they must
		seen := map[string]bool{}
		for name := range files {
			require.False(t, seen[strings.ToLower(name)], name)
			seen[strings.ToLower(name)] = true
		}
	})
	t.Run("PartLinksToChapterAndSource", func(t *testing.T) {
		page := string(files["changes/5/2.html"])
		require.Contains(t, page, `stage5-election/index.html#a-leader-that-lost-its-majority">Read why`)
		require.Contains(t, page, "<li>TestCheckQuorum_LateRepliesCount</li>")
		require.Contains(t, string(files["changes/5/4.html"]), `stage5-election/index.html">Read the chapter`)

		match := regexp.MustCompile(`(stage5-election/raft/raft.go).html#L(\d+)`).FindStringSubmatch(page)
		require.NotNil(t, match)
		source, err := os.ReadFile(path.Join(w.Root, match[1]))
		require.NoError(t, err)
		number, _ := strconv.Atoi(match[2])
		require.Contains(t, strings.Split(string(source), "\n")[number-1], "checkedRound")
	})
}

// The page of each part shows the changed lines that "make diff" prints for it, no others, and none of them folded.
func testShowsEveryChange(t *testing.T, w stages.Workbook, files map[string][]byte) {
	for _, stage := range w.Stages[1:] {
		var out strings.Builder
		require.NoError(t, diff.Show(w, &out, diff.Options{Stage: strconv.Itoa(stage.Number), Tests: true}))

		parts := strings.Split(out.String(), "\n== Part ")[1:]
		require.NotEmpty(t, parts)
		for i, printed := range parts {
			name := fmt.Sprintf("changes/%d/%d.html", stage.Number, i+1)
			require.Empty(t, cmp.Diff(printedChanges(t, printed), shownChanges(string(files[name]))), name)
		}
	}
}

// printedChanges returns the changed lines of a unified diff that aren't blank, as "raft/log.go 12 + text".
func printedChanges(t *testing.T, printed string) []string {
	var changes []string
	var file string
	var before, after, length int // the numbers of the next line; length isn't used

	for line := range strings.SplitSeq(printed, "\n") {
		switch {
		case strings.HasPrefix(line, "--- stage"), strings.HasPrefix(line, "+++ stage"):
			_, file, _ = strings.Cut(line, "/")
		case strings.HasSuffix(line, " "+os.DevNull):
		case strings.HasPrefix(line, "@@"):
			_, err := fmt.Sscanf(line, "@@ -%d,%d +%d,", &before, &length, &after)
			require.NoError(t, err)
		case strings.HasPrefix(line, "-"):
			changes = append(changes, fmt.Sprintf("%s %d − %s", file, before, line[1:]))
			before++
		case strings.HasPrefix(line, "+"):
			changes = append(changes, fmt.Sprintf("%s %d + %s", file, after, line[1:]))
			after++
		default:
			before++
			after++
		}
	}
	return sortedWithoutBlanks(changes)
}

var (
	foldedRun   = regexp.MustCompile(`(?s)<details>.*?</details>`)
	fileHeading = regexp.MustCompile(`<summary><h2>(.*)</h2>`)
	changedLine = regexp.MustCompile(`<(?:del|ins) .*<i>(.*)</i><code>(.*)</code>`)
	tag         = regexp.MustCompile(`<[^>]*>`)
)

// shownChanges is printedChanges for a page.
func shownChanges(page string) []string {
	var changes []string
	var file string
	for line := range strings.Lines(foldedRun.ReplaceAllString(page, "")) {
		if match := fileHeading.FindStringSubmatch(line); match != nil {
			file = match[1]
		}
		if match := changedLine.FindStringSubmatch(line); match != nil {
			text := html.UnescapeString(tag.ReplaceAllString(match[2], ""))
			changes = append(changes, file+" "+match[1]+" "+text)
		}
	}
	return sortedWithoutBlanks(changes)
}

func sortedWithoutBlanks(changes []string) []string {
	slices.Sort(changes)
	return slices.DeleteFunc(changes, func(c string) bool { return strings.HasSuffix(c, " ") })
}

var ownLink = regexp.MustCompile(`href="(?:\.\./)*(changes/[^"#]*)#(\w+)"`)

// Pieces and versions link to each other by anchors.
func testLinks(t *testing.T, files map[string][]byte) {
	links := 0
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, match := range ownLink.FindAllStringSubmatch(string(files[name]), -1) {
			found := strings.Contains(string(files[match[1]]), ` id="`+match[2]+`"`)
			require.True(t, found, "%s has %s", name, match[0])
			links++
		}
	}
	require.NotZero(t, links)
}

func TestVersions_AgreeWithTheParts(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)
	steps, err := readSteps(w)
	require.NoError(t, err)
	histories, err := readHistories(w)
	require.NoError(t, err)
	link(steps, histories)

	for _, h := range histories {
		for _, v := range h.Versions[1:] {
			isUnchanged := v.Verdict() == "unchanged"
			require.Equal(t, isUnchanged, v.Piece == nil, "%s in stage %d", h.Name(), v.Stage.Number)
		}
	}
}

func TestHistories_FollowMovesAndRenames(t *testing.T) {
	const body = "() {\n\tone()\n\ttwo()\n\tthree()\n}\n"
	const never = "func never() {}\n"
	w := workbookOf(t,
		map[string]string{"p/a.go": "func old" + body + never},
		map[string]string{"p/a.go": never, "p/b.go": "func old" + body},
		map[string]string{"p/a.go": never, "p/b.go": "func (t T) renamed" + body},
		map[string]string{"p/a.go": never, "p/b.go": "func unrelated() {\n}\n", "q/b.go": "func f" + body},
		map[string]string{"p/a.go": never},
	)

	histories, err := readHistories(w)
	require.NoError(t, err)
	require.Len(t, histories, 1)

	var got []string
	for _, v := range histories[0].Versions {
		got = append(got, v.Verdict()+" "+v.Function().Path+" "+v.Function().Name)
	}
	want := []string{"new p/a.go old", "unchanged p/b.go old", "changed p/b.go T.renamed", "removed p/b.go T.renamed"}
	require.Equal(t, want, got)
}

// workbookOf returns a workbook with a stage for each set of files. They get a package clause.
func workbookOf(t *testing.T, trees ...map[string]string) stages.Workbook {
	var w stages.Workbook
	for i, tree := range trees {
		s := stages.Stage{Number: i, Dir: t.TempDir()}
		for name, code := range tree {
			require.NoError(t, stages.WriteFile(path.Join(s.Dir, name), []byte("package p\n"+code)))
		}
		w.Stages = append(w.Stages, s)
	}
	return w
}

func TestBlocks_PairLinesAndMarkWords(t *testing.T) {
	lines := highlightLines([]diff.Line{
		{Kind: diff.Removed, Text: `send(to, "a < b")`},
		{Kind: diff.Added, Text: `check()`},
		{Kind: diff.Added, Text: `send(to, term, "a > b")`},
	})

	var got [][]string
	for _, b := range blocks(lines) {
		var row []string
		for _, l := range slices.Concat(b.Old, b.New) {
			row = append(row, string(l.HTML))
		}
		got = append(got, row)
	}

	want := [][]string{
		{`check()`},
		{
			`send(to, <span class="go-literal">&#34;a <mark>&lt;</mark> b&#34;</span>)`,
			`send(to, <mark>term, </mark><span class="go-literal">&#34;a <mark>&gt;</mark> b&#34;</span>)`,
		},
	}
	require.Empty(t, cmp.Diff(want, got))
}
