package world

import (
	"time"

	"vipd/cluster/member"
	"vipd/cluster/state"
)

// statusInterval is how often the simulator reads the status of each member.
const statusInterval = 20 * time.Millisecond

// memberStatus is what the availability check knows about the inside of a daemon. It is zero if no member is running.
type memberStatus struct {
	member       *member.Member
	view         *state.State
	newestConfig uint64    // the index of the newest voter configuration in the log, committed or not
	registeredAt time.Time // when the node first saw its process in the log; zero until then
	mayGrant     bool
	diskFailed   bool
	stopping     bool // the member is handing over its groups, for example because it leaves the cluster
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
	p.status = status
}

func (p *process) readStatus(previous memberStatus) memberStatus {
	m := p.node.RunningMember()
	if m == nil {
		return memberStatus{}
	}
	report, _ := m.Reports.Of(p.host.Name)
	status := memberStatus{
		member:       m,
		view:         m.View(),
		newestConfig: m.Raft.NewestConfig(),
		mayGrant:     m.Raft.MayPromise(),
		diskFailed:   m.Raft.DiskErr() != nil,
		stopping:     report.Stopping,
	}
	switch entry := m.Self.EntryIn(status.view); {
	case m == previous.member && !previous.registeredAt.IsZero():
		status.registeredAt = previous.registeredAt
	case entry != nil && entry.Incarnation == m.Self.Incarnation:
		status.registeredAt = time.Now()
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
