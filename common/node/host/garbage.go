package host

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Go normally lets the heap double between two collections, so that the work of each is paid for by as many new bytes.
// But a collection only has to read the memory that holds pointers, and long values and commands hold none. A heap that
// mostly consists of those can be collected much sooner at little cost.
const (
	defaultPercent = 100      // Go's own setting, and the most that we allow
	minPercent     = 10       // below this, the collections would save little and cost much
	minGarbage     = 16 << 20 // less than this many bytes isn't worth an extra collection
	// garbagePerPointerByte is the growth that pays for reading one byte that holds pointers.
	garbagePerPointerByte = 4
)

// limitGarbage makes Go collect garbage sooner when that is cheap, unless the user has chosen a setting.
func limitGarbage() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		pace(defaultPercent)
	}
}

// pace chooses how much the heap may grow before the next collection, and arranges to be called again after it.
func pace(current int) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)

	percent := growthPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), pace, percent) // the next collection finds that this object is garbage
}

// growthPercent returns the setting of GOGC for a heap of live bytes, some of which hold pointers.
func growthPercent(live, withPointers uint64) int {
	garbage := max(minGarbage, garbagePerPointerByte*withPointers)
	return int(max(minPercent, min(defaultPercent, 100*garbage/max(live, 1))))
}
