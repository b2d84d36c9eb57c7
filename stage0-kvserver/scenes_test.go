package main

import (
	"testing"

	"raftworkbook/common/lab/labtest"
)

// Each scene runs on this stage's own program, in memory and in virtual time.
func TestScenes(t *testing.T) { labtest.PlayScenes(t, stage, run) }
