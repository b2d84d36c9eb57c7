package rule

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test runs itself in another process, where one of three combinations fails.
func TestTry_NamesFailureThatCanBeRunAlone(t *testing.T) {
	if os.Getenv("RULE_TRY_CHILD") != "" {
		for _, name := range []string{"a, then b", "a", "b, then a"} {
			Try(t, name, func(t *testing.T) {
				fmt.Printf("<%s>\n", name)
				require.NotEqual(t, "a", name)
			})
		}
		return
	}

	t.Setenv("RULE_TRY_CHILD", "1")
	self, err := os.Executable()
	require.NoError(t, err)
	run := func(pattern string, want ...string) string {
		out, err := exec.Command(self, "-test.v", "-test.run", pattern).Output()
		require.Error(t, err)
		require.Equal(t, want, regexp.MustCompile(`<[ab].*>`).FindAllString(string(out), -1))
		return string(out)
	}

	out := run(t.Name(), "<a, then b>", "<a>")
	require.NotContains(t, out, "a,_then_b", "a combination must not be a subtest")
	require.Contains(t, out, "The combination: a\n")
	require.Contains(t, out, "use go test with: -run '"+t.Name()+"/^a$'")

	run(t.Name()+"/^a$", "<a>")
	run(t.Name()+"/", "<a, then b>", "<a>", "<b, then a>")
}
