package state

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
)

// apply replaces the groups and checks. A group that gets an address of another one also gets a new serial, by which its holder
// comes before the other group's.
func (s SetGroups) apply(c *change) error {
	checks := make(map[string]*Check, len(s.Checks))
	for _, c := range s.Checks {
		checks[c.Name] = &c
	}
	groups := make(map[string]*Group, len(s.Groups))
	owner, with := map[netip.Addr]string{}, map[netip.Addr]*Group{}
	for _, g := range s.Groups {
		if groups[g.Name] != nil {
			return fmt.Errorf("%w: group %s is there twice", ErrInvalid, g.Name)
		}
		for _, a := range g.Addresses {
			if other, taken := owner[a.Unique()]; taken {
				return fmt.Errorf("%w: address %s is in group %s and in group %s", ErrInvalid, a.Prefix.Addr(), other, g.Name)
			}
			owner[a.Unique()] = g.Name
			// An address is promised to one node, whatever its link.
			if other := with[a.Prefix.Addr()]; other != nil && other.Name != g.Name && (other.Together != g.Together || g.Together == "") {
				return fmt.Errorf("%w: address %s is in the groups %s and %s, which are not together", ErrInvalid, a.Prefix.Addr(), other.Name, g.Name)
			}
			with[a.Prefix.Addr()] = &g
		}
		for _, u := range g.Checks {
			if checks[u.Name] == nil {
				return fmt.Errorf("%w: group %s names check %s, which is not there", ErrInvalid, g.Name, u.Name)
			}
		}
		groups[g.Name] = &g
	}
	changes := append(differing("group", c.Groups, groups), differing("check", c.Checks, checks)...)
	if s.Revision != nil && *s.Revision != c.SpecIndex {
		if len(changes) == 0 {
			return nil // the command came twice
		}
		return fmt.Errorf("%w: it is of revision %d, and the change is based on %d", ErrSpecChanged, c.SpecIndex, *s.Revision)
	}
	taken := map[string]bool{} // groups that get addresses of others
	for name, g := range c.Groups {
		for _, a := range g.Addresses {
			now := owner[a.Unique()]
			taken[now] = taken[now] || now != name
		}
		if groups[name] == nil {
			delete(c.assignments(), name)
		}
	}
	for _, g := range s.Groups {
		switch old := c.Assignments[g.Name]; {
		case old == nil:
			c.assignments()[g.Name] = &Assignment{Group: g.Name, Generation: c.nextGeneration(), Since: c.at, Reason: Reason{Cause: NewGroup}}
		case taken[g.Name]:
			next := *old
			next.Generation = c.nextGeneration()
			c.assignments()[g.Name] = &next
		}
	}
	c.record(Event{Kind: EventApplied, Reason: cmp.Or(strings.Join(changes, "; "), "nothing changed")})
	c.Groups, c.Checks, c.Cataloged = groups, checks, catalogOf(groups)
	c.SpecIndex = c.index
	return nil
}

// namesShown bounds the names that an event lists for each kind of change.
const namesShown = 5

// differing says in short what is added, changed and removed.
func differing[T any](what string, old, now map[string]*T) (parts []string) {
	all, names := maps.Clone(now), map[string][]string{}
	maps.Copy(all, old)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case old[name] == nil:
			names["added"] = append(names["added"], name)
		case now[name] == nil:
			names["removed"] = append(names["removed"], name)
		case !reflect.DeepEqual(old[name], now[name]):
			names["changed"] = append(names["changed"], name)
		}
	}
	for _, verb := range []string{"added", "changed", "removed"} {
		list := names[verb]
		if more := len(list) - namesShown; more > 0 {
			list = append(list[:namesShown], fmt.Sprintf("%d more", more))
		}
		if len(list) > 0 {
			parts = append(parts, fmt.Sprintf("%s %s %s", what, strings.Join(list, ", "), verb))
		}
	}
	return parts
}
