package serving

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

var otherHost = net.HardwareAddr{2, 0, 0, 0, 0, 1}

// probeScene is a scene in which another host on eth0 uses one address.
type probeScene struct {
	*scene
	probe       *ConflictProbe
	used        netip.Addr
	err         error
	duringProbe func()
}

// newProbeScene grants all addresses of the groups as vacant.
func newProbeScene(t *testing.T, used netip.Addr, groups ...state.Group) *probeScene {
	s := &probeScene{scene: newScene(t), used: used, duringProbe: func() {}}
	for i := range groups {
		groups[i].Probe = true
		for _, ip := range groups[i].IPs() {
			s.grantAs(true, ip.String())
		}
	}
	s.specify(groups...)
	s.probe = NewConflictProbe(ConflictProbeOptions{
		Log:           clustertest.Quiet(),
		Replica:       s.raft,
		Gate:          s.gate,
		GateChanged:   &s.gate.Changed,
		Probe:         s.respond,
		MemberMACs:    func() []net.HardwareAddr { return nil },
		MarkUsed:      fakeLease{s.scene}.MarkUsed,
		StatusChanged: s.reconciler.opts.StatusChanged,
	})
	return s
}

func (s *probeScene) respond(
	_ context.Context, link string, _ []netip.Addr, _ []net.HardwareAddr,
) (map[netip.Addr]net.HardwareAddr, error) {
	s.duringProbe()
	if s.err != nil || link != "eth0" {
		return nil, s.err
	}
	return map[netip.Addr]net.HardwareAddr{s.used: otherHost}, nil
}

// expect probes once, and compares whether the used address is reported and which addresses may be served.
func (s *probeScene) expect(ctx context.Context, conflict bool, free ...netip.Addr) {
	s.t.Helper()
	s.probe.probe(ctx, s.probe.Unprobed())
	want := map[netip.Addr]net.HardwareAddr{}
	if conflict {
		want[s.used] = otherHost
	}
	clustertest.Diff(s.t, "in use", want, s.probe.InUse())
	var got []netip.Addr
	for ip, grant := range s.gate.Granted() {
		if !grant.Vacant {
			got = append(got, ip)
		}
	}
	clustertest.Diff(s.t, "free", free, slices.SortedFunc(slices.Values(got), netip.Addr.Compare))
}

func twoAddresses() state.Group { return clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24") }

func TestOnlyFreeAddressesAreServed(t *testing.T) {
	s := newProbeScene(t, secondIP, twoAddresses())
	for _, firstProbe := range []bool{true, false} {
		s.expect(t.Context(), true, firstIP)
		clustertest.Diff(t, "status changed", firstProbe, loop.Woken(s.statusChanged))
	}
	s.assign("web", "a")
	s.expectStep("after the probe", addFirst...)
}

func TestReplyOfTheNextHolderIsNoConflict(t *testing.T) {
	s := newProbeScene(t, secondIP, twoAddresses())
	s.duringProbe = func() { s.gate.Revoke([]netip.Addr{secondIP}) }
	s.expect(t.Context(), false, firstIP)
}

// An address goes to another member and comes back during one probe, so two probes of this node see that member's probe. They
// do not confirm a conflict, and the address is probed again without a pause.
func TestOverlappingProbesConfirmNoConflict(t *testing.T) {
	s := newProbeScene(t, secondIP, twoAddresses())
	s.duringProbe = func() {
		s.duringProbe = func() {}
		s.gate.Revoke([]netip.Addr{secondIP})
		s.grantAs(true, secondIP.String())
		s.probe.probe(t.Context(), s.probe.Unprobed())
	}
	s.expect(t.Context(), true, firstIP)
	due, _ := s.probe.takeDue()
	clustertest.Diff(t, "due at once", []netip.Addr{secondIP}, flatten(due))
}

func TestFailedProbeDoesNotBlockTheAddresses(t *testing.T) {
	s := newProbeScene(t, secondIP, twoAddresses())
	s.err = errors.New("operation not permitted")
	s.expect(t.Context(), false, firstIP, secondIP)
}

func TestCancelledProbeFreesNothing(t *testing.T) {
	s := newProbeScene(t, secondIP, twoAddresses())
	ctx, cancel := context.WithCancel(t.Context())
	s.duringProbe = cancel
	s.expect(ctx, false)
}

func TestLinkLocalAddressMustBeFreeOnAllLinks(t *testing.T) {
	lan := clustertest.Group("lan", "fe80::1/64")
	dmz := clustertest.Group("dmz", "fe80::1/64")
	dmz.Addresses[0].Interface = "eth1"
	lan.Together = "router"
	dmz.Together = "router"
	newProbeScene(t, lan.IPs()[0], lan, dmz).expect(t.Context(), true)
}

// A group without a probe takes a vacant address at once. Turning the probe on must not interrupt it.
func TestServedAddressIsNotProbed(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	s.specify(g)
	s.assign("web", "a")
	s.grantAs(true, "10.0.0.1")
	s.expectStep("without a probe", addFirst...)
	g.Probe = true
	s.specify(g)
	s.expectStep("after the probe was turned on")
}
