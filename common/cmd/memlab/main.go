// Memlab is a stage's command "lab" in memory and in virtual time. Time stands still while it waits for a line.
//
//	memlab 5 -scene stage5-election/scenes/leader-killed.scene
//	memlab 5-vote_is_not_saved < lines
//
// As WebAssembly, it takes its lines from a page of the site. Package linker builds it, with the stages that a tool
// needs.
package main

import (
	"log"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"

	"raftworkbook/common/lab/inmem"
)

// programs are the linked stages, by names that begin with their number.
var programs = map[string]inmem.Program{}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 || programs[os.Args[1]] == nil {
		log.Fatalf("this lab has only these stages and bugs: %v", slices.Sorted(maps.Keys(programs)))
	}
	name, args := os.Args[1], os.Args[2:]
	debug.SetGCPercent(400) // a lab has a small heap and much garbage

	inVirtualTime(func() {
		machine := inmem.New(programs[name], inmem.Seed())
		os.Exit(runLab(machine, int(name[0]-'0'), args))
	})
}

// inVirtualTime runs f as a test, because only a test can have virtual time.
func inVirtualTime(f func()) {
	os.Args = os.Args[:1] // they aren't flags for tests
	test := func(t *testing.T) { synctest.Test(t, func(*testing.T) { f() }) }
	all := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "lab", F: test}}, nil, nil)
}
