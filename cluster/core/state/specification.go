package state

import (
	"cmp"
	"encoding/json"
)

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
		if g.Service != "" {
			s.addUnitCheck(&g)
		}
		s.Groups[g.Name] = &g
	}
	for _, check := range checks {
		s.Checks[check.Name] = &check
	}
	return s
}

// Content returns the groups and checks as JSON, in which the keys of maps are sorted. Signatures depend on these bytes, so
// a field that is added to a group or a check has to be omitted while it is zero.
func (s Specification) Content() []byte {
	text, err := json.Marshal(Specification{Groups: s.Groups, Checks: s.Checks})
	if err != nil {
		panic(err) // Marshal fails only for unsupported types.
	}
	return append(text, '\n')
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

// Rejection is a replicated specification on which a host does not act.
type Rejection struct {
	Specification Specification
	Reason        string
}

// Keeping returns the view of a host that rejects the specification of s, and keeps an earlier one. A group that s lacks
// keeps the assignment that it had in the host's previous view, so that its holder continues to serve it.
func (s *State) Keeping(kept Specification, reason string, previous *State) *State {
	view := *s
	view.Rejected = &Rejection{Specification: s.Specification(), Reason: reason}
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
