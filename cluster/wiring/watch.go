package wiring

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/loop"
)

// watchDisk runs the disk monitor. Its error is reported as fatal, so that the member still hands over its groups.
func (m *Member) watchDisk(ctx context.Context) error {
	if err := m.disk.Run(ctx); err != nil {
		m.fatal.Report(err)
	}
	return nil
}

// watchFence verifies the fence after each change of nftables, until ctx ends.
func (m *Member) watchFence(ctx context.Context) error {
	if !m.Options.Fence {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	changed := make(chan struct{}, 1) // Notifications are coalesced.
	var verifying sync.WaitGroup
	defer verifying.Wait()
	defer cancel()
	verifying.Go(func() {
		loop.Run(ctx, changed, func() time.Duration {
			m.Gate.Verify()
			return time.Hour
		})
	})
	return m.Options.Kernel.WatchFence(ctx, func() { loop.Wake(changed) })
}
