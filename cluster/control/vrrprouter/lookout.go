package vrrprouter

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/vrrp"
)

// A lookout knows whether a router outside the cluster may be MASTER for a group. Every host that may hold the group has one, so
// the router of the next holder need not begin by waiting for adverts. It is a pure state machine.
//
//	             an outside advert                  the wait ends, or a member outbids the master
//	unsure -------------------------> following -------------------------------------------------> clear
//	  |                                   ^                      an outside advert                  | ^
//	  |                                   +---------------------------------------------------------+ |
//	  +------------------- the wait ends, or a member is MASTER or has a clear lookout ---------------+
//
// It is unsure at first, and again after the host has been deaf for so long that a BACKUP would have taken over.
type lookout struct {
	backup *vrrp.Machine // measures the wait; it gets no ticks, and so never becomes MASTER
	// master is the last advert of the outside router that the lookout follows or has followed. It is nil if there is none.
	master    *heardAdvert
	isCleared bool // the lookout is clear although the wait has not ended

	since     time.Time // when it began to listen
	hearingAt time.Time // when it was last known that adverts would arrive
	memberAt  time.Time // when a member last advertised
}

type heardAdvert struct {
	packet   vrrp.Packet
	priority uint8
	at       time.Time
}

func newLookout(cfg vrrp.Config, now time.Time) lookout {
	cfg.Priority = min(cfg.Priority, vrrp.PriorityOwner-1) // An owner would not be a BACKUP.
	cfg.NoPreempt = true
	l := lookout{backup: vrrp.NewMachine(cfg), since: now, hearingAt: now}
	l.backup.Step(now, vrrp.Start{})
	return l
}

// isClear reports whether no outside router is MASTER.
func (l *lookout) isClear(now time.Time) bool { return l.isCleared || !now.Before(l.backup.Deadline()) }

// isUnsure reports whether the lookout has neither heard an outside master, nor ruled one out.
func (l *lookout) isUnsure(now time.Time) bool { return l.master == nil && !l.isClear(now) }

// listened records whether adverts can reach the host now. A short gap changes nothing, because no BACKUP can have timed out.
func (l *lookout) listened(now time.Time, canHear bool) {
	cfg, hearingAt := l.backup.Config(), l.hearingAt
	if now.Sub(hearingAt) >= max(masterDownIntervals*cfg.Interval, 2*loop.Tick) {
		*l = newLookout(cfg, now)
		l.hearingAt = hearingAt
	}
	if canHear {
		l.hearingAt = now
	}
}

// received takes in a packet. isMember reports whether an address is that of a member's host, where the fence overrules VRRP.
func (l *lookout) received(now time.Time, p vrrp.Packet, isMember func(netip.Addr) bool) {
	advert, isAccepted := l.backup.Accepts(p)
	if !isAccepted {
		return
	}
	l.listened(now, true)
	switch {
	case !isMember(p.Src):
		if !slices.ContainsFunc(l.backup.Step(now, vrrp.Received{Packet: p}), isDrop) {
			l.master, l.isCleared = &heardAdvert{p, advert.Priority, now}, false
		}
	case advert.Priority != vrrp.PriorityStop:
		l.memberAt = now
		l.memberIsMaster(advert.Priority)
	}
}

func isDrop(action vrrp.Action) bool {
	bad, isBad := action.(vrrp.BadAdvert)
	return isBad && bad.Dropped
}

// memberIsMaster records that a member advertises a priority. One that yields to an outside router sends a last advert too.
func (l *lookout) memberIsMaster(priority uint8) {
	if l.master == nil || l.master.priority < priority {
		l.master, l.isCleared = nil, true
	}
}

// recognize corrects the lookout if it follows a member, whose first advert can arrive before the report that names its address.
func (l *lookout) recognize(isMember func(netip.Addr) bool) {
	if l.master != nil && isMember(l.master.packet.Src) {
		l.master, l.isCleared = nil, true
	}
}

// vouched records that a peer knew at some time of no outside master. One that has appeared since then would have been heard here.
func (l *lookout) vouched(at time.Time) {
	l.isCleared = l.isCleared || (l.master == nil && at.After(l.since))
}

// start returns the event that starts the group's router on a node with a lease.
func (l *lookout) start(now time.Time) vrrp.Event {
	switch {
	case l.isClear(now):
		return vrrp.Inherit{}
	case l.master != nil:
		return vrrp.Start{Since: l.master.at, Heard: &l.master.packet}
	}
	return vrrp.Start{Since: l.since}
}

// startWithoutLease returns the event that starts the router in the fallback, where other members may be MASTER too. The wait
// begins with the holder's last advert, so the takeover is as fast as keepalived's.
func (l *lookout) startWithoutLease(now time.Time) vrrp.Event {
	if l.isClear(now) && now.Sub(l.memberAt) < masterDownIntervals*l.backup.Config().Interval {
		return vrrp.Start{Since: l.memberAt}
	}
	return vrrp.Start{}
}
