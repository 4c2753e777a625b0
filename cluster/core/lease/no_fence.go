package lease

import (
	"net/netip"

	"vipd/cluster/platform"
	"vipd/vip/fence"
)

// NoFence returns the fence of a node with `fence: none`. It does nothing, so only the running daemon enforces the
// lease.
func NoFence() platform.Fence { return noFence{} }

type noFence struct{}

func (noFence) Open(int64) error                  { return nil }
func (noFence) Extend(int64) error                { return nil }
func (noFence) Shut() error                       { return nil }
func (noFence) Guard(_, _ []netip.Addr) error     { return nil }
func (noFence) Pass([]netip.Addr) error           { return nil }
func (noFence) Block([]netip.Addr) error          { return nil }
func (noFence) Guarded() []netip.Addr             { return nil }
func (noFence) Passing() []netip.Addr             { return nil }
func (noFence) Detach()                           {}
func (noFence) Counters() (fence.Counters, error) { return fence.Counters{}, nil }
func (noFence) Upgrade() error                    { return nil }
func (noFence) Verify() error                     { return nil }
func (noFence) Restore([]netip.Addr) error        { return nil }
func (noFence) Close() error                      { return nil }
