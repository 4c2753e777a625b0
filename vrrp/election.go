package vrrp

import (
	"errors"
	"net/netip"
	"time"
)

// received verifies a packet and reacts according to the state.
func (m *Machine) received(now time.Time, ev Received) []Action {
	if m.state == Initialize {
		return nil
	}
	from := ev.Packet.Src
	a, err := m.cfg.accept(ev.Packet, ev.Rank != ByPriority)
	if err != nil {
		bad := BadAdvert{From: from, Details: err.Error(), Dropped: true}
		errors.As(err, &bad.Reason)
		return []Action{bad}
	}
	var actions []Action
	if err := m.cfg.compareAddresses(a.Addresses); err != nil {
		actions = append(actions, BadAdvert{Reason: AddressMismatch, From: from, Details: err.Error()})
	}
	if m.state == Master {
		actions = append(actions, m.masterReceived(now, a, from, ev.Rank)...)
	} else {
		m.backupReceived(now, a, ev.Rank)
	}
	switch {
	case m.state == Master:
	case a.Priority == PriorityStop:
		m.master = netip.Addr{}
	default:
		m.master = from
	}
	return actions
}

// Accepts decodes a packet from a known sender. ok is false if this router rejects it.
func (m *Machine) Accepts(p Packet) (Advertisement, bool) {
	a, err := m.cfg.accept(p, true)
	return a, err == nil
}

// backupReceived implements RFC 9568 section 6.4.2.
func (m *Machine) backupReceived(now time.Time, a Advertisement, rank Rank) {
	switch {
	case a.Priority == PriorityStop:
		m.startTimer(masterGone, now)
		return
	case rank == Senior:
		m.lowerSince = time.Time{}
	case rank == Junior || m.mayPreempt(now, a.Priority):
		return // ignore the advert: the timer continues
	}
	m.follow(now, a.Interval)
}

// mayPreempt reports whether to replace the master that sent the advert. To implement PreemptDelay, it records when
// an unbroken series of adverts with a lower priority began.
func (m *Machine) mayPreempt(now time.Time, theirs uint8) bool {
	if theirs >= m.priority {
		m.lowerSince = time.Time{}
		return false
	}
	owner := m.priority == PriorityOwner // always preempts (RFC 9568 section 6.1)
	if m.cfg.NoPreempt && !owner {
		return false
	}
	if m.lowerSince.IsZero() {
		m.lowerSince = now
	}
	return owner || !now.Before(m.lowerSince.Add(m.cfg.PreemptDelay))
}

// masterReceived implements RFC 9568 section 6.4.3. Preemption does not matter here: of two masters, the one with the
// higher priority remains, and sends an advert at once (keepalived's default).
func (m *Machine) masterReceived(now time.Time, a Advertisement, from netip.Addr, rank Rank) []Action {
	switch {
	case a.Priority == PriorityStop:
		m.startTimer(advertDue, now)
		return []Action{SendAdvert{m.priority}}
	case rank == Junior:
	case a.Priority > m.priority:
		return m.yield(now, a, Become{Backup, "a master of higher priority", from, a.Priority})
	case a.Priority == m.priority && m.cfg.Source.Less(from):
		return m.yield(now, a, Become{Backup, "a master of equal priority and higher address", from, a.Priority})
	}
	m.startTimer(advertDue, now)
	return []Action{SendAdvert{m.priority}, AnnounceAgain{}}
}

// yield becomes BACKUP after a last advert (keepalived's higher_prio_send_advert). After a partition, the other master
// may not know that there were two. The advert makes it announce its addresses again, so that clients find it.
func (m *Machine) yield(now time.Time, a Advertisement, to Become) []Action {
	m.toBackup(now)
	m.follow(now, a.Interval)
	return []Action{SendAdvert{m.priority}, to}
}
