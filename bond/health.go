package bond

import (
	"cmp"
	"fmt"
	"time"
)

// Health is the condition of an interface, as far as it matters for addresses on it.
type Health struct {
	Link    string // the bond, team or other link that the interface is or is based on
	Missing int    // unusable members of the link, while others are usable
	Reason  string // describes the problem; empty if there is none
	Unfit   bool   // too few links work, so the node should hold no address on the interface
	Dead    bool   // no frame can pass
	// NoTraffic is the time since the interface got its carrier, if it has received no frame from another host since
	// then. It is 0 once the link test has passed.
	NoTraffic time.Duration
}

// Health returns the condition of a link. It is unfit if fewer members than minLinks are usable; 0 means the bond's own
// min_links, or at least one.
func (s Status) Health(minLinks int) Health {
	usable := s.Usable()
	total := len(s.Members)
	need := max(1, cmp.Or(minLinks, s.MinLinks))
	bundle := hasMembers(s.Kind)
	h := Health{Link: s.Name, Unfit: true, Dead: !s.Exists || !s.Up || !s.Carrier || bundle && usable == 0}
	switch {
	case !s.Exists:
		h.Reason = s.Name + " does not exist"
	case !s.Up:
		h.Reason = s.Name + " is down"
	case bundle && usable == 0:
		h.Reason = fmt.Sprintf("%s has no usable link of %d", s.Name, total)
	case bundle && usable < need:
		h.Reason = fmt.Sprintf("%s has %d of %d links usable, fewer than min_links (%d)", s.Name, usable, total, need)
	case !s.Carrier:
		h.Reason = s.Name + " has no carrier"
	case bundle && usable < total:
		h.Unfit = false
		h.Missing = total - usable
		h.Reason = fmt.Sprintf("%s has %d of %d links usable", s.Name, usable, total)
	default:
		h.Unfit = false
	}
	return h
}

// Usable returns the number of members that can carry traffic.
func (s Status) Usable() int {
	n := 0
	for _, m := range s.Members {
		if s.usable(m) {
			n++
		}
	}
	return n
}

// usable reports whether a member can carry traffic. During down_delay it still can; during up_delay it cannot yet. In
// 802.3ad, only the members of the active aggregator can.
func (s Status) usable(m MemberStatus) bool {
	switch {
	case !m.Up:
		return false
	case s.Kind == "team" || s.Monitor == "none":
		return m.Carrier
	case m.LACP != nil && s.LACP != nil && m.LACP.Aggregator != s.LACP.Aggregator:
		return false
	}
	return m.Link == "up" || m.Link == "fail"
}
