package host

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClock_CountsLongestTimeThatAnyClockShows(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		name    string
		elapsed reading
		skipped time.Duration
	}{
		{"nothing unusual", reading{monotonic: s, wall: s, boot: s}, 0},
		{"a suspend", reading{monotonic: s, wall: 7 * s, boot: 7 * s}, 6 * s},
		{"a suspend that only the wall clock shows", reading{monotonic: s, wall: 7 * s}, 6 * s},
		{"a suspend that only the boot clock shows", reading{monotonic: s, wall: s, boot: 7 * s}, 6 * s},
		{"the wall clock is set back", reading{monotonic: s, wall: -time.Hour, boot: s}, 0},
		{"the wall clock is set back in a suspend", reading{monotonic: s, wall: -time.Hour, boot: 7 * s}, 6 * s},
	} {
		var c Clock
		r := reading{monotonic: time.Minute, wall: 1000 * time.Hour, boot: time.Hour}
		c.observe(r)

		for times := range time.Duration(3) {
			require.Equal(t, times*test.skipped, c.skipped, test.name)
			r.monotonic += test.elapsed.monotonic
			r.wall += test.elapsed.wall
			r.boot += test.elapsed.boot
			c.observe(r)
		}
	}
}

func TestClock_NowReadsMachinesClocks(t *testing.T) {
	var c Clock
	before := c.Now()

	c.last.wall -= time.Hour // as if that reading had been taken before a suspend

	require.Greater(t, c.Now().Sub(before), 59*time.Minute)
}
