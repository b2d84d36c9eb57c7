package rule

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

// A story is what a test has done so far. All copies of a [T] share it.
type story struct {
	mu   sync.Mutex
	rows []string // a tab ends a column
	log  []string // from Logf
}

// Tell is [New] for a test that tells its story. If it passes, "go test -v" prints the rows of [T.Given] and [Say],
// and then the rule:
//
//	client  sends {"id":1,"op":"put","key":"k","value":"v"}
//	client  closes the connection
//	...
//	✓ a request without its newline isn't executed
func Tell(t testing.TB, rule string) T {
	s := &story{}
	t.Cleanup(func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		if t.Failed() {
			fmt.Fprint(t.Output(), strings.Join(s.log, ""))
		} else if testing.Verbose() {
			fmt.Fprintf(t.Output(), "%s✓ %s\n", table(s.rows), rule)
		}
	})
	return T{TB: t, rule: rule, story: s}
}

// Say adds a row to the story if t tells one, so a helper may call it in any test. A tab ends a column. Say what the
// test has really sent and found, and not what it expects.
func Say(t testing.TB, format string, args ...any) {
	if must, ok := t.(T); ok && must.story != nil {
		must.story.add(&must.story.rows, fmt.Sprintf(format, args...))
	}
}

// Logf keeps the nodes' logs out of a story. They're printed only if the test fails.
func (t T) Logf(format string, args ...any) {
	t.Helper()
	if t.story == nil {
		t.TB.Logf(format, args...)
		return
	}
	t.story.add(&t.story.log, fmt.Sprintf(format, args...)+"\n")
}

func (s *story) add(list *[]string, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, text)
}

// table aligns the columns of rows.
func table(rows []string) string {
	var text strings.Builder
	columns := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(columns, row)
	}
	columns.Flush()
	return text.String()
}
