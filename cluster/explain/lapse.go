package explain

import (
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// FenceOpenFor returns for how long the kernel keeps serving after the last renewal of a lease, if the daemon goes on running.
func FenceOpenFor(length time.Duration) time.Duration {
	return max(fence.Timeout(length), length-lease.LastRefresh)
}

// Lapse is a period in which the fence was closed, although a renewal then arrived before the lease had expired.
type Lapse struct{ Since, Until uptime.Instant }

// FenceArmed implements [lease.Observer].
func (t *Tracker) FenceArmed(now, deadline uptime.Instant, isPassing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if isPassing && t.fenceClosesAt != 0 && now.After(t.fenceClosesAt) {
		t.lapse = Lapse{Since: t.fenceClosesAt, Until: now}
		t.Lapsed.Notify()
	}
	t.fenceClosesAt = now.Add(fence.Timeout(deadline.Sub(now)))
}

// LastLapse returns the most recent Lapse, or the zero value.
func (t *Tracker) LastLapse() Lapse {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lapse
}
