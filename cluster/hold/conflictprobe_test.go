package hold

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

var (
	one, two  = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	otherHost = net.HardwareAddr{2, 0, 0, 0, 0, 1}
)

// fakeSegment is a prober that has to ask for one and two on eth0, and a host outside the cluster that has one of them.
type fakeSegment struct {
	*ConflictProbe
	machine.Kernel
	has      netip.Addr // another host, on eth0
	fails    error
	meantime func() // between the question and the answer
}

func newNetwork(t *testing.T) *fakeSegment {
	t.Helper()
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")
	g.Probe = true
	s.commit(clustertest.Groups(g))
	s.promise()
	s.fence.Grant([]promise.Acquire{{Address: one, Vacant: true}, {Address: two, Vacant: true}})
	n := &fakeSegment{meantime: func() {}, has: two}
	n.ConflictProbe = NewConflictProbe(s.reconciler.Base, n, s.reconciler.Keeper, s.reconciler)
	return n
}

func (n *fakeSegment) Probe(_ context.Context, name string, _ []netip.Addr, _ []net.HardwareAddr) (map[netip.Addr]net.HardwareAddr, error) {
	n.meantime()
	if n.fails != nil || name != "eth0" {
		return nil, n.fails
	}
	return map[netip.Addr]net.HardwareAddr{n.has: otherHost}, nil
}

// ask asks for what is to be asked for, and returns what other hosts have.
func (n *fakeSegment) probe(ctx context.Context) map[netip.Addr]net.HardwareAddr {
	n.set(n.ask(ctx, n.addresses.Unasked()))
	return n.InUse()
}

// free returns the addresses that this host may answer for now.
func (n *fakeSegment) free() (list []netip.Addr) {
	for ip, vacant := range n.addresses.Host.Gate.Granted() {
		if !vacant {
			list = append(list, ip)
		}
	}
	return sortedIPs(list)
}

// What nobody has is free. What another host has is said once, and asked for again.
func TestAsksAndTells(t *testing.T) {
	n := newNetwork(t)
	told := loop.Subscribe(&n.Reports.Outdated)
	for _, news := range []int{1, 0} {
		clustertest.Diff(t, "in use", map[netip.Addr]net.HardwareAddr{two: otherHost}, n.probe(t.Context()))
		clustertest.Diff(t, "others are told", news, len(told))
		if news > 0 {
			<-told
		}
	}
	clustertest.Diff(t, "free", []netip.Addr{one}, n.free())
}

// A member may get an address while this node asks for it. That is no host outside; nor is the address free.
func TestGivenAwayMeanwhile(t *testing.T) {
	n := newNetwork(t)
	n.meantime = func() { n.addresses.Host.Gate.Revoke([]netip.Addr{two}) }
	clustertest.Diff(t, "in use", nil, n.probe(t.Context()))
	clustertest.Diff(t, "free", []netip.Addr{one}, n.free())
}

// A network that cannot be asked keeps no address from the cluster. But if the daemon ends before there is an answer, nothing is free.
func TestNoAnswer(t *testing.T) {
	n := newNetwork(t)
	n.fails = errors.New("operation not permitted")
	clustertest.Diff(t, "in use", nil, n.probe(t.Context()))
	clustertest.Diff(t, "free", []netip.Addr{one, two}, n.free())

	n = newNetwork(t)
	ended, end := context.WithCancel(t.Context())
	n.meantime = end
	clustertest.Diff(t, "in use, when it ended", nil, n.probe(ended))
	clustertest.Diff(t, "free, when it ended", nil, n.free())
}

// A link-local address is on several links. On one of them, another host has it.
func TestFreeOnAllLinks(t *testing.T) {
	s := newScene(t)
	lan, dmz := clustertest.Group("lan", "fe80::1/64"), clustertest.Group("dmz", "fe80::1/64")
	lan.Together, dmz.Together, lan.Probe, dmz.Probe = "router", "router", true, true
	dmz.Addresses[0].Interface = "eth1"
	s.commit(clustertest.Groups(lan, dmz))
	router := lan.Addresses[0].Prefix.Addr()
	s.promise()
	s.fence.Grant([]promise.Acquire{{Address: router, Vacant: true}})
	n := &fakeSegment{meantime: func() {}, has: router}
	n.ConflictProbe = NewConflictProbe(s.reconciler.Base, n, s.reconciler.Keeper, s.reconciler)
	clustertest.Diff(t, "in use", map[netip.Addr]net.HardwareAddr{router: otherHost}, n.probe(t.Context()))
	clustertest.Diff(t, "free", nil, n.free())
}
