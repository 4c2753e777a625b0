package state

import "cmp"

// Specification is the part of a [State] that says what the hosts execute and configure, with its signature.
type Specification struct {
	Index     uint64            `json:"index,omitempty"` // see State.SpecIndex
	Groups    map[string]*Group `json:"groups,omitempty"`
	Checks    map[string]*Check `json:"checks,omitempty"`
	Signature Signature         `json:"signature"`
}

// SpecificationOf returns the specification that [SetGroups] makes of groups and checks, without an index or a signature.
func SpecificationOf(groups []Group, checks []Check) Specification {
	s := Specification{Groups: make(map[string]*Group, len(groups)), Checks: make(map[string]*Check, len(checks))}
	for _, g := range groups {
		s.Groups[g.Name] = &g
	}
	for _, check := range checks {
		s.Checks[check.Name] = &check
	}
	return s
}

// SharesContent reports in constant time whether two specifications come from the same command or snapshot. A false
// result does not prove that they differ.
func (s Specification) SharesContent(other Specification) bool {
	return isSameMap(s.Groups, other.Groups) && isSameMap(s.Checks, other.Checks)
}

// Specification returns the state's specification.
func (s *State) Specification() Specification {
	return Specification{Index: s.SpecIndex, Groups: s.Groups, Checks: s.Checks, Signature: s.Signature}
}

// Keeping returns the view of a host that rejects the specification of s, and keeps an earlier one. A group that s lacks
// keeps the assignment that it had in the host's previous view, so that its holder continues to serve it.
func (s *State) Keeping(kept Specification, reason string, previous *State) *State {
	view := *s
	view.Rejected = reason
	view.SpecIndex = kept.Index
	view.Groups = kept.Groups
	view.Checks = kept.Checks
	view.Signature = kept.Signature
	view.Cataloged = previous.Cataloged
	view.Cataloged = view.Catalog()
	view.Assignments = make(map[string]*Assignment, len(kept.Groups))
	for name := range kept.Groups {
		view.Assignments[name] = cmp.Or(s.Assignments[name], previous.Assignments[name], &Assignment{Group: name})
	}
	return &view
}
