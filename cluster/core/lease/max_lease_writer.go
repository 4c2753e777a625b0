package lease

import (
	"log/slog"
	"sync"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/uptime"
)

// writeRetry is the pause after a write that the disk has refused.
const writeRetry = time.Second

// Disk is what a voter remembers across reboots.
type Disk interface {
	// MaxLease returns the longest lease that this voter may have granted.
	MaxLease() time.Duration
	// SetMaxLease replaces that value and returns when it is durable.
	SetMaxLease(time.Duration) error
	// Opened counts the processes that have used the data directory, this one included.
	Opened() uint64
}

// maxLeaseWriter performs [promise.StoreMaxLease] in the background, and repeats a write until it succeeds. In the meantime the
// voter asks for no other one, and keeps granting leases up to the old limit, which is safe.
type maxLeaseWriter struct {
	disk    Disk
	log     *slog.Logger
	steps   *stepper
	confirm func(uptime.Instant, promise.MemberVoterEvent)
	writers sync.WaitGroup

	// Only a step uses the following fields.
	refused   time.Duration  // the value that waits for another attempt, or 0
	refusedAt uptime.Instant // when the last attempt failed, or 0
}

func (w *maxLeaseWriter) store(lease time.Duration) {
	w.writers.Go(func() {
		err := w.disk.SetMaxLease(lease)
		w.steps.take(func(now uptime.Instant) { w.finish(now, lease, err) })
	})
}

func (w *maxLeaseWriter) finish(now uptime.Instant, lease time.Duration, err error) {
	if err == nil {
		w.refusedAt = 0
		w.confirm(now, promise.MaxLeaseStored{Lease: lease})
		return
	}
	if w.refusedAt == 0 {
		w.log.Warn("cannot store the maximum lease; until that works, this voter does not grant longer leases", "error", err)
	}
	w.refused = lease
	w.refusedAt = now
}

// retry repeats a write that has failed, if that is due.
func (w *maxLeaseWriter) retry(now uptime.Instant) {
	if w.refused != 0 && now.Sub(w.refusedAt) >= writeRetry {
		w.store(w.refused)
		w.refused = 0
	}
}
