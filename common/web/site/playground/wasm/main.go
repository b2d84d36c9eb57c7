//go:build js

// Command wasm is the part of the site that runs in the browser. Only package site can build it.
package main

import (
	"math"
	"syscall/js"
	"time"

	"raftworkbook/common/check/sim"
	"raftworkbook/common/web/site/cores/linked"
)

// main lets the page control a simulated cluster. Times are in milliseconds, and events are in JSON.
func main() {
	cluster := sim.NewCluster(linked.Cores["stage7"])
	next := 0 // the first event that the page doesn't have

	js.Global().Set("simulation", map[string]any{
		// advance(time) returns the events until then that it hasn't returned yet.
		"advance": js.FuncOf(func(_ js.Value, args []js.Value) any {
			var events []byte
			cluster.Advance(duration(args[0]))
			events, next = cluster.JSON(next)
			return string(events)
		}),
		// run(line, time) goes back to this time, and runs a line. After that, advance returns all events again.
		"run": js.FuncOf(func(_ js.Value, args []js.Value) any {
			cluster.Rewind(duration(args[1]))
			cluster.Run(args[0].String())
			next = 0
			return nil
		}),
	})
	select {}
}

// duration is the end of the microsecond that the page shows: what has happened in it is in the past.
func duration(milliseconds js.Value) time.Duration {
	return time.Duration(math.Round(milliseconds.Float()*1000))*time.Microsecond + time.Microsecond - 1
}
