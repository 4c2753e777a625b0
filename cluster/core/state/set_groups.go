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

// SetGroups replaces the specification: all groups and all checks.
type SetGroups struct {
	// Revision is the State.SpecIndex on which the change is based. The command is rejected with ErrSpecChanged if the
	// specification has changed since. If Revision is nil, the command is unconditional.
	Revision *uint64 `json:"revision,omitempty"`
	Groups   []Group `json:"groups"`
	Checks   []Check `json:"checks,omitempty"`
	Sign     Sign    `json:"sign,omitzero"`
	// Summary describes the change for the history. Without it, the history only names the groups and checks that differ.
	Summary string `json:"summary,omitempty"`
}

func (s SetGroups) apply(c *change) error {
	next := SpecificationOf(s.Groups, s.Checks)
	groups := next.Groups
	checks := next.Checks
	seen := make(map[string]bool, len(s.Groups))
	for _, g := range s.Groups {
		if seen[g.Name] {
			return fmt.Errorf("%w: duplicate group %s", ErrInvalid, g.Name)
		}
		seen[g.Name] = true
		for _, use := range g.Checks {
			if checks[use.Name] == nil {
				return fmt.Errorf("%w: group %s uses the undefined check %s", ErrInvalid, g.Name, use.Name)
			}
		}
	}
	owners, err := s.addressOwners()
	if err != nil {
		return err
	}

	changes := append(summarizeChanges("group", c.Groups, groups), summarizeChanges("check", c.Checks, checks)...)
	if s.Revision != nil && *s.Revision != c.SpecIndex {
		if len(changes) == 0 {
			return nil // This is a retry.
		}
		return fmt.Errorf("%w: it is at revision %d, but this change is based on revision %d",
			ErrSpecChanged, c.SpecIndex, *s.Revision)
	}
	if len(changes) == 0 && s.Sign.isAppliedIn(c.old) {
		return nil
	}
	if err := s.Sign.apply(c); err != nil {
		return err
	}

	s.updateAssignments(c, groups, owners)
	summary := cmp.Or(s.Summary, strings.Join(changes, "; "), "nothing changed")
	c.record(Event{Kind: EventApplied, Reason: summary})
	c.keepRevisions(summary)
	c.Groups = groups
	c.Checks = checks
	c.Cataloged = catalogOf(groups)
	c.SpecIndex = c.index
	return nil
}

// addressOwners maps each [Address.Unique] to the name of its group. It fails if groups share an address.
func (s SetGroups) addressOwners() (map[netip.Addr]string, error) {
	owners := map[netip.Addr]string{}
	lastUser := map[netip.Addr]*Group{}
	for _, g := range s.Groups {
		for _, a := range g.Addresses {
			ip := a.Prefix.Addr()
			if other, taken := owners[a.Unique()]; taken {
				return nil, fmt.Errorf("%w: address %s is in both group %s and group %s", ErrInvalid, ip, other, g.Name)
			}
			owners[a.Unique()] = g.Name

			// Voters promise an IP address to one node regardless of the interface. Groups that use the same link-local
			// address on different links must therefore move together.
			other := lastUser[ip]
			if other != nil && other.Name != g.Name && (g.Together == "" || other.Together != g.Together) {
				return nil, fmt.Errorf("%w: groups %s and %s share address %s but are not in one `together` set",
					ErrInvalid, other.Name, g.Name, ip)
			}
			lastUser[ip] = &g
		}
	}
	return owners, nil
}

// updateAssignments creates and deletes assignments to match the new groups. A group that takes an address from another
// group gets a new generation, so that its holder's claim to the address outranks that of the previous holder.
func (s SetGroups) updateAssignments(c *change, groups map[string]*Group, owners map[netip.Addr]string) {
	takesAddress := map[string]bool{}
	for name, old := range c.Groups {
		for _, a := range old.Addresses {
			if owner := owners[a.Unique()]; owner != name {
				takesAddress[owner] = true
			}
		}
		if groups[name] == nil {
			delete(c.assignments(), name)
		}
	}
	for _, g := range s.Groups {
		switch {
		case c.Assignments[g.Name] == nil:
			c.assignments()[g.Name] = &Assignment{
				Group:      g.Name,
				Generation: c.nextGeneration(),
				Since:      c.at,
				Reason:     Reason{Cause: NewGroup},
			}
		case takesAddress[g.Name]:
			c.assignment(g.Name).Generation = c.nextGeneration()
		}
		c.followFailback(&g)
	}
}

// maxNamesInSummary limits how many names an event lists for each kind of change.
const maxNamesInSummary = 5

// summarizeChanges returns phrases such as "group db, web added" for the history.
func summarizeChanges[T any](noun string, before, after map[string]*T) []string {
	all := maps.Clone(after)
	maps.Copy(all, before)
	namesByVerb := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case before[name] == nil:
			namesByVerb["added"] = append(namesByVerb["added"], name)
		case after[name] == nil:
			namesByVerb["removed"] = append(namesByVerb["removed"], name)
		case !reflect.DeepEqual(before[name], after[name]):
			namesByVerb["changed"] = append(namesByVerb["changed"], name)
		}
	}
	var phrases []string
	for _, verb := range []string{"added", "changed", "removed"} {
		names := namesByVerb[verb]
		if more := len(names) - maxNamesInSummary; more > 0 {
			names = append(names[:maxNamesInSummary], fmt.Sprintf("%d more", more))
		}
		if len(names) > 0 {
			phrases = append(phrases, fmt.Sprintf("%s %s %s", noun, strings.Join(names, ", "), verb))
		}
	}
	return phrases
}
