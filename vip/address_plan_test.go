package vip

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

var testLinks = map[string]Interface{"eth0": {Index: 2, Name: "eth0"}, "eth1": {Index: 3, Name: "eth1"}}

func addrOn(prefix, name string) Address {
	return Address{Prefix: netip.MustParsePrefix(prefix), Interface: name}
}

func labelled(a Address, label string) Address {
	a.Label = label
	return a
}

func keyOf(a Address) key { return key{uint32(testLinks[a.Interface].Index), a.Prefix} }

// held returns an address of ours as the kernel reports it.
func held(a Address) observed {
	o := foreign(a)
	o.proto = mark
	return o
}

func foreign(a Address) observed {
	o := observed{key: keyOf(a), label: a.Label, valid: forever}
	if a.deprecated() {
		o.flags |= unix.IFA_F_DEPRECATED
	}
	if o.label == "" && a.Prefix.Addr().Is4() {
		o.label = a.Interface
	}
	return o
}

// unmarked returns an address of ours as Linux before 5.18 reports it.
func unmarked(o observed) observed {
	o.proto = 0
	o.valid = 60
	return o
}

func unusable(o observed) observed {
	o.flags |= unix.IFA_F_DADFAILED
	return o
}

func owning(addresses ...Address) map[key]Address {
	added := map[key]Address{}
	for _, a := range addresses {
		added[keyOf(a)] = a
	}
	return added
}

// summary describes a plan in strings that are easy to compare.
type summary struct {
	Add, Remove, Failed []string
}

func summarise(p plan) summary {
	var s summary
	describe := func(changes []change) (out []string) {
		for _, c := range changes {
			text := c.address.String()
			if c.address.Label != "" {
				text += " as " + c.address.Label
			}
			out = append(out, text)
		}
		return out
	}
	s.Add = describe(p.add)
	s.Remove = describe(p.remove)
	for _, f := range p.failed {
		s.Failed = append(s.Failed, f.Address.String())
	}
	return s
}

func TestPlan(t *testing.T) {
	a := addrOn("10.0.0.5/24", "eth0")
	b := addrOn("10.0.0.6/32", "eth0")
	six := addrOn("fd00::5/64", "eth0")
	cases := []struct {
		name  string
		want  []Address
		added map[key]Address
		have  []observed
		plan  summary
		err   error // of the failure, if one is expected
	}{
		{name: "empty"},
		{name: "add in the order given", want: []Address{six, b, a},
			plan: summary{Add: []string{"fd00::5/64 on eth0", "10.0.0.6/32 on eth0", "10.0.0.5/24 on eth0"}}},
		{name: "a label on IPv6 is ignored", want: []Address{labelled(six, "eth0:v")},
			plan: summary{Add: []string{"fd00::5/64 on eth0"}}},
		{name: "present and ours: keep", want: []Address{a, six}, added: owning(a, six),
			have: []observed{held(a), held(six)}},
		{name: "removed externally: add again", want: []Address{a}, added: owning(a),
			plan: summary{Add: []string{"10.0.0.5/24 on eth0"}}},
		{name: "no longer wanted: remove", added: owning(a), have: []observed{held(a)},
			plan: summary{Remove: []string{"10.0.0.5/24 on eth0"}}},
		{name: "not wanted and already gone", added: owning(a)},
		{name: "not wanted and now foreign: keep", added: owning(a), have: []observed{foreign(a)}},
		{name: "label changed", want: []Address{labelled(a, "eth0:v")}, added: owning(a), have: []observed{held(a)},
			plan: summary{Remove: []string{"10.0.0.5/24 on eth0"}, Add: []string{"10.0.0.5/24 on eth0 as eth0:v"}}},
		{name: "prefix length changed", want: []Address{addrOn("fd00::5/128", "eth0")}, added: owning(six),
			have: []observed{held(six)},
			plan: summary{Remove: []string{"fd00::5/64 on eth0"}, Add: []string{"fd00::5/128 on eth0"}}},
		{name: "interface changed", want: []Address{addrOn("10.0.0.5/24", "eth1")}, added: owning(a),
			have: []observed{held(a)},
			plan: summary{Remove: []string{"10.0.0.5/24 on eth0"}, Add: []string{"10.0.0.5/24 on eth1"}}},
		{name: "foreign address exists", want: []Address{a}, have: []observed{foreign(a)}},
		{name: "ours was replaced by a foreign address", want: []Address{a}, added: owning(a), have: []observed{foreign(a)}},
		{name: "foreign address on another interface", want: []Address{a, six},
			have: []observed{foreign(addrOn("10.0.0.5/32", "eth1")), foreign(addrOn("fd00::5/64", "eth1"))},
			plan: summary{Add: []string{"10.0.0.5/24 on eth0", "fd00::5/64 on eth0"}}},
		{name: "added by another daemon", want: []Address{a}, have: []observed{held(a)}},
		{name: "kernel without marks", want: []Address{a}, added: owning(a, six),
			have: []observed{unmarked(held(a)), unmarked(held(six))},
			plan: summary{Remove: []string{"fd00::5/64 on eth0"}}},
		{name: "failed duplicate address detection: replace", want: []Address{six},
			have: []observed{unusable(foreign(six))},
			plan: summary{Remove: []string{"fd00::5/64 on eth0"}, Add: []string{"fd00::5/64 on eth0"}}},
		{name: "foreign address with a peer", want: []Address{b}, added: owning(b),
			have: []observed{{key: keyOf(b), valid: forever, peer: netip.MustParseAddr("10.0.0.9")}}},
		{name: "IPv4 coexists with another prefix length", want: []Address{addrOn("10.0.0.5/32", "eth0")},
			have: []observed{foreign(a)}, plan: summary{Add: []string{"10.0.0.5/32 on eth0"}}},
		{name: "IPv6 cannot coexist with another prefix length", want: []Address{addrOn("fd00::5/128", "eth0")},
			have: []observed{foreign(six)}},
		{name: "IPv6 on another interface is distinct", want: []Address{addrOn("fd00::5/64", "eth1")},
			have: []observed{foreign(six)}, plan: summary{Add: []string{"fd00::5/64 on eth1"}}},
		{name: "foreign addresses are never removed", have: []observed{foreign(a), held(b), foreign(six)}},
		{name: "no such interface", want: []Address{addrOn("10.0.0.5/24", "bond0"), b},
			plan: summary{Add: []string{"10.0.0.6/32 on eth0"}, Failed: []string{"10.0.0.5/24 on bond0"}},
			err:  ErrNoInterface},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := makePlan(c.want, snapshot{added: c.added, links: testLinks, have: c.have})
			if diff := cmp.Diff(c.plan, summarise(p)); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
			for _, f := range p.failed {
				if !errors.Is(f.Err, c.err) {
					t.Errorf("%s failed with %v, want %v", f.Address, f.Err, c.err)
				}
			}
		})
	}
}

