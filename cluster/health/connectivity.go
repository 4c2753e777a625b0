package health

import (
	"maps"
	"slices"
)

// Gaps maps each member that reports it to the members that it does not hear, or cannot connect to. A cable, a switch port or a filter
// may fail in one direction only, or between two members only.
type Connectivity map[string][]string

// Count counts the connections of a member that fail in either direction. A leader could not reach the members at
// their other ends, or would not hear that it does.
func (g Connectivity) Count(member string) int {
	n := len(g[member])
	for other, unheard := range g {
		if other != member && slices.Contains(unheard, member) {
			n++
		}
	}
	return n
}

// Gap is a direction between two members in which nothing arrives.
type Gap struct{ From, To string }

func (g Gap) String() string { return g.From + " to " + g.To }

// List returns all gaps, sorted by the member that does not hear.
func (g Connectivity) List() (gaps []Gap) {
	for _, to := range slices.Sorted(maps.Keys(g)) {
		for _, from := range g[to] {
			gaps = append(gaps, Gap{from, to})
		}
	}
	return gaps
}

// Among returns only the gaps to members that are a key of members.
func (g Connectivity) Among(members map[string]bool) Connectivity {
	of := make(Connectivity, len(g))
	for member, unheard := range g {
		of[member] = slices.DeleteFunc(slices.Clone(unheard), func(other string) bool { return !members[other] })
	}
	return of
}
