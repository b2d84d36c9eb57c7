package book

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	checks "raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/site/layout"
)

const drawn = "flowchart TD\naccDescr: A leads to B.\nA --> B\n"

// build builds the site for a small workbook with a single chapter, whose body is the given Markdown.
func build(t *testing.T, chapter string) (*layout.Site, error) {
	t.Helper()
	files := map[string]string{
		"go.mod":                    "module raftworkbook\n",
		"README.md":                 "# Front\n",
		"notes.md":                  "# Mine\n[dead](nowhere)\n",
		".github/HELP.md":           "# Help\n## Why?\n## Why?\n",
		"stage1-a/README.md":        "# Stage 1: A\n\n" + chapter + "\n",
		"stage1-a/CHANGES.md":       "# Generated\n## 2. The second part\n```diff\n-old\n+new\n```\n## New corner cases\n",
		"stage1-a/raft/log.go":      "package raft\n\nfunc last() {}\n",
		"stage1-a/raft/log_test.go": "package raft\n",
		"common/tool/tool.go":       "package tool\n",
		"common/tool/a.png":         "picture",
		"common/docs/figures/a.svg": "<svg/>",
		checks.DiagramFile(drawn):   `<svg id="d" width="30" height="20"/>`,
	}

	// Use the site's real scripts and style sheets.
	tree := map[string][]byte{}
	for _, dir := range []string{"site/book", "site/layout", "web/player/page"} {
		assets, err := stages.ReadTree("../../" + dir)
		require.NoError(t, err)
		for name, content := range assets {
			tree["common/"+dir+"/"+name] = content
		}
	}
	for name, text := range files {
		tree[name] = []byte(text)
	}

	root := t.TempDir()
	require.NoError(t, stages.WriteTree(root, tree))
	w, err := stages.Open(root)
	require.NoError(t, err)

	site := layout.New(w)
	site.Announce("puzzles/vote.html", "One vote")
	return site, Build(t.Context(), site)
}

func get(t *testing.T, site *layout.Site, path string) *httptest.ResponseRecorder {
	t.Helper()
	handler, err := site.Handler()
	require.NoError(t, err)

	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest("GET", "http://localhost"+path, nil))
	return response
}

// guess returns the Markdown for a guess whose answer is explained by reason.
func guess(reason string) string {
	return "**Guess.** Who?\n\n- `n1` wins\n- `n1`\n\n<details><summary>Answer</summary>\n\n" + reason + "\n</details>"
}

func TestBuild_ConvertsMarkdown(t *testing.T) {
	for _, c := range []struct{ markdown, html string }{
		{"[x](../README.md)", `<a href="../index.html">x</a>`},
		{"[x](..)", `<a href="../index.html">x</a>`},
		{"[x](../.github/HELP.md#why-1)", `<a href="../github/HELP.html#why-1">x</a>`},
		{"[x](../common/tool)", `<a href="../common/tool/listing.html">x</a>`},
		{"[x](raft/log.go#L3)", `<a href="../stage1-a/raft/log.go.html#L3">x</a>`},
		{"[x](CHANGES.md#new-corner-cases)", `<a href="../stage1-a/CHANGES.html#new-corner-cases">x</a>`},
		{"[x](https://raft.github.io)", `<a href="https://raft.github.io">x</a>`},
		{"![x](../common/tool/a.png)", `src="../common/tool/a.png" alt="x">`},
		{"![x](../common/docs/figures/a.svg)", `src="../common/docs/figures/a.svg" alt="x">`},
		{"a\n\n![x](../common/docs/stills/a.png)\n\nb", "<p>a</p>\n<p>b</p>"},
		{"a\n\n<!-- site: omit -->\nb\n\nc", "<p>a</p>\n<p>c</p>"},
		{"## What's `new`?", `<h2 id="whats-new" tabindex="-1">`},
		{"`make read PAGE=puzzles/vote`", `<a href="../puzzles/vote.html">One vote</a>`},
		{"`make read PAGE=stage1-a`", `<a href="../stage1-a/index.html">Stage 1: A</a>`},
		{"`make diff STAGE=1`", `<a href="../stage1-a/CHANGES.html"><code>make diff STAGE=1</code></a>`},
		{"`make diff STAGE=1 PART=required`", `<a href="../stage1-a/CHANGES.html"><code>make diff`},
		{"```\n$ make diff STAGE=1 PART=2\n```", `/CHANGES.html#2-the-second-part">The second part</a>`},
		{"```\n$ a \\\n  b\n<out>\n```", "<kbd>a \\\n  b</kbd>\n<samp>&lt;out&gt;\n</samp></pre>"},
		{"```\n$ a\nOne. Two.\nn1  2\n```", "<samp>One. Two.\n<span class=\"book-columns\">n1  2</span>\n</samp>"},
		{"```\nn1 1 2\n> 3\n```", "<pre tabindex=\"0\" translate=\"no\">n1 1 2\n&gt; 3\n</pre>"},
		{"```\nindex 1  2\nn1    1  9  leader\n```", `★</i></th><td><span class="book-entry t1">t1</span></td>` +
			`<td><span class="book-entry t1">t9</span></td><td translate="yes">leader</td>`},
		{"```\nindex 1  2\nn1    2|    dead\n```", `✕</i></th><td class="book-committed" ` +
			`title="committed up to here"><span class="book-entry t2">t2</span></td><td></td>` +
			`<td translate="yes">dead</td>`},
		{"```\nindex 1\nn1    .\n\nthen index  1\nn1 sends   (3)\n```", `book-named t3">(t3)</span>`},
		{"```\nindex 1\nn1    .\n```", `book-compacted`},
		{"```\nindex 1\nn1    2*\n```", `book-write t2">t2* <small>write</small>`},
		{"```go\nfunc last() {}\n```", `<a href="../stage1-a/raft/log.go.html#L3">raft/log.go:3</a>`},
		{"```\n\ta\n\n\t\tb\n```", ">a\n\n\tb\n</pre>"},
		{guess("**`n1`.** So."), `<li class="book-right"><code>n1</code></li>`},
		{guess("**`n1` wins.** So."), `<div class="book-guess"><p><strong>Guess.`},
		{"```mermaid\n" + drawn + "```", `alt="A leads to B." width="30" height="20"`},
	} {
		site, err := build(t, c.markdown)
		require.NoError(t, err, c.markdown)
		assert.Contains(t, get(t, site, "/stage1-a/").Body.String(), c.html)
	}
}

