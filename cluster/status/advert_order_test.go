package status

import (
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestMisorderedAdverts(t *testing.T) {
	for _, tt := range []struct {
		addresses []string
		want      int
	}{
		{[]string{"192.0.2.1/24"}, 0},
		{[]string{"fe80::1/64", "2001:db8::1/64"}, 0},
		{[]string{"2001:db8::1/64", "fe80::1/64"}, 1},
		{[]string{"2001:db8::1/64"}, 1},
	} {
		g := clustertest.Group("web", tt.addresses...)
		g.VRRP = &state.VRRP{RouterID: 51, Version: 3}
		if got := MisorderedAdverts([]state.Group{g}); len(got) != tt.want {
			t.Errorf("%v: %q, want %d warnings", tt.addresses, got, tt.want)
		}
	}
}
