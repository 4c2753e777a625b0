// Package vrrp tests vipd clusters together with real keepalived and FRR routers on one segment.
package vrrp

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

// waitTimeout is the timeout for conditions that need not become true quickly.
const waitTimeout = 40 * time.Second

// slack is the allowance that measured times get for a busy test machine.
const slack = time.Second

func TestMain(m *testing.M) { harness.Main(m) }

// scenario is a cluster and a host with keepalived beside it.
type scenario struct {
	*harness.Scenario
	peer *keepalived
}

func newScenario(t *testing.T, c *harness.Cluster) *scenario {
	return &scenario{Scenario: &harness.Scenario{T: t, Cluster: c, Timeout: waitTimeout}}
}

// formCluster creates a cluster of n nodes, and an extra host on which keepalived has not been started.
func formCluster(t *testing.T, n int) *scenario {
	t.Helper()
	return formClusterWithProfile(t, n, state.LAN.Name)
}

func formClusterWithProfile(t *testing.T, n int, profile string) *scenario {
	t.Helper()
	lab.Require(t)
	need.Tools(t, program)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: n, Profile: profile}))
	h, err := s.Lab.AddHost("legacy")
	s.Must(err)
	s.peer = &keepalived{scenario: s, host: h}
	if n > 0 {
		s.Must(s.AwaitHealthy(s.Wait()))
	}
	return s
}

func (s *scenario) apply(groups ...state.Group) {
	s.Helper()
	_, err := s.Apply(s.Wait(), groups...)
	s.Must(err)
}

// holder waits until the group has a holder, and returns it.
func (s *scenario) holder() *harness.Node {
	s.Helper()
	n, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	return n
}

// awaitRouter waits until the status of the group's virtual router satisfies a condition.
func (s *scenario) awaitRouter(what string, condition func(api.VRRPStatus) bool) (last api.VRRPStatus) {
	s.Helper()
	s.Must(s.AwaitGroup(s.Wait(), "web", what, func(g api.GroupStatus) bool {
		if g.VRRP == nil || !condition(*g.VRRP) {
			return false
		}
		last = *g.VRRP
		return true
	}))
	return last
}

func (s *scenario) awaitState(vrrpState string) api.VRRPStatus {
	s.Helper()
	return s.awaitRouter("is "+vrrpState, func(v api.VRRPStatus) bool { return v.State == vrrpState })
}

// watch is a client that probes the group's addresses. It fails the test if two vipd nodes ever serve one address.
type watch struct {
	*scenario
	probe *probe.Probe
	tcp   *harness.TCPClient // nil before startTCP
	addrs []netip.Addr
	// healOverlap is how long two masters from different sides of a partition may overlap after it heals.
	healOverlap time.Duration
	// leaseless allows masters without a lease. If the test machine stalls, several nodes can become master at once.
	leaseless bool
	// left has the time at which a node began to leave the cluster. From then on it counts as an external router.
	left map[string]time.Time
}

// isMember reports whether a host was a member of the cluster at a time.
func (w *watch) isMember(host string, at time.Time) bool {
	leftAt, left := w.left[host]
	return w.Node(host) != nil && (!left || at.Before(leftAt))
}

func (s *scenario) watch(addrs ...netip.Addr) *watch {
	s.Helper()
	return s.watchWith(s.ProbeOptions(addrs...))
}

func (s *scenario) watchWith(o probe.Options) *watch {
	s.Helper()
	o.MaxRate = 2000
	p, err := probe.Start(o)
	s.Must(err)
	w := &watch{scenario: s, probe: p, addrs: o.Addrs}
	s.Cleanup(func() { w.end() })
	return w
}

// startTCP adds a client that connects to the addresses again and again.
func (w *watch) startTCP() {
	w.Helper()
	var err error
	w.tcp, err = w.StartTCPClient(w.addrs...)
	w.Must(err)
	w.Cleanup(func() { w.Must(w.tcp.Stop()) })
}

func (w *watch) end() {
	r, err := w.probe.Stop()
	if err != nil {
		w.Errorf("probe: %v", err)
	}
	if w.leaseless && r.Prober.Gap > 200*time.Millisecond {
		w.healOverlap = 500 * time.Millisecond
	}
	for _, d := range r.SplitBrains() {
		if !w.isMember(d.Hosts[0], d.At) || !w.isMember(d.Hosts[1], d.At) {
			w.Logf("%s and %s both served %s for %v", d.Hosts[0], d.Hosts[1], d.Addr, d.Until.Sub(d.At))
			continue // In a VRRP handover, the new master does not wait for the old one.
		}
		if d.Until.Sub(d.At) <= w.healOverlap {
			w.Logf("%s and %s both served %s for %v after the partition healed",
				d.Hosts[0], d.Hosts[1], d.Addr, d.Until.Sub(d.At))
			continue
		}
		w.Errorf("split brain: %s and %s both served %s for %v from %s",
			d.Hosts[0], d.Hosts[1], d.Addr, d.Until.Sub(d.At), d.At.Format(time.StampMilli))
	}
}

// awaitServed waits until a host serves all addresses. If host is empty, any host will do.
func (w *watch) awaitServed(host string) {
	w.Helper()
	ctx := w.Wait()
	for _, addr := range w.addrs {
		w.Must(w.probe.Await(ctx, addr, host))
	}
}

// awaitServedByCluster waits until a vipd node that is not other replies for the first address, and returns the time of
// its first reply after from.
func (w *watch) awaitServedByCluster(from time.Time, other *harness.Node) time.Time {
	w.Helper()
	var at time.Time
	w.Await("a cluster node serves the VIP", func(context.Context) error {
		rec := w.probe.Since(from)
		for _, e := range rec.Events {
			when := time.Unix(0, e.Received)
			if e.Announcement || rec.Addrs[e.Addr] != w.addrs[0] {
				continue
			}
			if n := w.Node(rec.Hosts[e.Host].Name); n != nil && n != other {
				at = when
				return nil
			}
		}
		return errors.New("no reply from a cluster node")
	})
	return at
}

// group returns the group web with a vrrp section for router ID 51.
func group(v state.VRRP, addresses ...string) state.Group {
	g := harness.Group("web", addresses...)
	if v.AdvertInt == 0 {
		v.AdvertInt = time.Second
	}
	v.RouterID = 51
	g.VRRP = &v
	return g
}