func TestBuild_SaysWhatIsWrong(t *testing.T) {
	for markdown, want := range map[string]string{
		"[x](gone.go)":                      "stage1-a/README.md: the link gone.go is broken",
		"[x](../..)":                        "is broken",
		"[x](../README.md#gone)":            "README.md has no heading #gone",
		"`make read PAGE=puzzles/gone`":     `unknown page "puzzles/gone"`,
		"`make diff STAGE=1 PART=9`":        `stage1-a/CHANGES.md has no part 9`,
		"`make watch NAME=gone`":            `unknown figure or scene "gone"`,
		"```\nindex 1  2\nn1    1 2\n```":   "put each term below its index",
		"```\nindex 1\n\nn1    1\n```":      "a grid must begin with",
		guess("**`n2`.** So."):              `has no choice "n2"`,
		guess("`n1` wins."):                 "with the right choice in bold",
		"**Guess.** Who?":                   "needs a list of choices",
		"**Guess.** Who?\n\n- a\n- b":       "must follow the choices",
		"```mermaid\nflowchart TD\n```":     "accDescr",
		"```mermaid\n" + drawn + "B\n```\n": "make browser UPDATE=1",
	} {
		_, err := build(t, markdown)
		assert.ErrorContains(t, err, want)
	}
}

func TestBuild_RendersChangesPageButDoesNotIndexIt(t *testing.T) {
	site, err := build(t, "[x](CHANGES.md)")
	require.NoError(t, err)

	page := get(t, site, "/stage1-a/CHANGES.html").Body.String()
	assert.Contains(t, page, `<span class="diff-removed">-old</span>`)
	assert.Contains(t, page, `<span class="diff-added">+new</span>`)
	assert.NotContains(t, get(t, site, "/search-index.js").Body.String(), "Generated")
}

func TestBuild_DoesNotIndexAnswersOrSolutions(t *testing.T) {
	const solution = "<details><summary>Solution</summary>\n\nA spoiler.\n</details>"
	site, err := build(t, guess("**`n1` wins.** A spoiler.")+"\n\nBetween.\n\n"+solution+"\n\nAfter.")
	require.NoError(t, err)

	index := get(t, site, "/search-index.js").Body.String()
	assert.NotContains(t, index, "spoiler")
	assert.Regexp(t, `Who\?[^"]*Between\. +After\.`, index)
}

func TestBuild_LeavesOutNotesAndTests(t *testing.T) {
	site, err := build(t, "[x](raft)")
	require.NoError(t, err)

	assert.Contains(t, get(t, site, "/stage1-a/raft/log.go.html").Body.String(), `id="L3"`)
	for _, path := range []string{"/notes.html", "/stage1-a/raft/log_test.go.html", "/common/tool/tool.go.html"} {
		assert.Equal(t, 404, get(t, site, path).Code, path)
	}
}