func TestPlannedRoutes(t *testing.T) {
	const bare, routed = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE, unix.IFA_F_NODAD
	own := foreign(addrOn("fd00::1/64", "eth0"))
	unrouted := own
	unrouted.flags = unix.IFA_F_NOPREFIXROUTE
	cases := []struct {
		name string
		want Address
		have []observed
		flag uint32
	}{
		{"IPv4 has no such flags", addrOn("10.0.0.5/24", "eth0"), nil, 0},
		{"a /128 needs no route", addrOn("fd00::5/128", "eth0"), nil, bare},
		{"first address of the subnet", addrOn("fd00::5/64", "eth0"), nil, routed},
		{"the host's own subnet", addrOn("fd00::5/64", "eth0"), []observed{own}, bare},
		{"same subnet on another interface", addrOn("fd00::5/64", "eth1"), []observed{own}, routed},
		{"different prefix length", addrOn("fd00::5/56", "eth0"), []observed{own}, routed},
		{"the host's address has noprefixroute", addrOn("fd00::5/64", "eth0"), []observed{unrouted}, routed},
		{
			"subnet of another daemon's address", addrOn("fd00::5/64", "eth0"),
			[]observed{held(addrOn("fd00::6/64", "eth0"))}, routed,
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := makePlan([]Address{c.want}, snapshot{links: testLinks, have: c.have})
			if len(p.add) != 1 || p.add[0].flags != c.flag {
				t.Errorf("plan adds %+v, want one address with flags %#x", p.add, c.flag)
			}
		})
	}
}

// If the kernel keeps an address that was to be removed, Set reports a failure and does not count it as removed.
func TestFailedRemoval(t *testing.T) {
	gone := addrOn("10.0.0.1/24", "eth0")
	stays := addrOn("10.0.0.2/24", "eth0")
	h := &Host{added: owning(gone, stays)}
	removal := func(a Address) change { return change{address: a, key: keyOf(a)} }
	planned := plan{remove: []change{removal(gone), removal(stays)}}
	remaining := plan{remove: []change{removal(stays)}}
	out := h.outcome(planned, remaining, map[key]error{keyOf(stays): unix.EBUSY})
	if !slices.Equal(out.Removed, []Address{gone}) || !slices.Equal(out.Failed, []Failure{{stays, unix.EBUSY}}) {
		t.Errorf("removed %v, failed %v; want %v removed and EBUSY for %v", out.Removed, out.Failed, gone, stays)
	}
}
