package state

import (
	"slices"
	"strings"
	"time"
)

// A group with a Service depends on a service check of that unit, which the operator does not write. [SpecificationOf] adds it, so
// that the failure of the unit is handled like that of any other service.

// unitCheckPrefix begins the names of those checks. A name that an operator has chosen has no colon.
const unitCheckPrefix = "unit:"

// UnitCheck returns the name of the check of the group's Service.
func (g *Group) UnitCheck() string { return unitCheckPrefix + g.Service }

// IsImplicit reports whether the named check exists only because of a group's Service.
func IsImplicit(check string) bool { return strings.HasPrefix(check, unitCheckPrefix) }

// addUnitCheck makes g depend on the check of its unit. That has no start period, because it begins when the unit has started.
func (s Specification) addUnitCheck(g *Group) {
	name := g.UnitCheck()
	s.Checks[name] = &Check{Name: name, Unit: g.Service, About: AboutService, Interval: time.Second, Timeout: 5 * time.Second, Rise: 1, Fall: 1}
	g.Checks = append(g.AsWritten().Checks, CheckUse{Name: name})
}

// AsWritten returns the group without its implicit check.
func (g Group) AsWritten() Group {
	if g.Service != "" {
		g.Checks = slices.DeleteFunc(slices.Clone(g.Checks), func(use CheckUse) bool { return IsImplicit(use.Name) })
	}
	return g
}

// IsCostlyToMove reports whether a move of the group starts something on the new holder, and so is an outage of its own.
func (g *Group) IsCostlyToMove() bool { return g.Prepare != nil || g.Service != "" }
