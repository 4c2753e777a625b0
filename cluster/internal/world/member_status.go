package world

import (
	"cmp"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/wiring"
)

// statusInterval is how often the simulator reads the status of each member.
const statusInterval = 20 * time.Millisecond

// memberStatus is what the availability check knows about the inside of a daemon. It is zero if no member is running.
type memberStatus struct {
	member       *wiring.Member
	view         *state.State
	newestConfig uint64    // the index of the newest voter configuration in the log, committed or not
	registered   bool      // the node has seen its process in the log
	caughtUp     bool      // the node has replayed its log
	leadsSince   time.Time // zero unless the node is the leader
	logEnd       consensus.LogPosition
	mayGrant     bool
	rolledBack   bool // the node knows of a rollback of its disk, and has not recovered from it
	isOnlyVoter  bool // according to its own log
	diskFailed   bool
	diverged     bool
	silent       bool          // a drill drops the node's renewals and reports
	isolated     bool          // the node considers itself cut off from the network of a group
	stopping     bool          // the member is handing over its groups, for example because it leaves the cluster
	maxLease     time.Duration // the longest lease that the voter may have granted, by its disk and its log
	hasLease     bool          // the node believes that it has a lease, or a grant from the former voters
	leaseLeft    time.Duration // of the node's lease, or of its first grant if that ends earlier

	blackholes map[string]health.Blackhole // the groups that the node remembers as blackholed, by name
}

// isAboutToLapse reports whether the node's fence may close before the next status is read.
func (s memberStatus) isAboutToLapse(profile state.Profile) bool {
	return s.leaseLeft < profile.Lease/4+statusInterval
}

// trackMember keeps p.status up to date until the process ends. It runs in a goroutine of its own, because the daemon
// takes the world's mu while it holds the locks that these queries need.
func (p *process) trackMember() {
	ticker := time.NewTicker(statusInterval)
	defer ticker.Stop()
	var status memberStatus
	for {
		status = p.readStatus(status)
		p.setStatus(status)
		select {
		case <-p.ended:
			return
		case <-ticker.C:
		}
	}
}

func (p *process) setStatus(status memberStatus) {
	p.host.world.mu.Lock()
	defer p.host.world.mu.Unlock()
	if len(status.blackholes) > len(p.status.blackholes) && !p.dead {
		p.host.checkBlackholeIsReal()
	}
	if p.status.hasLease && !status.hasLease && status.member == p.status.member && !p.dead {
		p.host.checkHooksAreKilled()
	}
	p.status = status
}

func (p *process) readStatus(previous memberStatus) memberStatus {
	m := p.node.RunningMember()
	if m == nil {
		return memberStatus{}
	}
	if m != previous.member {
		previous = memberStatus{}
	}
	view := m.View()
	report := m.Control.Health.Cluster().Own()
	status := memberStatus{
		member:       m,
		view:         view,
		logEnd:       m.Raft.LastPersisted(),
		newestConfig: m.Raft.NewestConfig(),
		registered:   previous.registered || m.Self.IsRegisteredIn(view),
		caughtUp:     m.Raft.CaughtUp(),
		mayGrant:     m.Raft.MayPromise(),
		rolledBack:   m.Raft.RolledBack() != nil,
		isOnlyVoter:  m.Raft.IsOnlyVoter(),
		diskFailed:   m.Raft.DiskErr() != nil,
		diverged:     m.Raft.Diverged() != nil,
		silent:       m.Control.Drills.IsSilent(),
		isolated:     len(report.IsolatedOn) > 0,
		blackholes:   report.Blackholed,
		stopping:     report.Stopping,
		maxLease:     max(m.Stores.Voter.MaxLease(), view.MaxLeaseInUse()),
		hasLease:     m.Lease.Status().AcquiredAt != lease.Never || len(m.Gate.Granted()) > 0,
		leaseLeft:    -m.Lease.SinceLeaseExpiry(),
	}
	if deadline := m.Gate.Deadline(); deadline != 0 {
		status.leaseLeft = min(status.leaseLeft, deadline.Sub(m.Clock.Now()))
	}
	if m.Raft.Leads() {
		status.leadsSince = cmp.Or(previous.leadsSince, time.Now())
	}
	return status
}

// memberStatus returns the status of the host's member. The caller holds the world's mu.
func (h *Host) memberStatus() memberStatus {
	if h.process == nil {
		return memberStatus{}
	}
	return h.process.status
}
