package promise

import (
	"time"

	"vipd/cluster/uptime"
)

// This file has every rule for a change of the voters, in the order in which they apply.
//
// Any two quorums of one configuration share a voter. So do two quorums of configurations that differ by one voter, and Raft
// changes only one at a time. Quorums that are two changes apart need not. No address may therefore be held under a configuration
// any more when the change after the next one begins:
//
//	 1. the change to B begins        B is committed                    the change to C may begin
//	----------+-----------------------------+---------------------------------------+-----------> time
//	          |  2. each voter stores B,    |<--------- the longest lease --------->|
//	          |     and stops renewing      |  3. clients switch to B, and keep     |
//	          |     under A                 |     their grants from A until they end|
//
// A commit means that a quorum of B has stored it. That quorum shares a voter with every quorum of A, so no lease under A is
// renewed after the commit. When the longest lease has passed since then, none is left; longest_lease.go says how long that is.

// Quorum returns how many of a number of voters form a quorum.
func Quorum(voters int) int { return voters/2 + 1 }

// VotersCommitted is a committed voter configuration. A state machine learns it from its own log, or from a voter that
// rejects an outdated request.
type VotersCommitted struct {
	Index uint64
	Names []string
}

// 1. The leader begins a change only when every lease from before the previous one has ended.

// ChangeDelay tells the leader when it may begin a change of the voters. The zero value permits none.
type ChangeDelay struct {
	term    uint64         // in which this node leads, or 0
	since   uptime.Instant // leases that the delay has to outlast were last renewed before this
	config  uint64         // the index of the newest committed configuration
	longest time.Duration  // the longest lease that the log permits

	profiles  time.Duration  // see [LongestLease.Profiles]
	notBefore uptime.Instant // when the delay would have ended under a slower profile that the log has forgotten
}

// Elected starts the delay, because the previous leader may have just committed a change.
func (d *ChangeDelay) Elected(now uptime.Instant, term uint64) {
	d.term = term
	d.since = now
}

// Deposed forbids changes until this node is elected again.
func (d *ChangeDelay) Deposed() { d.term = 0 }

// Suspended starts the delay again, because the clock no longer tells how much time has passed.
func (d *ChangeDelay) Suspended(now uptime.Instant) { d.since = now }

// Follow starts the delay again when a configuration has been committed. It does the same when the longest lease has become
// shorter, because a node ends its extended lease in the log while an ordinary lease is still left of it.
//
// A faster profile never shortens a delay that has begun. The log forgets the slower one without the confirmation of a node that
// has been removed, and that node may have renewed under it until the last change.
func (d *ChangeDelay) Follow(now uptime.Instant, view View) {
	if view.Voters.Index > d.config {
		d.since = now
	}
	if view.Longest.Profiles < d.profiles {
		d.notBefore = max(d.notBefore, d.since.Add(view.Timing.PromiseDuration(d.profiles)))
	}
	longest := view.Longest.inLog()
	if longest < d.longest {
		d.since = now
	}
	d.profiles = view.Longest.Profiles
	d.config = view.Voters.Index
	d.longest = longest
}

// IsOver reports whether a change may begin. view is the last argument of Follow, term is Raft's current term, and logConfig is
// the index of the newest configuration in the log, committed or not.
func (d *ChangeDelay) IsOver(now uptime.Instant, view View, term, logConfig uint64) bool {
	leads := d.term != 0 && d.term == term
	isCommitted := logConfig == d.config
	return leads && isCommitted && now.Sub(d.since) >= view.Timing.PromiseDuration(view.Longest.InUse()) && !now.Before(d.notBefore)
}

// 2. A voter renews only under the newest configuration in its log, whether or not that is committed.

// setLogConfig records the newest configuration in the log. It falls if a new leader drops an uncommitted one.
func (v *Voter) setLogConfig(index uint64) {
	index = max(index, v.voters.Index)
	v.unsaved = v.unsaved || index != v.logConfig
	v.logConfig = index
}

// setVoters records a committed configuration, to which the voter refers outdated clients.
func (v *Voter) setVoters(voters VotersCommitted) {
	if voters.Index > v.voters.Index {
		v.voters = voters
		v.setLogConfig(v.logConfig)
	}
}

// acceptConfig reports whether a request counts on the log's configuration. While that is uncommitted, no client knows it, so this
// voter renews nothing.
func (v *Voter) acceptConfig(r RenewRequest) bool {
	switch {
	case r.ConfigIndex < v.logConfig:
		v.outdated = append(v.outdated, SendVoters{To: r.LeaseID, Voters: v.voters})
		return false
	case r.ConfigIndex > v.logConfig:
		return false // This node may have been removed, and another host may now vote under its name.
	}
	return true
}

// 3. A client counts its quorum among the newest committed voters that it knows.

// setVoters switches to a newer voter configuration. Grants from a quorum of the old one stay valid until they expire,
// because the leader waits that long before it changes the voters again.
func (c *Client) setVoters(voters VotersCommitted) {
	if voters.Index <= c.voters.Index {
		return
	}
	for _, a := range c.addresses {
		if a.held {
			a.carriedUntil = max(a.carriedUntil, c.quorumExpiry(a.granted))
		}
	}
	c.voters = voters
	c.setPeers(voters.Names)
	c.renewNow = true
}

// grantedUntil returns until when an address is safe to hold. expiry is that of its grants from the current voters.
func (a *address) grantedUntil(expiry uptime.Instant) uptime.Instant {
	return max(expiry, a.carriedUntil)
}

// dropCarriedGrants stops relying on the grants of the previous voters, because one of them may have ended its session.
func (c *Client) dropCarriedGrants() {
	for _, a := range c.addresses {
		a.carriedUntil = 0
	}
}
