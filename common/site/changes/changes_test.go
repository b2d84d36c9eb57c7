package changes

import (
	"fmt"
	"html"
	"net/url"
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
	t.Run("CornerCasesLinkToTheirTests", func(t *testing.T) {
		link := regexp.MustCompile(`(changes/5/\d+.html)#([^"]*)">Test`)
		matches := link.FindAllStringSubmatch(string(files["changes/5/index.html"]), -1)
		require.NotEmpty(t, matches)
		for _, match := range matches {
			id, err := url.PathUnescape(match[2])
			require.NoError(t, err)
			require.Contains(t, string(files[match[1]]), `id="`+id+`"`)
		}
	})
	t.Run("PartLinksToChapterAndSource", func(t *testing.T) {
		page := string(files["changes/5/2.html"])
		require.Contains(t, page, `stage5-election/index.html#a-leader-that-lost-its-majority">Read why`)
		require.Contains(t, page, "<code>checkQuorum</code> makes it step down")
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
	for i, stage := range w.Stages[1:] {
		step, err := diff.Read(w, w.Stages[i], stage, diff.IsTestCode)
		require.NoError(t, err)

		for n, part := range step.Parts {
			name := fmt.Sprintf("changes/%d/%d.html", stage.Number, n+1)
			require.Empty(t, cmp.Diff(changesOf(part), shownChanges(string(files[name]))), name)
		}
	}
}

// changesOf returns the changed lines of a part that aren't blank, as "raft/log.go 12 + text".
func changesOf(part diff.Part) []string {
	var changes []string
	for _, file := range part.Files {
		for _, piece := range file.Pieces {
			for _, l := range slices.Concat(piece.Hunks...) {
				switch l.Kind {
				case diff.Removed:
					changes = append(changes, fmt.Sprintf("%s %d − %s", file.Path, l.Before+1, l.Text))
				case diff.Added:
					changes = append(changes, fmt.Sprintf("%s %d + %s", file.Path, l.After+1, l.Text))
				}
			}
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

// shownChanges is changesOf for a page.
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
