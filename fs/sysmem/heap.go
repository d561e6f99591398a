package sysmem

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// LimitHeap makes the collector keep the memory of Go's runtime below limit bytes, for the rest of
// the process's life. By default it lets garbage double the heap. $GOMEMLIMIT has precedence.
//
// A process that needs more grows beyond the limit, instead of collecting without a pause: after
// each collection, the limit is raised as far as the live data requires, or lowered again.
func LimitHeap(limit int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		followHeap(limit)
	}
}

// minGarbage is the least room for garbage, in bytes. It is a fifth of the needed memory otherwise.
const minGarbage = 24 << 20

func followHeap(limit int64) {
	needed := neededMemory()
	debug.SetMemoryLimit(max(limit, needed+max(needed/5, minGarbage)))

	// The next collection frees this object. It is too large to share a block with others.
	runtime.AddCleanup(new([64]byte), followHeap, limit)
}

// neededMemory returns the bytes of the live data, the stacks and the runtime's own structures.
func neededMemory() (bytes int64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/metadata/mspan/inuse:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/other:bytes"},
	}
	metrics.Read(samples)
	for _, s := range samples {
		bytes += int64(s.Value.Uint64())
	}
	return bytes
}
