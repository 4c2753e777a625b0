package lease

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/uptime"
)

// Lease is this node's own lease. It performs the actions of a [promise.MemberClient] on the Gate and the holds (lease_actions.go).
// A revoked address stays granted until the host cannot serve it any more; release.go decides when that is.
//
// Its exported methods are safe for concurrent use. Those of leaseStatus never wait for a step.
type Lease struct {
	*leaseStatus

	id       promise.LeaseID
	gate     *Gate
	holds    *holds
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

// newLeaseID returns the ID of this process's client, which is that of the previous process if its lease was adopted.
func newLeaseID(hold *RestartHold) promise.LeaseID {
	if hold.Adopted != nil {
		return hold.Adopted.Client.LeaseID
	}
	return promise.LeaseID(rand.Uint64() | 1) // never 0, which means "none"
}

func newLease(o Options, shared sharedParts, id promise.LeaseID, predecessor *savedState) *Lease {
	l := &Lease{
		leaseStatus: &leaseStatus{clock: o.Clock, log: o.Log, changed: shared.changed, status: Status{AcquiredAt: uptime.Never}},
		id:          id,
		gate:        o.Gate,
		holds:       newHolds(o.Gate, o.ScriptAlarm, o.Log),
		steps:       shared.steps,
		observer:    o.Observer,
		revoked:     make(chan struct{}, 1),
		outbox:      shared.outbox,
		client:      promise.NewMemberClient(o.Self.Node, newClient(o, id, predecessor)),
	}
	if adopted := o.RestartHold.Adopted; adopted != nil {
		l.holds.setDeadline(uptime.Instant(adopted.Until))
		l.adoptUnits(adopted)
	}
	return l
}

// newClient returns the client of a new process. After a restart-hold it continues the previous process's lease. After any other
// restart it names that lease to the voters, who can then end it early. After a boot there is no previous lease, and one
// whose addresses may still be on the host has to run out.
func newClient(o Options, id promise.LeaseID, predecessor *savedState) *promise.Client {
	timing := promise.ProvisionalTiming(o.Disk.MaxLease())
	switch adopted := o.RestartHold.Adopted; {
	case adopted != nil:
		client := promise.ResumeClient(timing, adopted.Client)
		client.Keep(adopted.has)
		return client
	case predecessor != nil && !o.Unprivileged: // OpenHost has removed its addresses.
		return promise.NewClient(id, predecessor.LeaseID, timing)
	}
	return promise.NewClient(id, 0, timing)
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

// follow gives the client a new view, or a new end of its restart-hold, and performs the resulting actions.
func (l *Lease) follow(now uptime.Instant, view promise.View, extendUntil uptime.Instant) {
	l.ordinary = view.Timing.Lease
	l.perform(now, l.client.Follow(now, view, extendUntil))
}

// step gives the client an event and performs the resulting actions.
func (l *Lease) step(now uptime.Instant, event promise.ClientEvent) {
	l.perform(now, l.client.Step(now, event))
}

// deadline returns when the next tick is due.
func (l *Lease) deadline() uptime.Instant { return l.client.Deadline() }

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
