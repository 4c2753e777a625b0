package lease

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// QuorumLoss describes a period in which this node had no lease, including the time that its daemon was not running.
// It explains to operators why an address moved; no decision depends on it. The zero value means that there was none.
type QuorumLoss struct {
	// Why is the probable cause.
	Why state.Reason
	// Since is when the last acknowledged renewal was sent. It is 0 if that is unknown.
	Since uptime.Instant
	// Until is when the node acquired a lease again. It is 0 while the loss lasts.
	Until uptime.Instant
}

// Duration returns an upper bound for how long the loss lasted. It returns 0 if that is unknown or the loss goes on.
func (l QuorumLoss) Duration() time.Duration {
	if l.Since == 0 || l.Until == 0 {
		return 0
	}
	return l.Until.Sub(l.Since)
}

// EndedWithin reports whether there was a loss that ended less than d before now.
func (l QuorumLoss) EndedWithin(now uptime.Instant, d time.Duration) bool {
	return l.Why.Cause != "" && l.Until != 0 && now.Sub(l.Until) < d
}

// lossTracker works out the cause and the duration of each loss of quorum.
type lossTracker struct {
	node      string
	last      QuorumLoss
	steppedAt uptime.Instant // when the Manager's current step began
	stalled   time.Duration  // the time between the previous step and the current one
	slept     time.Duration  // the length of a suspension that no loss has been attributed to yet
}

// newLossTracker returns a tracker whose first loss is the downtime of the daemon. sameBoot is true if a previous
// process is known to have run since the host booted.
func newLossTracker(o Options, now uptime.Instant, sameBoot bool) lossTracker {
	t := lossTracker{node: o.Self.Node, steppedAt: now}
	switch lastLease := o.Disk.LastQuorum(); {
	case o.Adopted != nil: // the lease was not interrupted
	case !lastLease.At.IsZero():
		down := max(time.Since(lastLease.At), 1)
		t.last.Since = now.Add(-down)
		t.last.Why = state.Reason{Cause: state.HostRebooted, Node: t.node, For: down}
		if lastLease.Boot == o.BootID {
			t.last.Why.Cause = state.DaemonKilled
		}
	case sameBoot: // the process was killed before the time of its lease reached the disk
		t.last.Why = state.Reason{Cause: state.DaemonKilled, Node: t.node}
	}
	return t
}

// step records that the Manager is running, after the machine was suspended for slept.
func (t *lossTracker) step(now uptime.Instant, slept time.Duration) {
	t.stalled = now.Sub(t.steppedAt)
	t.steppedAt = now
	if slept != 0 {
		t.slept = slept
	}
}

// begin records that quorum was lost. expiry is when the lease was due to expire.
func (t *lossTracker) begin(now, expiry uptime.Instant, lease time.Duration, linkProblem string) {
	why := state.Reason{Node: t.node}
	switch {
	case t.slept != 0:
		why.Cause = state.HostSuspended
		why.For = t.slept
	case now.Before(expiry): // the voters ended a lease that is still valid by this clock, so the clock stood still
		why.Cause = state.VMPaused
	case t.stalled > lease/2:
		why.Cause = state.DaemonStalled
		why.For = t.stalled
	default:
		why.Cause = state.NodePartitioned
		why.Detail = linkProblem
	}
	t.last = QuorumLoss{Why: why, Since: min(now, expiry).Add(-lease)}
	t.slept = 0
}

// end records that the node has a lease again.
func (t *lossTracker) end(now uptime.Instant) {
	t.last.Until = now
	if cause := t.last.Why.Cause; cause != state.DaemonStalled && cause != state.HostSuspended {
		t.last.Why.For = t.last.Duration()
	}
	t.slept = 0
}
