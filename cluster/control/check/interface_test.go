package check

import (
	"errors"
	"strings"
	"testing"

	"vipd/bond"
	"vipd/cluster/core/state"
	"vipd/vip"
)

func TestInterface(t *testing.T) {
	links := map[string]vip.Interface{"up": {Up: true, Running: true}, "unplugged": {Up: true}, "down": {}}
	m := hostMonitor(state.New(), fakeHost{links: links}, fakeLinks{})
	for name, text := range map[string]string{
		"up":        "",
		"unplugged": "its interface unplugged has no carrier",
		"down":      "its interface down is down",
		"none":      "it has no interface none",
	} {
		expect(t, once(t, m, state.Check{Interface: name}), text == "", text)
	}
	m = hostMonitor(state.New(), fakeHost{err: errors.New("netlink failed")}, fakeLinks{})
	expect(t, once(t, m, state.Check{Interface: "up"}), false, "netlink failed")
}

func TestBond(t *testing.T) {
	up := bond.MemberStatus{Name: "a", Up: true, Carrier: true, Link: "up"}
	cut := bond.MemberStatus{Name: "b", Up: true, Link: "down"}
	status := func(members ...bond.MemberStatus) bond.Status {
		return bond.Status{
			Name: "bond0", Exists: true, Kind: "bond", Up: true, Carrier: true, Monitor: "miimon", Members: members,
		}
	}
	down := status(up, up)
	down.Up = false
	for _, tt := range []struct {
		name   string
		status bond.Status
		links  int
		ok     bool
		want   string
	}{
		{"all links", status(up, up), 0, true, "2 of 2 links usable"},
		{"degraded", status(up, cut), 0, false, "1 of 2 links usable"},
		{"degraded but sufficient", status(up, cut), 1, true, "1 of 2 links usable"},
		{"too few links", status(up, up, cut), 3, false, "2 of 3 links usable, fewer than 3"},
		{"more required than exist", status(up, up), 3, false, "2 of 2 links usable, fewer than 3"},
		{"no usable link", status(cut, cut), 1, false, "bond0 has no usable link of 2"},
		{"no members", status(), 0, false, "bond0 has no usable link of 0"},
		{"down", down, 1, false, "bond0 is down"},
		{"missing", bond.Status{Name: "bond0"}, 1, false, "bond0 does not exist"},
		{"not a bond", bond.Status{Name: "eth0", Exists: true, Up: true, Carrier: true}, 1, false, "it is not a bond"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := hostMonitor(state.New(), fakeHost{}, fakeLinks{status: tt.status})
			o := once(t, m, state.Check{Bond: &state.BondCheck{Name: "bond0", Links: tt.links}})
			if o.OK != tt.ok || !strings.HasPrefix(o.Text, tt.want) {
				t.Errorf("got %+v, want OK %v and %q", o, tt.ok, tt.want)
			}
		})
	}
}
