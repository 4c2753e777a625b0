package bond

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
)

// boot returns a freshly booted host with the interfaces eth0 and eth1, and a Monitor that uses the store.
func boot(t *testing.T, store Store) (*host, *Monitor) {
	t.Helper()
	h := newHost(t, "host")
	sw := newHost(t, "switch")
	h.connect("eth0", sw, "port0")
	h.connect("eth1", sw, "port1")
	sw.addBridge("br0", "port0", "port1")
	monitor := NewMonitor(slog.New(slog.DiscardHandler), HostLinks)
	monitor.UseStore(store)
	return h, monitor
}

func TestKernelBootUsesTheLastWorkingConfiguration(t *testing.T) {
	store := Store{Dir: t.TempDir()}
	good := []Config{parse(t, "{name: bond0, members: [eth0, eth1], addresses: [10.0.0.9/24], gateway: 10.0.0.1}")}
	bad := []Config{parse(t, "{name: bond0, members: [eth1], addresses: [10.0.0.9/24], gateway: 10.0.0.1}")}
	wantBond := func(h *host, when string, members ...string) {
		t.Helper()
		actual := h.observe("bond0")
		slices.Sort(actual.Members)
		if !slices.Equal(actual.Members, members) || len(actual.Link.Addresses) != 1 || len(actual.Link.Routes) != 1 {
			t.Errorf("%s: members %v, %s; want members %v, the address and the route",
				when, actual.Members, describe(actual.Link), members)
		}
	}
	apply := func(h *host, m *Monitor, verdict error) error {
		return h.in(func() error {
			_, err := m.Apply(t.Context(), bad, func(string) {}, func() error { return verdict })
			return err
		})
	}

	h, monitor := boot(t, store)
	h.must("build", func() error { return monitor.Build(t.Context(), good) })
	cutOff := errors.New("no quorum")
	if err := apply(h, monitor, cutOff); !errors.Is(err, cutOff) {
		t.Fatalf("Apply = %v, want %v", err, cutOff)
	}

	h, monitor = boot(t, store)
	h.must("restore", func() error { return monitor.Restore(t.Context()) })
	wantBond(h, "without a node file", "eth0", "eth1")
	h.must("build", func() error { return monitor.Build(t.Context(), bad) })
	wantBond(h, "with the node file that was rolled back", "eth0", "eth1")
	if links := monitor.Links(); len(links) != 1 || links[0].Problem == "" {
		t.Errorf("Links = %+v, want bond0 with a problem", links)
	}
	obstacle := filepath.Join(store.Dir, storeFile+".new")
	if err := os.Mkdir(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := apply(h, monitor, nil); err == nil {
		t.Error("Apply has succeeded, although the next start would undo it")
	}
	if err := errors.Join(os.Remove(obstacle), apply(h, monitor, nil)); err != nil {
		t.Fatal(err)
	}

	h, monitor = boot(t, store)
	h.must("restore", func() error { return monitor.Restore(t.Context()) })
	wantBond(h, "after the change was confirmed", "eth1")
}

func TestKernelConfiguredAddressLosesItsDHCPLifetime(t *testing.T) {
	cfg := parse(t, "{name: bond0, members: [eth0, eth1], addresses: [10.0.0.9/24]}")
	leased := address("10.0.0.9/24")
	leased.ValidLft = 3600
	leased.PreferedLft = 3600
	h, _ := boot(t, Store{})
	h.up("eth0")
	for _, link := range []string{"eth0", "bond0"} { // first the address moves to the bond, then it is already there
		h.must("lease on "+link, func() error {
			return onLink(link, func(l netlink.Link) error { return netlink.AddrReplace(l, &leased) })
		})
		h.mustApply(cfg)
		if got := h.observe("bond0").Link.Addresses; len(got) != 1 || hasLifetime(got[0]) {
			t.Errorf("leased on %s: bond0 has %+v, want one permanent address", link, got)
		}
	}
}
