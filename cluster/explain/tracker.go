// Package explain works out why and for how long this node was without its lease. It only observes the core, and what it finds
// goes into reports, the status and the history. No decision about a lease depends on it.
package explain

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	"vipd/storage"
)

// Disk remembers across restarts when this node last had a lease.
type Disk interface {
	LastQuorum() storage.LastQuorum
	// SetLastQuorum does not wait for the disk.
	SetLastQuorum(storage.LastQuorum)
}

// Start is what a process finds when it has opened the core.
type Start struct {
	Disk   Disk
	BootID string
	// HasPredecessor is true if another process is known to have run since the host booted.
	HasPredecessor bool
	// HasAdopted is true if the process continues that one's lease.
	HasAdopted bool
	// LinkProblem describes what is wrong with this host's links. It is called when the lease has been lost, and must not block.
	LinkProblem func() string
}

// Tracker follows this node's lease. It implements [lease.Observer], and is safe for concurrent use.
type Tracker struct {
	// Lapsed is notified when the result of LastLapse changes.
	Lapsed loop.Topic

	node    string
	metrics metrics
	start   Start

	mu            sync.Mutex
	loss          QuorumLoss
	steppedAt     uptime.Instant // when the lease's current step began
	stalled       time.Duration  // the time between the previous step and the current one
	slept         time.Duration  // the length of a suspension that no loss has been attributed to yet
	lapse         Lapse
	fenceClosesAt uptime.Instant // at the earliest
}

// NewTracker returns the Tracker of a node. registerer may be nil.
func NewTracker(node string, registerer prometheus.Registerer) *Tracker {
	return &Tracker{node: node, metrics: newMetrics(registerer)}
}

// Begin records the downtime of the daemon as the first loss. Call it before the core runs.
func (t *Tracker) Begin(now uptime.Instant, start Start) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.start = start
	t.steppedAt = now
	switch lastLease := start.Disk.LastQuorum(); {
	case start.HasAdopted: // The lease was not interrupted.
	case !lastLease.At.IsZero():
		down := max(time.Since(lastLease.At), 1)
		t.loss = QuorumLoss{Why: state.Reason{Cause: state.HostRebooted, Node: t.node, For: down}, Since: now.Add(-down)}
		if lastLease.Boot == start.BootID {
			t.loss.Why.Cause = state.DaemonKilled
		}
	case start.HasPredecessor: // It was killed before the time of its lease reached the disk.
		t.loss.Why = state.Reason{Cause: state.DaemonKilled, Node: t.node}
	}
}

// LastLoss returns the current or most recent loss of quorum.
func (t *Tracker) LastLoss() QuorumLoss {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.loss
}

// Why implements [lease.Observer].
func (t *Tracker) Why() state.Reason { return t.LastLoss().Why }

// Stepped implements [lease.Observer].
func (t *Tracker) Stepped(now uptime.Instant, slept time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stalled = now.Sub(t.steppedAt)
	t.steppedAt = now
	if slept != 0 {
		t.slept = slept
	}
}

// LeaseUpdated implements [lease.Observer].
func (t *Tracker) LeaseUpdated(now uptime.Instant, before, after lease.Status, length time.Duration) {
	switch {
	case before.IsAcquired() && !after.IsAcquired():
		t.beginLoss(now, before.Expiry, length, t.start.LinkProblem())
		t.metrics.losses.Inc()
	case !before.IsAcquired() && after.IsAcquired():
		t.endLoss(now)
	}
	if after.IsAcquired() {
		t.start.Disk.SetLastQuorum(storage.LastQuorum{At: time.Now(), Boot: t.start.BootID})
	}
	if left := before.Expiry.Sub(now); left > 0 && after.Expiry.After(before.Expiry) {
		t.metrics.leftAtRenewal.Observe(left.Seconds() / length.Seconds())
	}
}

// beginLoss records that quorum was lost. expiry is when the lease was due to expire.
func (t *Tracker) beginLoss(now, expiry uptime.Instant, length time.Duration, linkProblem string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	why := state.Reason{Node: t.node}
	switch {
	case t.slept != 0:
		why.Cause = state.HostSuspended
		why.For = t.slept
	case now.Before(expiry): // The voters ended a lease that is still valid by this clock, so the clock stood still.
		why.Cause = state.VMPaused
	case t.stalled > length/2:
		why.Cause = state.DaemonStalled
		why.For = t.stalled
	default:
		why.Cause = state.NodePartitioned
		why.Detail = linkProblem
	}
	t.loss = QuorumLoss{Why: why, Since: min(now, expiry).Add(-length)}
	t.slept = 0
}

func (t *Tracker) endLoss(now uptime.Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loss.Until = now
	if cause := t.loss.Why.Cause; cause != state.DaemonStalled && cause != state.HostSuspended {
		t.loss.Why.For = t.loss.Duration()
	}
	t.slept = 0
}
