package highlight

import (
	"html/template"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLines_MarksGoAcrossLines(t *testing.T) {
	const code = "if a < 1 { // if\n\n\treturn nil, `x\ny` …\n"

	require.Equal(t, []template.HTML{
		`<span class="go-keyword">if</span> a &lt; <span class="go-literal">1</span> { ` +
			`<span class="go-comment">// if</span>`,
		``,
		"\t" + `<span class="go-keyword">return</span> <span class="go-keyword">nil</span>, ` +
			`<span class="go-literal">` + "`x</span>",
		`<span class="go-literal">` + "y`</span> …",
	}, Lines("go", code))
}
