package rule

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

// A story records what a test has done so far. All copies of a [T] share the same story.
type story struct {
	mu   sync.Mutex
	rows []string // table rows with tab-separated columns
	log  []string // the lines passed to Log and Logf
}

// Tell is like [New], but also records what the test does. If the test passes, "go test -v" prints the rows from
// [T.Given] and [Say], followed by the rule:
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

// Say adds a row of tab-separated columns to the test's story. It does nothing unless t came from [Tell], so helpers
// can call it in any test. The row should describe what actually happened, rather than what the test expects.
func Say(t testing.TB, format string, args ...any) {
	if must, ok := t.(T); ok && must.story != nil {
		must.story.add(&must.story.rows, fmt.Sprintf(format, args...))
	}
}

// Logf logs a message. In a test that began with [Tell], the message is printed only on failure, so that the nodes'
// logs don't clutter the story.
func (t T) Logf(format string, args ...any) {
	t.Helper()
	if t.story == nil {
		t.TB.Logf(format, args...)
		return
	}
	t.story.add(&t.story.log, fmt.Sprintf(format, args...)+"\n")
}

// Log is like [T.Logf], but formats its arguments as Println does.
func (t T) Log(args ...any) {
	t.Helper()
	t.Logf("%s", strings.TrimSuffix(fmt.Sprintln(args...), "\n"))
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
