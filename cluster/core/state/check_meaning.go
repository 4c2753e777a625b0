package state

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// What the result of a check means depends on the groups that use it.

// SharedFailure selects what happens to a group while a check of its hosts passes on none of them.
type SharedFailure string

// The values of SharedFailure. If it is empty, a group is released only if something outside the cluster may then take its
// addresses over: a VRRP router, or another route.
const (
	SharedFailureKeep    SharedFailure = "keep"
	SharedFailureRelease SharedFailure = "release"
)

func (g *Group) survivesSharedFailure() bool {
	if g.OnSharedFailure == "" {
		return !g.Routed && g.VRRP == nil
	}
	return g.OnSharedFailure == SharedFailureKeep
}

// IsCompared reports whether the failure of a check counts against a host only if the check passes on another one. That does
// not hold for a check that may say who is allowed to serve, as a role, a script or a file can.
func (s *State) IsCompared(g *Group, use CheckUse) bool {
	c := s.Checks[use.Name]
	switch {
	case c == nil || use.Reverse || c.About == AboutService:
		return false
	case c.About == AboutOutside || c.NeedsAddressOf(g):
		return true // A check that needs the group's address would otherwise never pass again.
	}
	testsService := c.HTTP != nil || c.TCP != "" || c.DNS != nil || c.Process != nil || c.Unit != ""
	return testsService && c.About != AboutRole && g.survivesSharedFailure()
}

// NeedsAddressOf reports whether a check evidently connects to an address of a group. For a script, that takes a URL among its
// arguments, because a bare address may just as well be compared with something.
func (c *Check) NeedsAddressOf(g *Group) bool {
	if c.Script == nil || c.About == AboutRole {
		return c.Targets(g)
	}
	words := strings.FieldsFunc(strings.Join(c.Script.Args, " "), func(r rune) bool { return strings.ContainsRune(" \t\n'\"", r) })
	return slices.ContainsFunc(words, func(word string) bool { return (&Check{HTTP: &HTTPCheck{URL: word}}).Targets(g) })
}

// OnThisHost returns a variant of a service check that tests the host on which it runs, although that host lacks the addresses of
// a group. It returns false if there is none. The variant also fails if the service listens only on those addresses.
func (c Check) OnThisHost(g *Group) (Check, bool) {
	target, _ := c.Target()
	if c.Process != nil || (c.Unit != "" && !IsImplicit(c.Name)) || target.IsLoopback() {
		return c, true
	}
	if !c.Targets(g) {
		return c, false
	}
	loopback := "127.0.0.1"
	if target.Is6() {
		loopback = "::1"
	}
	toLoopback := func(hostPort string) string {
		_, port, _ := net.SplitHostPort(hostPort)
		return strings.TrimSuffix(net.JoinHostPort(loopback, port), ":")
	}
	switch {
	case c.TCP != "":
		c.TCP = toLoopback(c.TCP)
	case c.DNS != nil:
		c.DNS = new(*c.DNS)
		c.DNS.Server = toLoopback(c.DNS.HostPort())
	case c.HTTP != nil:
		c.HTTP = new(*c.HTTP)
		u, _ := url.Parse(c.HTTP.URL) // Target has parsed it.
		c.HTTP.Host = cmp.Or(c.HTTP.Host, u.Host)
		u.Host = toLoopback(u.Host)
		c.HTTP.URL = u.String()
	default:
		return c, false
	}
	return c, true
}

// StartsService reports whether a group may start its service when it arrives.
func (g *Group) StartsService() bool { return g.IsCostlyToMove() || g.Notify != nil || g.Attach != nil }

// IsEverCompared reports whether IsCompared is true for some use of a check.
func (s *State) IsEverCompared(check string) bool { return s.anyUse(check, s.IsCompared) }

// CheckToRun returns a check of the specification as the nodes run it. Standbys often redirect to their primary, so a check
// that tells the two apart accepts no redirect by default.
func (s *State) CheckToRun(name string) Check {
	c := *s.Checks[name]
	isReversed := func(_ *Group, use CheckUse) bool { return use.Reverse }
	if c.HTTP != nil && c.HTTP.Status == 0 && (c.About == AboutRole || c.Reverse || s.anyUse(name, isReversed)) {
		c.HTTP = new(*c.HTTP)
		c.HTTP.Status = http.StatusOK
	}
	return c
}

func (s *State) anyUse(check string, matches func(*Group, CheckUse) bool) bool {
	return slices.ContainsFunc(s.Catalog().ByCheck[check], func(g *Group) bool {
		return slices.ContainsFunc(g.Checks, func(use CheckUse) bool { return use.Name == check && matches(g, use) })
	})
}

// Targets reports whether the check connects to one of a group's addresses.
func (c *Check) Targets(g *Group) bool {
	ip, connects := c.Target()
	return connects && slices.ContainsFunc(g.Addresses, func(a Address) bool { return a.Prefix.Addr() == ip })
}
