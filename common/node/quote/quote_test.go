package quote

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestShort_MarksEveryCut(t *testing.T) {
	for s, want := range map[string]string{
		"":         `""`,
		"abc":      `"abc"`,
		"abcd":     `"abc"...`,
		"...":      `"..."`,
		"ééé":      `"ééé"`,
		"éééé":     `"ééé"...`,
		"a\n\xffb": `"a\n\xff"...`,
	} {
		assert.Equal(t, want, Short(s, 3))
	}
}

func TestPrintable_EscapesAllButLayout(t *testing.T) {
	assert.Equal(t, "a\tb\nc\\x1b[2J\\u202e é", Printable("a\tb\nc\x1b[2J\u202e é"))
}

func TestShell_SurvivesRealShell(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("needs sh")
	}

	for _, s := range []string{
		"", "a/b:1", "it's", "a b", "$HOME `id` \\ * ~ !", "\t'; echo ran #", "\x1b[2J7", "\u0085é\u202e", "a\n", "%s\r",
	} {
		quoted := Shell(s)
		cmd := exec.Command("sh", "-c", "printf '<%s>' "+quoted)
		cmd.Env = append(os.Environ(), "LC_ALL=C")
		out, err := cmd.Output()

		require.NoError(t, err, quoted)
		assert.Equal(t, "<"+s+">", string(out), quoted)
		assert.Equal(t, Printable(quoted), quoted)
		assert.NotContains(t, quoted, "\t", "a pasted tab would start the shell's completion")
	}
}
