package lease

import (
	"net/netip"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// perform carries out the client's actions, and then those that follow from what the host reports back.
func (l *Lease) perform(now uptime.Instant, actions []promise.ClientAction) {
	for feedback := l.performOnce(byKind(actions)); len(feedback) > 0; {
		feedback = l.performOnce(byKind(l.client.Step(now, feedback)))
	}
	l.publish(now)
}

// clientActions are the actions of one step of the client, by kind.
type clientActions struct {
	revoked  []netip.Addr
	deadline *uptime.Instant
	acquired []promise.Acquire
	requests []promise.SendRequest
}

func byKind(actions []promise.ClientAction) (a clientActions) {
	for _, action := range actions {
		switch action := action.(type) {
		case promise.Revoke:
			a.revoked = append(a.revoked, action.Address)
		case promise.SetDeadline:
			a.deadline = &action.At
		case promise.Acquire:
			a.acquired = append(a.acquired, action)
		case promise.SendRequest:
			a.requests = append(a.requests, action)
		}
	}
	return a
}

// performOnce returns the events that the actions cause at once. Their order matters for safety: the deadline moves only after the
// revocations, so that it prolongs no revoked address, and before the acquisitions, so that it covers each new one.
func (l *Lease) performOnce(a clientActions) (feedback promise.Batch[promise.ClientEvent]) {
	if len(a.revoked) > 0 {
		l.gate.Revoke(a.revoked)
		l.holds.each(func(s *scriptHolds) { s.revoke(a.revoked) })
		l.removing = append(l.removing, a.revoked...)
		loop.Wake(l.revoked)
	}
	if len(l.removing) > 0 {
		l.holds.each(func(s *scriptHolds) { s.shorten(l.client.GrantedUntil) })
	}
	if a.deadline != nil {
		l.holds.setDeadline(*a.deadline)
		l.gate.renewRevoked(l.client.GrantedUntil)
		l.gate.SetDeadline(*a.deadline)
	}
	if used := l.gate.Grant(a.acquired); len(used) > 0 {
		feedback = append(feedback, promise.Used{Addresses: used})
	}
	for _, r := range a.requests {
		l.outbox.send(r.To, wire.Renewal{Node: l.outbox.self, Request: r.Request})
	}
	if len(a.revoked) > 0 || a.deadline != nil { // A fence that has been shut needs no transaction.
		feedback = append(feedback, l.takeReleasable(l.isFenced)...)
	}
	return feedback
}

// LastRefresh is how much of a lease must be left for a refresh. The fence cannot be armed for much less.
const LastRefresh = 20 * time.Millisecond

// refreshTimeouts restarts the kernel's timeouts while no renewal moves the deadline. They are an eighth shorter than the time that
// is left, so each restart lets the host serve a little longer.
//
// When the lease is running out, that applies only to the fence. Scripts and units keep their eighth, in which they are killed,
// and so does a host without a fence, which has to remove its addresses.
func (l *Lease) refreshTimeouts(now uptime.Instant) {
	left := l.gate.Deadline().Sub(now)
	isExtended := left > l.ordinary
	isRunningOut := left > LastRefresh && left < l.ordinary/2 && l.gate.Fence.Enforced()
	if (!isExtended && !isRunningOut) || now.Sub(l.refreshedAt) <= left/4 {
		return
	}
	l.refreshedAt = now
	if isExtended {
		l.holds.each((*scriptHolds).refresh)
	}
	l.gate.refresh()
}
