package doctor

import (
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// The doctor sends no probe where a frame from this host could divert another node's traffic.
func TestMayProbe(t *testing.T) {
	for name, tt := range map[string]struct {
		probe                  bool
		otherLink, otherHolder string // of a second group
		want                   bool
	}{
		"no group is held":                   {true, "eth0", "", true},
		"the group has probe: false":         {false, "eth0", "", false},
		"this node holds the other group":    {true, "eth0", "a", true},
		"a peer holds the other group":       {true, "eth0", "b", false},
		"a peer holds it on some other link": {true, "eth1", "b", true},
	} {
		h := Host{
			Status: &api.Status{Node: "a", Groups: []api.GroupStatus{{Name: "other", Holder: tt.otherHolder}}},
			Spec: &spec.Spec{Groups: []state.Group{
				{Name: "unheld", Probe: tt.probe, Addresses: []state.Address{{Interface: "eth0"}}},
				{Name: "other", Addresses: []state.Address{{Interface: tt.otherLink}}},
			}},
		}
		if got := h.mayProbe(h.virtualIPs()[0]); got != tt.want {
			t.Errorf("%s: mayProbe = %t, want %t", name, got, tt.want)
		}
	}
}
