package world

import (
	"cmp"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
	"vipd/cluster/wiring"
)

// statusInterval is how often the simulator reads the status of each member.
const statusInterval = 20 * time.Millisecond

// memberStatus is what the tests of safety and durability know about the inside of a daemon. The judge of availability does not
// use it. It is zero if no member is running.
type memberStatus struct {
	member       *wiring.Member
	view         *state.State
	startedAt    time.Time
	newestConfig uint64    // the index of the newest voter configuration in the log, committed or not
	registered   bool      // the node has seen its process in the log
	leadsSince   time.Time // zero unless the node is the leader
	logEnd       consensus.LogPosition
	mayGrant     bool
	rolledBack   bool // the node knows of a rollback of its disk, and has not recovered from it
	isOnlyVoter  bool // according to its own log
	diskFailed   bool
	hasLease     bool // the node believes that it has a lease, or a grant from the former voters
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
	w := p.host.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.status.hasLease && !status.hasLease && status.member == p.status.member && !p.dead {
		p.host.checkHooksAreKilled()
	}
	p.status = status
	if p == p.host.process {
		w.followLog(p.host)
	}
}

func (p *process) readStatus(previous memberStatus) memberStatus {
	m := p.node.RunningMember()
	if m == nil {
		return memberStatus{}
	}
	if m != previous.member {
		previous = memberStatus{startedAt: time.Now()}
	}
	view := m.View()
	status := memberStatus{
		member:       m,
		view:         view,
		startedAt:    previous.startedAt,
		logEnd:       m.Raft.LastPersisted(),
		newestConfig: m.Raft.NewestConfig(),
		registered:   previous.registered || m.Self.IsRegisteredIn(view),
		mayGrant:     m.Raft.MayPromise(),
		rolledBack:   m.Raft.RolledBack() != nil,
		isOnlyVoter:  m.Raft.IsOnlyVoter(),
		diskFailed:   m.Raft.DiskErr() != nil,
		hasLease:     m.Lease.Status().AcquiredAt != uptime.Never || len(m.Gate.Granted()) > 0,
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
