package bond

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHealthOfABridge(t *testing.T) {
	up := func(name, kind string) Status {
		return Status{Name: name, Kind: kind, Exists: true, Up: true, Carrier: true}
	}
	bridge := func(name string, uplinks ...string) Status {
		s := up(name, "bridge")
		s.Uplinks = uplinks
		return s
	}
	vlan := up("cut.7", "vlan")
	vlan.Lower = "cut"
	degraded := activeBackupStatus(func(s *Status) { s.Members[1].Link = "down" })
	unplugged := Status{Name: "eth9", Exists: true, Up: true}
	all := stack{}
	for _, s := range []Status{
		up("eth8", ""), unplugged, degraded, vlan,
		bridge("internal"), bridge("cut", "eth9"), bridge("spare", "eth8", "eth9"), bridge("bonded", "bond0", "eth9"),
		bridge("nested", "cut.7"), bridge("bypassed", "cut.7", "eth8"),
	} {
		all[s.Name] = s
	}
	cut := Health{Link: "eth9", Reason: "eth9 has no carrier", NoUplink: true}
	for name, want := range map[string]Health{
		"internal": {Link: "internal"},
		"cut":      cut,
		"cut.7":    cut,
		"nested":   cut,
		"spare":    {Link: "eth8"},
		"bypassed": {Link: "eth8"},
		"bonded":   {Link: "bond0", Missing: 1, Reason: "bond0 has 1 of 2 links usable"},
	} {
		got := all.health(all[name], func(s Status) Health { return s.Health(0) })
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
