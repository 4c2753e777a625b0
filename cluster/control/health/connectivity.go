package health

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// Connectivity maps each reporting member to the peers that it cannot reach by one protocol. A cable, a switch port or
// a firewall may fail in one direction only, or between two members only.
type Connectivity map[string][]string

// Count returns the number of failed paths that begin or end at member.
func (c Connectivity) Count(member string) int {
	n := len(c[member])
	for other, peers := range c {
		if other != member && slices.Contains(peers, member) {
			n++
		}
	}
	return n
}

// Gap is a path from one member to another on which nothing arrives.
type Gap struct{ From, To string }

func (g Gap) String() string { return g.From + " to " + g.To }

// List returns all gaps, sorted by the member that reports them.
func (c Connectivity) List() (gaps []Gap) {
	for _, to := range slices.Sorted(maps.Keys(c)) {
		for _, from := range c[to] {
			gaps = append(gaps, Gap{from, to})
		}
	}
	return gaps
}

// Among returns a copy without the gaps to peers that are not in members.
func (c Connectivity) Among(members map[string]bool) Connectivity {
	among := make(Connectivity, len(c))
	for member, peers := range c {
		among[member] = slices.DeleteFunc(slices.Clone(peers), func(other string) bool { return !members[other] })
	}
	return among
}

// UDPTimeout returns how long a peer's datagrams may be absent before it is reported as unreachable: three renewals,
// but at least 250 ms, so that a very short lease does not get every busy host reported.
func UDPTimeout(view *state.State) time.Duration {
	return max(3*view.Profile.Renew, 250*time.Millisecond)
}
