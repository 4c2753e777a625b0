// Package spec parses, validates, formats and compares the cluster specification: the YAML file of `vipctl apply` and
// `vipctl get`, which lists the groups of virtual IPs and their health checks. It also defines the [Backup] format.
//
// [Rules.Decode] is a YAML decoder that the node file uses as well. Every key must be known and unique, and every
// value must have one possible meaning. All problems are reported at once, each with its line, key and remedy.
package spec

import (
	"cmp"
	_ "embed"
	"math"
	"slices"
	"time"

	"vipd/cluster/core/state"
)

// Spec describes what the cluster should serve. Parse and Of return it in normal form: groups and checks are sorted by
// name, and all defaults are filled in.
type Spec struct {
	// Revision is the revision on which this specification is based, or 0 for none. Compare ignores it.
	Revision uint64        `json:"revision,omitempty"`
	Checks   []state.Check `json:"checks,omitempty"`
	Groups   []state.Group `json:"groups"`
}

// Reference is an annotated specification that documents every key.
//
//go:embed reference.yaml
var Reference string

// Of returns the cluster's current specification.
func Of(view *state.State) Spec { return From(view.Specification()) }

// From converts a specification from the form in which the replicated state has it.
func From(stored state.Specification) Spec {
	s := Spec{Revision: stored.Index}
	for _, g := range stored.Groups {
		s.Groups = append(s.Groups, g.AsWritten())
	}
	for _, c := range stored.Checks {
		if !state.IsImplicit(c.Name) {
			s.Checks = append(s.Checks, *c)
		}
	}
	return s.Normal()
}

// Parse decodes and validates a specification. Any error is of type [Errors] and lists all problems. file is used only
// in messages.
func Parse(file string, data []byte) (Spec, error) {
	var s Spec
	doc := rules.Decode(file, data, &s)
	if s.Groups == nil {
		doc.Add("groups", "there are no groups", "list them under `groups:`, or write `groups: []` to serve nothing")
	}
	for _, g := range s.Groups {
		for i, a := range g.Addresses {
			if a.Broadcast == lastOfNetwork && a.Prefix.Addr().Is4() {
				g.Addresses[i].Broadcast = BroadcastOf(a.Prefix)
			}
		}
	}
	JoinLinks(s.Groups)
	addFallbackRouters(s.Groups)
	check(&s, doc)
	if err := doc.Err(); err != nil {
		return Spec{}, err
	}
	for i := range s.Groups {
		withoutDefaults(&s.Groups[i])
	}
	return s.Normal(), nil
}

// addFallbackRouters gives a virtual router to each group that has `on_quorum_loss: vrrp` but no vrrp section. Its ID is
// the last byte of the group's first address, which is unique within a /24, or else the next ID that no group has.
func addFallbackRouters(groups []state.Group) {
	taken := map[uint8]bool{0: true}
	for _, g := range groups {
		if g.VRRP != nil {
			taken[g.VRRP.RouterID] = true
		}
	}
	for i := range groups {
		g := &groups[i]
		if !g.FallsBack() || g.VRRP != nil || len(g.Addresses) == 0 || len(taken) > math.MaxUint8 {
			continue
		}
		first := g.Addresses[0].Prefix.Addr()
		id := first.As16()[15]
		for taken[id] {
			id++
		}
		taken[id] = true
		g.VRRP = &state.VRRP{RouterID: id, AdvertInt: time.Second}
		g.OnSharedFailure = cmp.Or(g.OnSharedFailure, state.SharedFailureKeep) // No router outside the cluster shares this one.
		for _, ip := range g.IPs() {
			if ip.Is4() != first.Is4() { // An advert has one address family, but the whole group follows the router.
				g.VRRP.Excluded = append(g.VRRP.Excluded, ip)
			}
		}
		g.VRRP.Version = defaultVersion(g)
	}
}

// withoutDefaults replaces explicitly written defaults with zero values, so that equivalent groups compare equal.
func withoutDefaults(g *state.Group) {
	if g.Guard == "all" {
		g.Guard = state.GuardAll
	}
	if g.Failback == "auto" {
		g.Failback = state.FailbackAuto
	}
	if g.OnQuorumLoss == "release" {
		g.OnQuorumLoss = state.QuorumLossRelease
	}
	for i, a := range g.Addresses {
		if a.PreferredLft == preferredLft(a.Prefix) {
			g.Addresses[i].PreferredLft = ""
		}
	}
}

// Validate applies the rules of Parse to a specification that did not come from a file. The keys in its [Errors]
// identify list elements by name, as in groups[web].priority.
func Validate(s Spec) error {
	var doc Document
	check(&s, &doc)
	return doc.Err()
}

// Marshal encodes a valid specification as canonical YAML without defaults. Parse reads the result back to an equal
// value.
func Marshal(s Spec) ([]byte, error) {
	s = s.Normal()
	return rules.Marshal(&s)
}

// Normal returns a copy of s in normal form, in which equivalent specifications are deeply equal.
func (s Spec) Normal() Spec {
	groups := slices.Clone(s.Groups)
	for i := range groups {
		if len(groups[i].Priorities) == 0 {
			groups[i].Priorities = nil
		}
		if len(groups[i].Selector) == 0 {
			groups[i].Selector = nil
		}
		groups[i].Nodes = slices.Sorted(slices.Values(groups[i].Nodes))
		groups[i].Checks = sorted(groups[i].Checks, func(u state.CheckUse) string { return u.Name })
	}
	return Spec{
		Revision: s.Revision,
		Groups:   sorted(groups, func(g state.Group) string { return g.Name }),
		Checks:   sorted(s.Checks, func(c state.Check) string { return c.Name }),
	}
}

// sorted returns a copy of list sorted by name, or nil if list is empty.
func sorted[T any](list []T, name func(T) string) []T {
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(name(a), name(b)) })
}

// With returns s after a partial update. The groups and checks in changed are added or replace those of the same name.
// The groups named in without are removed, along with any checks that only they used.
func (s Spec) With(changed Spec, without []string) Spec {
	next := Spec{Revision: s.Revision, Groups: changed.Groups, Checks: changed.Checks}
	unused := map[string]bool{}
	for _, g := range s.Groups {
		isReplaced := slices.ContainsFunc(changed.Groups, func(other state.Group) bool { return other.Name == g.Name })
		switch {
		case slices.Contains(without, g.Name):
			for _, c := range g.Checks {
				unused[c.Name] = true
			}
		case !isReplaced:
			next.Groups = append(next.Groups, g)
		}
	}
	for _, g := range next.Groups {
		for _, c := range g.Checks {
			delete(unused, c.Name)
		}
	}
	for _, c := range s.Checks {
		isReplaced := slices.ContainsFunc(changed.Checks, func(other state.Check) bool { return other.Name == c.Name })
		if !isReplaced && !unused[c.Name] {
			next.Checks = append(next.Checks, c)
		}
	}
	return next.Normal()
}
