package modelcheck

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"raftworkbook/common/check/core"
)

// Serve reads Bounds from standard input, explores, and writes the Result to standard output, both as JSON. The command
// that a reader starts runs it inside of a stage's tests, because only they have the adapter.
func Serve(a core.Algorithm) error {
	var b Bounds
	if err := json.NewDecoder(os.Stdin).Decode(&b); err != nil {
		return err
	}

	if b.Nodes < 1 || b.Nodes > maxNodes {
		return fmt.Errorf("the bound Nodes is %d; it must be from 1 to %d", b.Nodes, maxNodes)
	}
	if b.InFlight < 1 || b.InFlight > maxInFlight {
		return fmt.Errorf("the bound InFlight is %d; it must be from 1 to %d", b.InFlight, maxInFlight)
	}

	began := time.Now()
	result := Explore(a, b)
	result.Seconds = time.Since(began).Seconds()
	return json.NewEncoder(os.Stdout).Encode(result)
}
