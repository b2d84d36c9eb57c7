// Package soak controls the long tests, whose names begin with TestSoak_. They only run if the environment variable
// RAFT_SOAK is set to a positive number. Each number selects a different range of seeds, so a new number explores new
// runs, and the same number repeats the same seeds. A test with several goroutines may still take a different course.
package soak

import (
	"os"
	"strconv"
	"testing"
)

// seedsPerNumber is larger than the number of seeds in any test, so that the ranges don't overlap.
const seedsPerNumber = 1_000_000

// Only skips the test unless RAFT_SOAK is set.
func Only(t testing.TB) {
	t.Helper()
	setting := os.Getenv("RAFT_SOAK")
	if setting == "" {
		t.Skip("takes up to a few minutes; set RAFT_SOAK=1 to run it")
	}
	if number() == 0 {
		t.Fatalf("RAFT_SOAK is %q; set it to a positive number with at most nine digits", setting)
	}
}

// FirstSeed returns the start of the range of seeds that RAFT_SOAK selects. It is 0 if RAFT_SOAK is 1 or isn't set.
func FirstSeed() uint64 {
	if number() == 0 {
		return 0
	}
	return (number() - 1) * seedsPerNumber
}

// number returns the value of RAFT_SOAK, or 0 if it isn't set or isn't valid.
func number() uint64 {
	n, err := strconv.ParseUint(os.Getenv("RAFT_SOAK"), 10, 32)
	if err != nil {
		return 0
	}
	return n
}
