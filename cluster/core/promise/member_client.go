package promise

import (
	"net/netip"
	"slices"

	"vipd/cluster/uptime"
)

// MemberClient is a [Client] that follows the Raft log. It decides whether a process may request anything, from which voters, and
// for how long.
//
//	               the view is current                     a restart-hold, once the log permits it
//	replaying ---------------------------> following <-------------------------------------------> extending
//	the provisional lease                  the profile's lease      it ends or is cancelled        a lease until its end
//
// In any of these, a view in which the node's entry is not its own gives the client no voters. A process on a copy of a
// member's data therefore has nobody to ask.
type MemberClient struct {
	*Client
	name        string
	view        View
	isCurrent   bool           // some view has been current
	extendUntil uptime.Instant // the end of the restart-hold, or 0

	expiry        uptime.Instant // see Expiry
	carriedExpiry uptime.Instant // of the lease under the previous voters
	contests      contests
	challenged    map[netip.Addr]bool
}

// NewMemberClient returns the client of a process. client must have the [ProvisionalTiming].
func NewMemberClient(name string, client *Client) *MemberClient {
	return &MemberClient{Client: client, name: name, contests: contests{}}
}

// Follow gives the client a new view, or a new end of its restart-hold, and returns the actions to perform. extendUntil is 0 if
// there is no restart-hold.
func (m *MemberClient) Follow(now uptime.Instant, view View, extendUntil uptime.Instant) []ClientAction {
	m.view = view
	m.isCurrent = m.isCurrent || view.isCurrent()
	m.extendUntil = extendUntil
	if view.Entry != OwnEntry {
		return m.Step(now, Tick{}) // The process may be running on a copy of the member's data.
	}
	return m.Step(now, view.Voters)
}

// Step is like [Client.Step].
func (m *MemberClient) Step(now uptime.Instant, event ClientEvent) []ClientAction {
	if _, isSuspension := event.(Suspended); isSuspension {
		m.carriedExpiry = 0
	}
	if timing := m.timingAt(now); timing != m.timing {
		event = Batch[ClientEvent]{event, TimingChanged{timing}}
	}
	config := m.voters.Index
	actions := m.Client.Step(now, event)
	m.updateExpiry(now, m.voters.Index != config, m.saysExpired(event))
	m.challenged = m.contests.update(now, m.Client)

	// A node that was restored from a backup has learned the voters from an earlier view. Its renewals would keep alive the
	// member that has joined under its name since.
	if m.view.Entry == OtherDirectory && m.view.IsReplayed {
		return slices.DeleteFunc(actions, isRequest)
	}
	return actions
}

func isRequest(action ClientAction) bool {
	_, is := action.(SendRequest)
	return is
}

// timingAt returns the timing that the client may use. An extended lease shrinks as time passes.
func (m *MemberClient) timingAt(now uptime.Instant) Timing {
	if !m.isCurrent {
		return m.timing // The view may have a long lease that nobody waits for any more.
	}
	return m.view.Longest.extend(m.name, m.view.Timing, m.extendUntil.Sub(now))
}

// updateExpiry lets the lease from the previous voters count while a new voter has not responded yet.
func (m *MemberClient) updateExpiry(now uptime.Instant, hasNewVoters, hasExpiredAtVoter bool) {
	if hasNewVoters {
		m.carriedExpiry = m.expiry
	}
	switch expiry := m.LeaseExpiry(); {
	case expiry != 0:
		m.expiry = expiry
	case hasExpiredAtVoter && now.Before(m.expiry) && !now.Before(m.carriedExpiry):
		// This clock has stood still, as in a paused virtual machine, so the lease may have ended long ago.
		m.expiry = max(now.Add(-2*m.timing.Lease), 1)
	default:
		m.expiry = min(max(now, m.carriedExpiry), m.expiry)
	}
}

// saysExpired reports whether an event has a voter's notice that the client's session has expired. A voter that has restarted
// offers a new session instead.
func (m *MemberClient) saysExpired(event ClientEvent) bool {
	switch event := event.(type) {
	case Batch[ClientEvent]:
		return slices.ContainsFunc(event, m.saysExpired)
	case RenewResponse:
		return event.LeaseID == m.id && event.Session == 0
	default:
		return false
	}
}

// Expiry returns when the node's lease ends unless it is renewed, or when it has ended. It is 0 before the first lease. The
// fence's deadline does not depend on it.
func (m *MemberClient) Expiry() uptime.Instant { return m.expiry }

// Challenged returns the held addresses for which another node is waiting. Either this node retains them (see [Want.Retain]),
// or too few voters reach both nodes. The caller must not modify the result.
func (m *MemberClient) Challenged() map[netip.Addr]bool { return m.challenged }
