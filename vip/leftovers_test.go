package vip

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"vipd/vip/internal/nstest"
)

func TestAdoptedAddressesAreManaged(t *testing.T) {
	previous := openHost(t)
	four := labelled(addrOn("10.0.0.5/24", "eth0"), "eth0:vip")
	six := addrOn("fd00::5/64", "eth1")
	unguarded := addrOn("10.0.0.6/24", "eth0")
	previous.valid = 20
	set(t, previous, four, six, unguarded)
	nstest.IP(t, "address add 10.0.0.7/24 dev eth0") // guarded, but not added by vipd

	h := openAnother(t)
	before := showAddresses(t, "eth0") + showAddresses(t, "eth1")
	got, err := h.Adopt(append(ips(four, six), addrOn("10.0.0.7/24", "eth0").Prefix.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]Address{four, six}, got, sameAddresses...); diff != "" {
		t.Errorf("adopted (-want +got):\n%s", diff)
	}
	if now := showAddresses(t, "eth0") + showAddresses(t, "eth1"); now != before {
		t.Errorf("adopting changed\n%s\nto\n%s", before, now)
	}
	if err := h.Refresh(); err != nil {
		t.Fatal(err)
	}
	if left := lifetimes(t, "eth1"); len(left) != 1 || left[0] <= 20 {
		t.Errorf("lifetimes of the adopted addresses = %v, want them renewed", left)
	}
	wantOutcome(t, set(t, h, four, six), Outcome{Present: ips(four, six)})
	wantOutcome(t, set(t, h, six), Outcome{Removed: []Address{four}, Present: ips(six)})
}
