package resources

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

// The live heap is small. Most allocations are responses that become garbage immediately, and without a memory limit the runtime keeps the
// pages of the largest burst for minutes. The limit therefore follows the live heap: near it, the runtime collects and returns memory at
// once. Below the limit, garbage may reach three times the live heap; with half the live heap, the collector took a quarter of the time of
// metadata changes. The WAL's ring, 64 MiB at most, is outside the heap and not counted.
//
// During startup most of what is read stays live, so a low memory limit or a small percentage would only cause repeated collections.
const (
	startPercent  = 200
	gcPercent     = 300
	leastLimit    = 144 << 20
	limitPerLive  = 2        // limit as a multiple of the live heap, so that a large heap is not collected constantly
	limitHeadroom = 64 << 20 // added to the limit
	memoryPeriod  = 2 * time.Second
	// A process that allocates less than quietBytes in a period is idle. If it then holds more than spareBytes of free memory, it returns it.
	quietBytes = 4 << 20
	spareBytes = 24 << 20
)

// TuneForStart sets the garbage collector for the recovery, unless the environment configures it.
func (m Memory) TuneForStart() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(startPercent)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(m.goLimit)
	}
}

// Tune sets the garbage collector for a serving node, unless the environment configures it.
func (m Memory) Tune() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		debug.SetMemoryLimit(m.memoryLimit(live[0].Value.Uint64()))
	}
}

// memoryLimit returns the memory limit for a live heap of the given size.
func (m Memory) memoryLimit(live uint64) int64 {
	return min(max(leastLimit, limitPerLive*int64(live)+limitHeadroom), m.goLimit)
}

// Watch adapts the limit, and returns memory to the system when the node is idle.
func (m Memory) Watch(ctx context.Context) error {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
	}
	adapt := os.Getenv("GOMEMLIMIT") == ""
	var allocated uint64
	tick := pause.NewTicker(memoryPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		metrics.Read(samples)
		if adapt {
			debug.SetMemoryLimit(m.memoryLimit(samples[0].Value.Uint64()))
		}
		quiet := samples[1].Value.Uint64()-allocated < quietBytes
		allocated = samples[1].Value.Uint64()
		if quiet && samples[2].Value.Uint64()+samples[3].Value.Uint64() > spareBytes {
			runOrAbandon(ctx, debug.FreeOSMemory)
		}
	}
}

// runOrAbandon calls fn, and returns when it has ended or ctx is done. A full collection of a large heap
// takes seconds on a busy machine, and a stop must not wait for it.
func runOrAbandon(ctx context.Context, fn func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		fn()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
