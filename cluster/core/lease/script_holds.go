package lease

import (
	"log/slog"
	"net/netip"
	"slices"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// scriptHolds keeps addresses from being released while a prepare or release script of their group runs, and has the helper
// process kill those scripts before a grant ends. A script relies on the grants whether or not the addresses pass the fence.
//
// A script may finish after its address has been revoked, but renewals no longer prolong it. scriptHolds is safe for concurrent use.
type scriptHolds struct {
	gate  *Gate
	alarm alarm

	mu         loop.Mutex // taken before the Gate's
	byAddress  map[netip.Addr]*scriptHold
	leaseUntil uptime.Instant // when the first grant ends; 0 if there is none
}

type scriptHold struct {
	scripts int
	until   uptime.Instant // when the scripts have to end because the address was revoked; 0 while it is granted
}

// longAgo is an instant that has passed. Unlike 0, it makes an alarm ring.
const longAgo = uptime.Instant(1)

func newScriptHolds(gate *Gate, helper platform.Alarm, log *slog.Logger) *scriptHolds {
	return &scriptHolds{gate: gate, alarm: alarm{helper, log}, byAddress: map[netip.Addr]*scriptHold{}}
}

// begin holds ips for a script until end is called. It holds none, and returns false, unless all are granted.
//
// The Gate learns of a revocation first. So either the Gate refuses here, or revoke is still to come and will find the hold.
func (s *scriptHolds) begin(ips []netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !s.gate.permitsByGrant(ip) }) {
		return false
	}
	for _, ip := range ips {
		if s.byAddress[ip] == nil {
			s.byAddress[ip] = &scriptHold{}
		}
		s.byAddress[ip].scripts++
	}
	return true
}

// end undoes begin.
func (s *scriptHolds) end(ips []netip.Addr) {
	s.change(func() {
		for _, ip := range ips {
			hold := s.byAddress[ip]
			hold.scripts--
			if hold.scripts == 0 {
				delete(s.byAddress, ip)
			}
		}
	})
}

// holds reports whether a script relies on the grant of ip.
func (s *scriptHolds) holds(ip netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byAddress[ip] != nil
}

// setDeadline sets when the first grant ends, or 0 if there is none.
func (s *scriptHolds) setDeadline(at uptime.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaseUntil = at
	s.setAlarm()
}

// revoke limits the scripts of ips to the current deadline.
func (s *scriptHolds) revoke(ips []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ip := range ips {
		if hold := s.byAddress[ip]; hold != nil && hold.until == 0 {
			hold.until = max(s.leaseUntil, longAgo)
		}
	}
}

// shorten ends the scripts of revoked addresses no later than their grants. Grants end early if a voter has ended the
// session, for example because it expired while this virtual machine was paused. Another node may already be running its own
// script then. Grants from former voters do not count, so a change of the voters can end such a script early.
func (s *scriptHolds) shorten(grantedUntil func(netip.Addr) uptime.Instant) {
	s.change(func() {
		for ip, hold := range s.byAddress {
			if hold.until != 0 {
				hold.until = min(hold.until, max(grantedUntil(ip), longAgo))
			}
		}
	})
}

// refresh restarts the alarm for an unchanged deadline.
func (s *scriptHolds) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setAlarm()
}

// change sets the alarm only if edit moves the deadline. Setting an alarm that has just rung would let a killed script start again
// for the last moments of the lease.
func (s *scriptHolds) change(edit func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.deadline()
	edit()
	if s.deadline() != previous {
		s.setAlarm()
	}
}

// deadline returns when the first grant ends on which a script may rely, or 0 if there is none. The caller holds mu.
func (s *scriptHolds) deadline() uptime.Instant {
	deadline := s.leaseUntil
	for _, hold := range s.byAddress {
		if hold.until != 0 && (deadline == 0 || hold.until.Before(deadline)) {
			deadline = hold.until
		}
	}
	return deadline
}

// setAlarm leaves the alarm as it is if there is no deadline. The caller holds mu.
func (s *scriptHolds) setAlarm() {
	if deadline := s.deadline(); deadline != 0 {
		s.alarm.set(deadline)
	}
}
