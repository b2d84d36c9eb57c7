//go:build js

// Command wasm is the part of the playground that runs in the browser. Only package cores can build it.
package main

import (
	"math"
	"strconv"
	"syscall/js"
	"time"

	"raftworkbook/common/check/sim"
	"raftworkbook/common/site/cores/linked"
)

// main lets the page control a simulated cluster. simulation.js describes the functions, as the type Program.
func main() {
	var cluster *sim.Cluster
	checkpoints := map[int]*sim.Checkpoint{}

	js.Global().Set("simulation", map[string]any{
		"start": procedure(func(stage js.Value) {
			cluster = sim.NewCluster(linked.Cores["stage"+strconv.Itoa(stage.Int())], stage.Int())
		}),
		"advance": procedure(func(until js.Value) { cluster.Advance(duration(until)) }),
		"run":     procedure(func(line js.Value) { cluster.Run(line.String()) }),
		"events":  js.FuncOf(func(js.Value, []js.Value) any { return string(cluster.Events()) }),

		"save":    procedure(func(id js.Value) { checkpoints[id.Int()] = cluster.Checkpoint() }),
		"restore": procedure(func(id js.Value) { checkpoints[id.Int()].Restore() }),
		"forget":  procedure(func(id js.Value) { delete(checkpoints, id.Int()) }),
	})
	select {}
}

// procedure is a function for JavaScript with one argument and no result.
func procedure(do func(js.Value)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		do(args[0])
		return nil
	})
}

// duration is the end of the microsecond that the page shows: what has happened in it is in the past.
func duration(milliseconds js.Value) time.Duration {
	return time.Duration(math.Round(milliseconds.Float()*1000))*time.Microsecond + time.Microsecond - 1
}
