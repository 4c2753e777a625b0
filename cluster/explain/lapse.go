package explain

import (
	"time"

	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// FenceTimeout returns for how long the kernel keeps serving after a renewal of a lease of the given length.
func FenceTimeout(lease time.Duration) time.Duration { return fence.Timeout(lease) }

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
	t.fenceClosesAt = now.Add(FenceTimeout(deadline.Sub(now)))
}

// LastLapse returns the most recent Lapse, or the zero value.
func (t *Tracker) LastLapse() Lapse {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lapse
}
