package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"vipd/cluster/loop"
	"vipd/storage"
)

const (
	// An idle node tests its disk, so that it notices a hang or a failure before Raft needs the disk. It syncs more often than it
	// writes, which would wear out the SD card of a typical witness.
	idleSync  = 10 * time.Second
	idleWrite = 30 * time.Second

	// reportedHang is how long a write must be stuck before the node reports it. The report changes the order of
	// succession, which a short hang is not worth.
	reportedHang = 4 * time.Second

	// diskRetry is the interval at which a failed disk is tested.
	diskRetry = 5 * time.Second
)

// ErrDiskRecovered ends a member whose failed disk accepts writes again. The caller should open a new Member, which
// reads Raft's state from the disk.
var ErrDiskRecovered = errors.New("the data directory is writable again")

// diskMonitor watches the disk of the data directory.
//
// A failed write stops Raft but not the member, because granting and renewing leases needs no disk. The node then
// behaves like one whose disk hangs: it keeps the state that it has, and ignores renewals under a newer configuration.
type diskMonitor struct {
	log     *slog.Logger
	stores  *storage.Raft
	changed loop.Topic // notified when the disk fails
}

// DiskStatus describes the disk of the data directory.
type DiskStatus struct {
	WriteTime  time.Duration
	NearlyFull bool
	Stuck      bool  // the node cannot follow the log, because the disk hangs or has failed
	Err        error // why the disk has failed, or nil
}

// Status returns the current condition of the disk.
func (d *diskMonitor) Status() DiskStatus {
	err := d.stores.Err()
	return DiskStatus{
		WriteTime:  d.stores.WriteTime().Round(10 * time.Millisecond),
		NearlyFull: d.stores.NearlyFull(),
		Stuck:      err != nil || d.stores.Hanging() > reportedHang,
		Err:        err,
	}
}

// Run watches the disk until ctx ends. It returns an error if the member must stop: one that wraps storage.ErrDamaged
// if data was lost, or ErrDiskRecovered.
func (d *diskMonitor) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.stores.Hangs():
			d.log.Warn("the disk hangs: a write to the data directory has not returned", "after", storage.HangsAfter)
		case <-time.After(loop.UntilTick()):
			d.checkIfIdle()
		case <-d.stores.Failed():
			return d.awaitRecovery(ctx)
		}
	}
}

// checkIfIdle tests the disk unless Raft has used it recently.
func (d *diskMonitor) checkIfIdle() {
	switch {
	case d.stores.Voter.LastQuorumIsStale(idleWrite):
		d.stores.CheckDisk()
	case !d.stores.WroteWithin(idleSync):
		d.stores.SyncDisk()
	}
}

// awaitRecovery tests a failed disk until it accepts writes again.
func (d *diskMonitor) awaitRecovery(ctx context.Context) error {
	err := d.stores.Err()
	if errors.Is(err, storage.ErrDamaged) {
		return fmt.Errorf("use the data directory: %w", err)
	}
	d.log.Error("the disk has failed; this node keeps granting leases, but cannot vote or follow changes", "error", err)
	d.changed.Notify()
	for loop.Sleep(ctx, diskRetry) {
		if d.stores.TestWrite() == nil {
			return ErrDiskRecovered
		}
	}
	return nil
}
