package lease

import (
	"time"

	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// FenceTimeout returns for how long the kernel keeps serving after a renewal of a lease of the given length.
func FenceTimeout(lease time.Duration) time.Duration { return fence.Timeout(lease) }

// Lapse is a period in which the fence was closed, although a renewal then arrived before the lease had expired. It explains an
// outage to operators; no decision depends on it.
type Lapse struct{ Since, Until uptime.Instant }

// LastLapse returns the most recent Lapse, or the zero value.
func (g *Gate) LastLapse() Lapse {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lapse
}

// noteDeadline records that the fence is about to get a deadline. The caller holds mu.
func (g *Gate) noteDeadline(now, deadline uptime.Instant) {
	if g.open && len(g.passing) > 0 && g.closesAt != 0 && now.After(g.closesAt) && g.Enforced() {
		g.lapse = Lapse{Since: g.closesAt, Until: now}
		g.Changed.Notify()
	}
	g.closesAt = now.Add(FenceTimeout(deadline.Sub(now)))
}
