package host

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGrowthPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name               string
		live, withPointers uint64
		want               int
	}{
		{"an empty heap", 0, 0, 100},
		{"a small heap", 8 * mib, 0, 100},
		{"many small keys", 1000 * mib, 400 * mib, 100},
		{"a mixture", 1000 * mib, 100 * mib, 40},
		{"long values", 80 * mib, mib, 20},
		{"many long values", 1000 * mib, mib, 10},
	} {
		require.Equal(t, c.want, growthPercent(c.live, c.withPointers), c.name)
	}
}

// The setting belongs to the whole process, so each case runs this test again in a process of its own.
func TestLimitGarbage_UsersSettingWins(t *testing.T) {
	if want := os.Getenv("WANT_GOGC"); want != "" {
		requirePercentWithLongValues(t, want)
		return
	}

	for setting, want := range map[string]string{"GOGC=": "10", "GOGC=50": "50", "GOMEMLIMIT=8GiB": "100"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=", setting, "WANT_GOGC="+want)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", setting, strings.TrimSpace(string(out)))
	}
}

func requirePercentWithLongValues(t *testing.T, want string) {
	values := make([]byte, 200<<20) // never touched, so it takes no real memory
	runtime.GC()

	limitGarbage()
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	isSetTo := func(want string) bool {
		runtime.GC()
		metrics.Read(percent)
		return strconv.FormatUint(percent[0].Value.Uint64(), 10) == want
	}
	require.True(t, isSetTo(want), "GOGC is %d", percent[0].Value.Uint64())
	runtime.KeepAlive(values)

	if want == "10" {
		require.Eventually(t, func() bool { return isSetTo("100") }, time.Minute, time.Millisecond,
			"the setting must follow the heap")
	}
}
