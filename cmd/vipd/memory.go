package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"

	"vipd/cluster/machine"
	"vipd/vip/realtime"
)

// Go lets the heap grow to twice what is in use, and keeps what it has taken for minutes. A daemon mostly rests, and would stay as large as
// its last big step has made it. During such a step, a small heap would have it collect all the time.
const (
	restAfter   = 5       // ticks without a change of the cluster's state
	maxGarbage  = 3 << 20 // bytes at rest; or a quarter of what is in use, if that is more
	worthToTrim = 1 << 20 // bytes
)

// trimMemory keeps the heap small while the index of the cluster's state stays the same, until ctx ends. It does nothing if the environment
// says how large the heap may be.
func trimMemory(ctx context.Context, index func() uint64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	percent := 100
	setPercent := func(to int) {
		if to != percent {
			percent = to
			debug.SetGCPercent(to)
		}
	}
	for last, calm := uint64(0), 0; machine.Sleep(ctx, machine.UntilTick()); {
		if now := index(); now != last {
			last, calm = now, 0
			setPercent(100)
		} else if calm++; calm%restAfter == 0 {
			h := readHeap()
			if setPercent(h.gcPercent()); h.isOversized() {
				realtime.Yield()
				debug.FreeOSMemory()
			}
		}
	}
}

// heap has the sizes of Go's heap, in bytes.
type heap struct {
	live  uint64 // in use at the last collection
	taken uint64 // from the kernel
}

func readHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return heap{live: max(s[0].Value.Uint64(), 1), taken: s[1].Value.Uint64() + s[2].Value.Uint64()}
}

// garbage returns how much the heap may grow between two collections.
func (h heap) garbage() uint64 { return min(h.live, max(maxGarbage, h.live/4)) }

func (h heap) gcPercent() int { return int(100 * h.garbage() / h.live) } //nolint:gosec // at most 100

// isOversized reports whether the heap is larger than it would get at rest.
func (h heap) isOversized() bool { return h.taken > h.live+h.garbage()+worthToTrim }
