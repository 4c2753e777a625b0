package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"vipd/cluster/machine"
	"vipd/vip/realtime"
)

// Go lets the heap grow to twice what is in use, and keeps what it has taken for minutes. A daemon mostly rests, and would stay as large as
// its last big step has made it.
const (
	trimEach    = 10 * time.Second
	maxGarbage  = 3 << 20 // bytes; or a quarter of what is in use, if that is more
	worthToTrim = 1 << 20 // bytes
)

// trimMemory keeps the heap small until ctx ends, unless the environment says how large it may be.
func trimMemory(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	for before := (heap{live: 1}); machine.Sleep(ctx, trimEach-machine.Tick+machine.UntilTick()); {
		now := readHeap()
		if percent := now.gcPercent(); percent != before.gcPercent() {
			debug.SetGCPercent(percent)
		}
		if rests := now.allocated-before.allocated < now.live; rests && now.isOversized() {
			realtime.Yield()
			debug.FreeOSMemory()
		}
		before = now
	}
}

// heap has the sizes of Go's heap, in bytes.
type heap struct {
	live      uint64 // in use at the last collection
	taken     uint64 // from the kernel
	allocated uint64 // since the start
}

func readHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(s)
	return heap{live: max(s[0].Value.Uint64(), 1), taken: s[1].Value.Uint64() + s[2].Value.Uint64(), allocated: s[3].Value.Uint64()}
}

// garbage returns how much the heap may grow between two collections.
func (h heap) garbage() uint64 { return min(h.live, max(maxGarbage, h.live/4)) }

func (h heap) gcPercent() int { return int(100 * h.garbage() / h.live) } //nolint:gosec // at most 100

// isOversized reports whether the heap is larger than it would get at rest.
func (h heap) isOversized() bool { return h.taken > h.live+h.garbage()+worthToTrim }
