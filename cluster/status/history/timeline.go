package history

import (
	"vipd/cluster/core/state"
	"vipd/cluster/status"
	"vipd/cluster/uptime"
)

// timeline is what this node has seen of one group.
type timeline struct {
	last, before period
	current      status.Service
	// problem is why the group has not worked on this node since the last period, and heldHere is set if it was here.
	problem  string
	heldHere bool
	doubted  string // a holder since the last period that no client has reached
}

// period is a time in which one node served a group's clients. The zero period means that none is known.
type period struct {
	holder string
	// from is the earliest time at which the period can have begun. It is zero if this process does not know one.
	from, until    uptime.Instant
	isOrderly      bool // the holder handed the group over, and nothing had failed
	hadClients     bool // a service check has passed from another host
	outlastedSight bool // the path to the holder was cut, so the period may have ended much later than until
}

// outage is the time from the end of a period until this node served the group's clients.
type outage struct {
	group    string
	after    period
	endedAt  uptime.Instant
	problem  string // see timeline
	heldHere bool
	doubted  string
	// generation is that of the assignment which named this node at the end, or 0.
	generation uint64
	// wasMissed is set if this node has learned of the period only from its holder's report of the handover.
	wasMissed    bool
	hasLeftAgain bool
	// awaitsClient is set while another host's service check may still show that the outage has not ended.
	awaitsClient bool
}

// interrupt ends the last period at a time between two snapshots.
func (t *timeline) interrupt(at uptime.Instant, problem string) {
	t.current.Works = false
	t.last.until = min(t.last.until, at)
	t.last.isOrderly = false
	t.problem = problem
}

// revise applies the previous holder's own account, which can arrive just after the takeover.
func (o *outage) revise(services status.Services, view *state.State, now uptime.Instant) {
	node, ago := services.HandedOver(o.group)
	// A holder that this node has seen can have served again while this node was cut off.
	isNews := node != o.after.holder || now.Add(-ago).Sub(o.after.until) > view.Profile.Lease
	// Only in the fallback can a handover follow this node's start. Otherwise the group has been away again since then.
	isEarlier := now.Add(-ago).Sub(o.endedAt) < view.Profile.Renew/2 || view.Groups[o.group].FallsBack()
	switch {
	case o.wasMissed:
	case node != "" && node != o.doubted && isNews && isEarlier && now.Add(-ago).After(o.after.until):
		o.after = period{holder: node, until: min(now.Add(-ago), o.endedAt), isOrderly: true}
		o.wasMissed = true
	case !view.Assignments[o.group].Reason.Cause.IsPlanned():
		o.after.shorten(services, o.group, now)
	}
}

// follow updates the end of the last period.
func (t *timeline) follow(
	services status.Services, group string, service status.Service, now uptime.Instant, isContinuous bool,
) {
	continues := service.Works && service.Holder == t.last.holder
	if t.current.Works && (continues || isContinuous) {
		t.last.until = now
		t.last.isOrderly = true
	}
	t.last.outlastedSight = t.last.outlastedSight || (service.IsOutOfSight && service.Holder == t.last.holder)
	t.last.shorten(services, group, now)
}

// shorten moves the end of the period back to the holder's last known success, but not beyond its start.
func (p *period) shorten(services status.Services, group string, now uptime.Instant) {
	if p.holder == "" {
		return
	}
	since, isOrderly := services.SinceLastSuccess(group, p.holder)
	p.until = min(p.until, now.Add(-since))
	if p.from != 0 {
		p.until = max(p.until, p.from)
	}
	p.isOrderly = p.isOrderly && isOrderly
}
