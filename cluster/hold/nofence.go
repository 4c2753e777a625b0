package hold

import (
	"net/netip"

	"vipd/cluster/machine"
	"vipd/vip/fence"
)

// NoFence returns the fence of a node with `fence: none`: only the daemon itself keeps to what it was promised.
func NoFence() machine.Fence { return noFence{} }

// isNone reports whether the node has `fence: none`.
func (f *Fence) isNone() bool { return f.Kernel == NoFence() }

type noFence struct{}

func (noFence) Open(int64) error                  { return nil }
func (noFence) Extend(int64) error                { return nil }
func (noFence) Shut() error                       { return nil }
func (noFence) Guard(_, _ []netip.Addr) error     { return nil }
func (noFence) Hold([]netip.Addr) error           { return nil }
func (noFence) Block([]netip.Addr) error          { return nil }
func (noFence) Guarded() []netip.Addr             { return nil }
func (noFence) Held() []netip.Addr                { return nil }
func (noFence) Detach()                           {}
func (noFence) Counters() (fence.Counters, error) { return fence.Counters{}, nil }
func (noFence) Verify() error                     { return nil }
func (noFence) Restore() error                    { return nil }
func (noFence) Close() error                      { return nil }
