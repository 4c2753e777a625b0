package membership

import (
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/uptime"
)

// voterChangeDelay tells the leader when it may start the next change of the voters. The zero value permits none.
//
// The quorums of two configurations intersect only if these differ by at most one voter. Once a configuration is
// committed, a quorum of its voters rejects renewals that are based on the previous one. So one lease later, no node
// holds an address under the previous configuration, and only then may the next change start.
type voterChangeDelay struct {
	leading bool
	since   uptime.Instant
}

// Elected starts the delay when this node becomes the leader, since its predecessor may have just committed a change.
func (d *voterChangeDelay) Elected(now uptime.Instant) {
	*d = voterChangeDelay{leading: true, since: now}
}

// Deposed forbids changes until this node is elected again.
func (d *voterChangeDelay) Deposed() { *d = voterChangeDelay{} }

// Restart starts the delay again.
func (d *voterChangeDelay) Restart(now uptime.Instant) { d.since = now }

// Over reports whether a change may start now. The caller must check that the newest configuration is committed.
//
// maxLease is the longest lease that any node may still be using. It can exceed the current profile's lease, because a
// node that missed a profile change still uses the old one.
func (d *voterChangeDelay) Over(now uptime.Instant, maxLease, margin time.Duration) bool {
	return d.leading && !now.Before(d.since.Add(promise.Timing{Margin: margin}.PromiseDuration(maxLease)))
}
