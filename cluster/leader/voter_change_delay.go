package leader

import (
	"time"

	"vipd/cluster/promise"
)

// voterChangeDelay tells a leader when it may start a change of the voters. Its zero value is for a node that does not lead:
// it permits no change.
//
// Majorities of two configurations share a voter if they differ by one server at most. Once a configuration is committed, a
// majority of its voters refuses what is counted by the previous one. So after the longest lease no member holds anything by the
// previous one any more. Only then may the next change start.
type voterChangeDelay struct {
	leading bool
	started promise.Instant
}

// Elected says that this node leads now.
func (d *voterChangeDelay) Elected(now promise.Instant) {
	*d = voterChangeDelay{leading: true, started: now}
}

// Deposed says that this node does not lead any more.
func (d *voterChangeDelay) Deposed() { *d = voterChangeDelay{} }

// Committed says that this leader saw the commit of a voter configuration. A new leader need not know when an earlier
// one was committed: if it has not seen the commit, that was before its own election.
func (d *voterChangeDelay) Committed(now promise.Instant) { d.started = now }

// Over reports whether a change may start at now. The caller makes sure that the newest configuration is committed.
// longest is the longest lease that a member may still count by. That is not always the current profile's, since a
// member that missed a change of profile counts by the older one.
func (d *voterChangeDelay) Over(now promise.Instant, longest, margin time.Duration) bool {
	return d.leading && !now.Before(d.started.Add(promise.Timing{Margin: margin}.Promise(longest)))
}
