package state

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
)

// Catalog indexes the groups of a state. Components read the state several times a second, and the indexes save them
// from scanning a thousand groups for the few that they need. A Catalog is read-only, and its lists of groups are
// sorted by name.
type Catalog struct {
	// ByAddress has several groups for one address only if the address is link-local.
	ByAddress   map[netip.Addr][]*Group
	ByInterface map[string][]netip.Addr
	ByTogether  map[string][]*Group
	ByApart     map[string][]*Group
	ByCheck     map[string][]*Group
	ByService   map[string]*Group
	// Probed is true for the interfaces of groups with `probe: true`.
	Probed map[string]bool

	Checked  map[string]*Group // groups with health checks
	VRRP     map[string]*Group // groups with a vrrp section
	Notified map[string]*Group // groups with notify scripts
	Routed   map[string]*Group // groups that a routing daemon announces
	// Sticky has the groups that are costly to move, and the rest of their `together` sets.
	Sticky map[string]*Group

	Of    map[string]*Group // the State.Groups map that was indexed
	Names []string          // all group names, sorted
}

func catalogOf(groups map[string]*Group) *Catalog {
	c := &Catalog{
		ByAddress:   make(map[netip.Addr][]*Group, len(groups)),
		ByInterface: map[string][]netip.Addr{},
		ByTogether:  map[string][]*Group{},
		ByApart:     map[string][]*Group{},
		ByCheck:     map[string][]*Group{},
		ByService:   map[string]*Group{},
		Sticky:      map[string]*Group{},
		Probed:      map[string]bool{},
		Checked:     map[string]*Group{},
		VRRP:        map[string]*Group{},
		Notified:    map[string]*Group{},
		Routed:      map[string]*Group{},
		Of:          groups,
		Names:       slices.Sorted(maps.Keys(groups)),
	}
	for _, name := range c.Names {
		c.add(name, groups[name])
	}
	for _, set := range c.ByTogether {
		if slices.ContainsFunc(set, (*Group).IsCostlyToMove) {
			for _, g := range set {
				c.Sticky[g.Name] = g
			}
		}
	}
	return c
}

func (c *Catalog) add(name string, g *Group) {
	for _, a := range g.Addresses {
		ip := a.Prefix.Addr()
		c.Probed[a.Interface] = c.Probed[a.Interface] || g.Probe
		c.ByAddress[ip] = append(c.ByAddress[ip], g)
		c.ByInterface[a.Interface] = append(c.ByInterface[a.Interface], ip)
	}
	if g.Together != "" {
		c.ByTogether[g.Together] = append(c.ByTogether[g.Together], g)
	}
	if g.Apart.Set != "" {
		c.ByApart[g.Apart.Set] = append(c.ByApart[g.Apart.Set], g)
	}
	for _, use := range g.Checks {
		c.ByCheck[use.Name] = append(c.ByCheck[use.Name], g)
		c.Checked[name] = g
	}
	if g.Service != "" {
		c.ByService[g.Service] = g
	}
	if g.IsCostlyToMove() {
		c.Sticky[name] = g
	}
	if g.VRRP != nil {
		c.VRRP[name] = g
	}
	if g.Notify != nil {
		c.Notified[name] = g
	}
	if g.Routed {
		c.Routed[name] = g
	}
}

// isSameMap reports whether a and b are the same map object. States share a map until a command changes it.
func isSameMap[T any](a, b map[string]T) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}
