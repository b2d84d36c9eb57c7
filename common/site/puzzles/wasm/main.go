//go:build js

// Command wasm plays the puzzles in the browser.
package main

import (
	"encoding/json"
	"syscall/js"

	"raftworkbook/common/site/puzzles/game"
)

func main() {
	js.Global().Set("playPuzzle", js.FuncOf(play))
	select {}
}

// play takes a setup and moves, and returns their outcome. Both are in JSON.
func play(_ js.Value, args []js.Value) any {
	var request struct {
		Setup game.Setup
		Moves []string
	}
	if err := json.Unmarshal([]byte(args[0].String()), &request); err != nil {
		panic(err) // a mistake in the page
	}

	outcome, err := json.Marshal(request.Setup.Play(request.Moves))
	if err != nil {
		panic(err) // impossible: it's plain data
	}
	return string(outcome)
}
