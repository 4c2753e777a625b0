package member

import (
	"context"
	"fmt"
	"sync"
	"time"

	"vipd/cluster/loop"
)

// watchDisk ends the membership after a failed write to the data directory, or after damage was read there. Raft's memory and
// the disk may differ from then on. After a failed write a restart reads the disk; after damage the node joins anew.
func (m *Member) watchDisk(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-m.Stores.Failed():
		m.fatal.Report(fmt.Errorf("use the data directory: %w", m.Stores.Err()))
	}
	return nil
}

// watchFence verifies the fence after each change of nftables, until ctx ends.
func (m *Member) watchFence(ctx context.Context) error {
	if !m.Options.Fence {
		return nil
	}
	ctx, end := context.WithCancel(ctx)
	changed := make(chan struct{}, 1) // one value stands for several changes at once
	var verifying sync.WaitGroup
	defer verifying.Wait()
	defer end()
	verifying.Go(func() {
		loop.Run(ctx, changed, func() time.Duration { m.Fence.Verify(); return time.Hour })
	})
	return m.Options.Kernel.WatchFence(ctx, func() { loop.Wake(changed) })
}
