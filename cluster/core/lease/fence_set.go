package lease

import (
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/uptime"
)

// fenceSet keeps account of the addresses in the kernel's set. It does no I/O.
//
//	            permit              Pass begins to add it
//	forbidden ---------> permitted -----------------------> passing
//	    ^                    ^       it has been blocked      |  |
//	    |                    +--------------------------------+  | forbid
//	    |        it has been blocked                             v
//	    +---------------------------------------------------- revoked
//
// An address counts as passing from before its addition until after its removal, so the account errs only on the safe side.
type fenceSet struct {
	permitted      map[netip.Addr]bool
	permittedUntil uptime.Instant                // 0 if nothing is permitted
	passing        map[netip.Addr]bool           // what may be in the kernel's set, whether revoked or not
	revoked        map[netip.Addr]uptime.Instant // the passing addresses that have to be blocked, with the end of their permission
}

func newFenceSet() fenceSet {
	return fenceSet{
		permitted: map[netip.Addr]bool{},
		passing:   map[netip.Addr]bool{},
		revoked:   map[netip.Addr]uptime.Instant{},
	}
}

// deadline returns the latest deadline that the permission of every passing address covers.
func (s *fenceSet) deadline() uptime.Instant {
	deadline := s.permittedUntil
	for _, until := range s.revoked {
		deadline = min(deadline, until)
	}
	return deadline
}

// permit also spares an address that has been revoked, but not blocked yet.
func (s *fenceSet) permit(ips []netip.Addr) {
	for _, ip := range ips {
		s.permitted[ip] = true
		delete(s.revoked, ip)
	}
}

// forbid takes effect on a passing address with revokeForbidden.
func (s *fenceSet) forbid(ips []netip.Addr) {
	for _, ip := range ips {
		delete(s.permitted, ip)
	}
}

// revokeForbidden revokes whatever passes without being permitted any more. Call it before permittedUntil moves.
func (s *fenceSet) revokeForbidden() {
	deadline := s.deadline()
	for ip := range s.passing {
		if _, isRevoked := s.revoked[ip]; !isRevoked && !s.permitted[ip] {
			s.revoked[ip] = deadline
		}
	}
}

// extendRevoked moves the end of each revoked address's permission, and never to an earlier time.
func (s *fenceSet) extendRevoked(grantedUntil func(netip.Addr) uptime.Instant) {
	for ip, until := range s.revoked {
		s.revoked[ip] = max(until, grantedUntil(ip))
	}
}

// mayStay reports whether ip passes and does not have to be blocked.
func (s *fenceSet) mayStay(ip netip.Addr) bool {
	_, isRevoked := s.revoked[ip]
	return s.passing[ip] && s.permitted[ip] && !isRevoked
}

// except returns the passing addresses, apart from those of wanted that may stay.
func (s *fenceSet) except(wanted []netip.Addr) []netip.Addr {
	others := maps.Clone(s.passing)
	for _, ip := range wanted {
		if s.mayStay(ip) {
			delete(others, ip)
		}
	}
	return slices.Collect(maps.Keys(others))
}

// add counts the permitted ones of wanted as passing, and returns those that were not before.
func (s *fenceSet) add(wanted []netip.Addr) (added []netip.Addr) {
	for _, ip := range wanted {
		if s.permitted[ip] && !s.passing[ip] {
			s.passing[ip] = true
			added = append(added, ip)
		}
	}
	return added
}

// remove records that ips have been blocked.
func (s *fenceSet) remove(ips []netip.Addr) {
	for _, ip := range ips {
		delete(s.passing, ip)
		delete(s.revoked, ip)
	}
}
