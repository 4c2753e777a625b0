package state

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
)

// Catalog has the groups of a specification by what they contain. Parts of a node look at the state several times a second, and need not go
// through a thousand groups for the few that concern them. Nothing in it may be changed.
type Catalog struct {
	ByAddress   map[netip.Addr][]*Group // sorted by name; several only for a link-local address
	ByInterface map[string][]netip.Addr // the addresses on each interface that groups use
	ByTogether  map[string][]*Group     // the groups of each `together` set, sorted by name
	ByCheck     map[string][]*Group     // the groups that depend on each check, sorted by name
	// By name: the groups that have checks, a vrrp section or notify scripts, and those that are routed.
	Checked, VRRP, Notified, Routed map[string]*Group

	Of    map[string]*Group // all groups
	Names []string          // of all groups, sorted
}

// Catalog returns the catalog of the state's groups.
func (s *State) Catalog() *Catalog {
	if s.Cataloged != nil && isSameMap(s.Cataloged.Of, s.Groups) {
		return s.Cataloged
	}
	return catalogOf(s.Groups) // of a state that no command has made
}

func catalogOf(groups map[string]*Group) *Catalog {
	c := &Catalog{
		Of: groups, Names: slices.Sorted(maps.Keys(groups)), ByAddress: make(map[netip.Addr][]*Group, len(groups)), ByInterface: map[string][]netip.Addr{},
		ByTogether: map[string][]*Group{}, ByCheck: map[string][]*Group{},
		Checked: map[string]*Group{}, VRRP: map[string]*Group{}, Notified: map[string]*Group{}, Routed: map[string]*Group{},
	}
	for _, name := range c.Names {
		g := groups[name]
		for _, a := range g.Addresses {
			ip := a.Prefix.Addr()
			c.ByAddress[ip], c.ByInterface[a.Interface] = append(c.ByAddress[ip], g), append(c.ByInterface[a.Interface], ip)
		}
		if g.Together != "" {
			c.ByTogether[g.Together] = append(c.ByTogether[g.Together], g)
		}
		for _, use := range g.Checks {
			c.ByCheck[use.Name] = append(c.ByCheck[use.Name], g)
		}
		addIf := func(is bool, to map[string]*Group) {
			if is {
				to[name] = g
			}
		}
		addIf(len(g.Checks) > 0, c.Checked)
		addIf(g.VRRP != nil, c.VRRP)
		addIf(g.Notify != nil, c.Notified)
		addIf(g.Routed, c.Routed)
	}
	return c
}

// isSameMap reports whether two states share a map, which they do until a command changes it.
func isSameMap[T any](a, b map[string]T) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

// SharesAssignments reports whether a state certainly has the groups and assignments of another one, which may be nil. It takes no time.
func (s *State) SharesAssignments(other *State) bool {
	return other != nil && isSameMap(s.Groups, other.Groups) && isSameMap(s.Assignments, other.Assignments)
}

// SharesPlacementInputs reports whether a state certainly has all that decides who holds a group in common with another one, which may be nil. Most
// commands only add to the history.
func (s *State) SharesPlacementInputs(other *State) bool {
	return s.SharesAssignments(other) && s.Paused == other.Paused && maps.Equal(s.Nodes, other.Nodes)
}
