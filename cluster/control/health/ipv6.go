package health

import "time"

// ipv6Grace is how long IPv6 may be off on an interface before that counts. NetworkManager turns it off for a moment whenever it
// activates or reapplies a connection, and a move would cost the group's clients their connections.
const ipv6Grace = time.Second

// ipv6Switches follows IPv6 on the host's interfaces. The zero value is ready to use.
type ipv6Switches struct {
	// offSince has the interfaces on which IPv6 has ever been on. The value is zero while it is.
	offSince map[string]time.Time
}

// isOff records whether IPv6 is on, and reports whether it has been off for long enough to count.
func (s *ipv6Switches) isOff(iface string, isOn bool, now time.Time) bool {
	if s.offSince == nil {
		s.offSince = map[string]time.Time{}
	}
	since, hasBeenOn := s.offSince[iface]
	switch {
	case isOn:
		s.offSince[iface] = time.Time{}
		return false
	case hasBeenOn && since.IsZero():
		s.offSince[iface] = now
		return false
	}
	return !hasBeenOn || now.Sub(since) >= ipv6Grace
}
