package raft_test

import (
	"flag"
	"testing"

	"raftworkbook/common/check/golden"
)

var update = flag.Bool("update", false, "write the golden traces instead of comparing them")

func TestGolden(t *testing.T) { golden.Run(t, algorithm, "testdata", *update) }

// The reasons are in a test of their own, because a correct core may word them differently.
func TestGoldenReasons(t *testing.T) { golden.RunReasons(t, algorithm, "testdata") }
