package raft

import (
	"flag"
	"testing"

	"raftworkbook/common/check/sim"
)

var update = flag.Bool("update", false, "write the golden traces instead of comparing them")

func TestGolden(t *testing.T) { sim.Golden(t, algorithm, "testdata/*.trace", *update) }

// The reasons are in a test of their own, because a correct core may word them differently.
func TestGoldenReasons(t *testing.T) { sim.GoldenReasons(t, algorithm, "testdata/*.trace") }
