package leader

import (
	"context"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/storage"
)

// SlowWrite is how long a write takes at least on a disk that counts as slow.
const SlowWrite = 50 * time.Millisecond

// longHang is after how long a node reports that its disk hangs. That changes the lines that it is in, which a short hang is not worth.
const longHang = 4 * time.Second

// AddTo adds to a report how the disk is.
func (t *Transfer) AddTo(report *health.Report) {
	report.Disk.Write, report.Disk.NearlyFull = t.disk.WriteTime().Round(10*time.Millisecond), t.disk.NearlyFull()
	report.Disk.Hangs = t.disk.Hanging() > longHang
}

// WatchDisk notices a disk that hangs. A leader with such a disk can commit nothing, and its heartbeats would keep it in office; so
// they end, see consensus.Options. To notice that, a node writes now and then if Raft did not.
func (t *Transfer) WatchDisk(ctx context.Context) error {
	timer := time.NewTimer(loop.UntilTick())
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.disk.Hangs():
			t.Log.Warn("a write to the data directory has not returned; the disk hangs", "after", storage.HangsAfter)
		case <-timer.C:
			loop.ResetTimer(timer, loop.UntilTick())
			each := 3 * loop.Tick
			if t.Raft.Leads() {
				each = loop.Tick
			}
			if !t.disk.Wrote(each) || t.disk.Ceiling.IsBehind(each) {
				t.disk.CheckDisk()
			}
		}
	}
}
