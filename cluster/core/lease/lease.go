package lease

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// Lease is this node's own lease. It performs the actions of a [promise.MemberClient] on the Gate and the scripts. A revoked address
// stays granted until the host cannot serve it any more; release.go decides when that is.
//
// Its exported methods are safe for concurrent use. Those that describe the lease never wait for a step.
type Lease struct {
	*leaseStatus

	id       promise.LeaseID
	gate     *Gate
	scripts  *scriptHolds
	steps    *stepper
	observer Observer
	revoked  chan struct{} // there are revoked addresses to block in the fence

	// Only a step uses the following fields.
	outbox      *outbox
	client      *promise.MemberClient
	ordinary    time.Duration  // the lease of the profile
	removing    []netip.Addr   // revoked addresses that have not been released yet
	refreshedAt uptime.Instant // when refreshTimeouts last acted
}

func newLease(o Options, steps *stepper, outbox *outbox, changed *loop.Topic, predecessor *savedState) *Lease {
	l := &Lease{
		leaseStatus: &leaseStatus{clock: o.Clock, log: o.Log, changed: changed, status: Status{AcquiredAt: uptime.Never}},
		id:          promise.LeaseID(rand.Uint64() | 1), // never 0, which means "none"
		gate:        o.Gate,
		scripts:     newScriptHolds(o.Gate, o.ScriptAlarm, o.Log),
		steps:       steps,
		observer:    o.Observer,
		revoked:     make(chan struct{}, 1),
		outbox:      outbox,
	}
	var client *promise.Client
	timing := promise.ProvisionalTiming(o.Disk.MaxLease())
	switch adopted := o.RestartHold.Adopted; {
	case adopted != nil:
		l.id = adopted.Client.LeaseID
		client = promise.ResumeClient(timing, adopted.Client)
		client.Keep(adopted.has)
		l.scripts.setDeadline(uptime.Instant(adopted.Until))
	case predecessor != nil: // OpenHost has removed its addresses.
		client = promise.NewClient(l.id, predecessor.LeaseID, timing)
	default:
		client = promise.NewClient(l.id, 0, timing)
	}
	l.client = promise.NewMemberClient(o.Self.Node, client)
	return l
}

// Claim tells the voters where this node stands in line for each address. Repeating a claim costs nothing.
func (l *Lease) Claim(wants []Want) {
	events := make(promise.Batch[promise.ClientEvent], len(wants))
	for i, want := range wants {
		events[i] = want
	}
	l.steps.take(func(now uptime.Instant) { l.step(now, events) })
}

// MarkUsed records that no host outside the cluster uses ips, so neither this holder nor a later one has to probe
// for a conflict.
func (l *Lease) MarkUsed(ips []netip.Addr) {
	l.gate.markUsed(ips)
	l.steps.take(func(now uptime.Instant) { l.step(now, promise.Used{Addresses: ips}) })
}

func (l *Lease) follow(now uptime.Instant, view promise.View, extendUntil uptime.Instant) {
	l.ordinary = view.Timing.Lease
	l.perform(now, l.client.Follow(now, view, extendUntil))
}

func (l *Lease) step(now uptime.Instant, event promise.ClientEvent) {
	l.perform(now, l.client.Step(now, event))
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

// deadline returns when the next tick is due.
func (l *Lease) deadline() uptime.Instant { return l.client.Deadline() }

// perform carries out the client's actions, and then those that follow from what the host reports back.
func (l *Lease) perform(now uptime.Instant, actions []promise.ClientAction) {
	for feedback := l.performOnce(byKind(actions)); len(feedback) > 0; {
		feedback = l.performOnce(byKind(l.client.Step(now, feedback)))
	}
	l.publish(now)
}

// performOnce returns the events that the actions cause at once. Their order matters for safety: the deadline moves only after the
// revocations, so that it prolongs no revoked address, and before the acquisitions, so that it covers each new one.
func (l *Lease) performOnce(a clientActions) (feedback promise.Batch[promise.ClientEvent]) {
	if len(a.revoked) > 0 {
		l.gate.Revoke(a.revoked)
		l.scripts.revoke(a.revoked)
		l.removing = append(l.removing, a.revoked...)
		loop.Wake(l.revoked)
	}
	if len(l.removing) > 0 {
		l.scripts.shorten(l.client.GrantedUntil)
	}
	if a.deadline != nil {
		l.scripts.setDeadline(*a.deadline)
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

// refreshTimeouts restarts the kernel's timeouts during an extended lease. They are an eighth shorter than the time that is left,
// and renewals do not restart them, because they do not move the deadline.
func (l *Lease) refreshTimeouts(now uptime.Instant) {
	if left := l.gate.Deadline().Sub(now); left > l.ordinary && now.Sub(l.refreshedAt) > left/4 {
		l.refreshedAt = now
		l.scripts.refresh()
		l.gate.refresh()
	}
}

// publish updates what the queries return.
func (l *Lease) publish(now uptime.Instant) {
	if l.setChallenged(l.client.Challenged()) {
		l.gate.Changed.Notify()
	}
	before := l.Status()
	after := Status{
		Expiry:       l.client.Expiry(),
		AcquiredAt:   uptime.Never,
		Settled:      l.client.Settled(now),
		AwaitsGrants: l.client.AwaitsGrants(now),
	}
	if now.Before(after.Expiry) {
		after.AcquiredAt = min(before.AcquiredAt, now)
	}
	l.observer.LeaseUpdated(now, before, after, l.ordinary)
	l.setStatus(after)
}

// LongestGrant returns how much longer any voter's grant to this node lasts. Grants of a minority count, because that
// minority may be a quorum after the voters have changed.
func (l *Lease) LongestGrant() time.Duration {
	var latest uptime.Instant
	l.steps.between(func() { latest = l.client.LatestExpiry() })
	return max(l.gate.Deadline(), latest).Sub(l.clock.Now())
}

// RoundTrip returns the smoothed round-trip time to a voter, or 0 if that voter has not responded yet.
func (l *Lease) RoundTrip(voter string) (d time.Duration) {
	l.steps.between(func() { d = l.client.RoundTrip(voter) })
	return d
}

// State returns what the next process needs in order to continue this lease.
func (l *Lease) State() (state promise.ClientState) {
	l.steps.between(func() { state = l.client.State() })
	return state
}
