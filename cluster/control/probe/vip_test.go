package probe

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// clientsNetwork is a network on which fixed hosts reply.
type clientsNetwork struct {
	hosts map[string]net.HardwareAddr
	pings string // the addresses that reply to pings, each followed by a space
}

func (n clientsNetwork) Ping(_ context.Context, _ string, ip netip.Addr, _ time.Duration) error {
	if strings.Contains(n.pings, ip.String()+" ") {
		return nil
	}
	return os.ErrDeadlineExceeded
}

func (n clientsNetwork) Resolve(
	_ context.Context, _ string, ips []netip.Addr, _ map[netip.Addr]bool, _ time.Duration,
) (map[netip.Addr]net.HardwareAddr, error) {
	found := map[netip.Addr]net.HardwareAddr{}
	for _, ip := range ips {
		if by := n.hosts[ip.String()]; by != nil {
			found[ip] = by
		}
	}
	return found, nil
}

// Node b probes the address that a holds, and reports only failures that persist.
func TestVIPProbeResults(t *testing.T) {
	const web, ownA, ownC = "10.0.0.1", "10.0.0.11", "10.0.0.13"
	a := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	c := net.HardwareAddr{2, 0, 0, 0, 0, 3}
	outsider := net.HardwareAddr{2, 9, 0, 0, 0, 1}
	router := net.HardwareAddr{2, 9, 0, 0, 0, 2}
	type hosts = map[string]net.HardwareAddr
	healthy := hosts{web: a, ownA: a, ownC: c}
	always := func(h hosts) []hosts { return slices.Repeat([]hosts{h}, 3) }
	failure := func(result health.ProbeResult) *health.ProbeFailure {
		return &health.ProbeFailure{Holder: "a", Result: result}
	}
	for name, tt := range map[string]struct {
		seen  []hosts // the ARP replies in each round
		want  *health.ProbeFailure
		pings string
	}{
		"ARP and pings work":                        {always(healthy), nil, web + " " + ownA + " "},
		"only pings to the VIP are dropped":         {always(healthy), failure(health.PingsDropped), ownA + " "},
		"all pings are dropped":                     {always(healthy), nil, ""},
		"some replies are lost":                     {[]hosts{{}, {}, healthy, {}, {}}, nil, ""},
		"the holder recovers before its virtual IP": {[]hosts{{}, {}, {}, {ownA: a}}, nil, ""},
		"the switch drops the VIP":                  {always(hosts{ownA: a}), failure(health.Dropped), ""},
		"the holder is unreachable":                 {always(hosts{ownC: c}), failure(health.HolderUnreachable), ""},
		"all hosts are unreachable":                 {always(hosts{}), failure(health.HolderUnreachable), ""},
		"the previous holder replies":               {always(hosts{web: c}), nil, ""},
		"a router replies for all addresses":        {always(hosts{web: router, ownA: router}), nil, ""},
		"a host outside the cluster replies": {
			always(hosts{web: outsider, ownA: a}),
			&health.ProbeFailure{Holder: "a", Result: health.OtherHost, By: outsider.String()}, "",
		},
	} {
		kernel := &clientsNetwork{pings: tt.pings}
		p, view := proberOf(t, kernel, clustertest.Group("web", web+"/24"))
		now := clustertest.At
		for _, seen := range tt.seen {
			kernel.hosts = seen
			now = now.Add(vipInterval)
			p.step(t.Context(), now, p.opts.Health.Cluster().Assuming(view, nil))
		}
		got, failed := p.Failures()[netip.MustParseAddr(web)]
		if tt.want != nil {
			tt.want.Since = clustertest.At.Add(vipInterval)
			tt.want.DetectionTime = got.DetectionTime
			if got.DetectionTime < 2*vipInterval+loop.Tick {
				t.Errorf("%s: DetectionTime = %v, which is too short", name, got.DetectionTime)
			}
		}
		if failed != (tt.want != nil) || failed && got != *tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

// A firewall that begins to drop all input on the clients' network leaves ARP working, and the holder's own address
// does not reply either.
func TestPingsThatStopAreReported(t *testing.T) {
	const web = "10.0.0.1"
	kernel := &clientsNetwork{hosts: map[string]net.HardwareAddr{web: {2, 0, 0, 0, 0, 1}}, pings: web + " "}
	p, view := proberOf(t, kernel, clustertest.Group("web", web+"/24"))
	now := clustertest.At
	for range 1 + health.ProbeFailureThreshold {
		p.step(t.Context(), now, p.opts.Health.Cluster().Assuming(view, nil))
		kernel.pings = ""
		now = now.Add(vipInterval)
	}
	clustertest.Diff(t, "result", health.PingsDropped, p.Failures()[netip.MustParseAddr(web)].Result)
}

// proberOf returns the VIP probe of node b. Node a holds the group, and the nodes receive no hellos from each other.
func proberOf(t *testing.T, kernel VIPKernel, group state.Group) (*VIP, *state.State) {
	t.Helper()
	group.Probe = true
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(group))
	view.Nodes["a"].Address = "10.0.0.11:1"
	replica := clustertest.ReplicaOf(view)
	reports := health.NewStore("b", platform.HostClock(), replica.View)
	for i, node := range []string{"a", "b", "c"} {
		report := health.Report{
			Interfaces:    map[string]string{"eth0": ""},
			MissingHellos: map[string][]string{"eth0": {"a", "b", "c"}},
			MACs:          []net.HardwareAddr{{2, 0, 0, 0, 0, byte(i + 1)}},
		}
		if node == "a" {
			report.Holds = map[string]uint64{group.Name: 1}
		}
		receiveReport(t, reports, node, report)
	}
	opts := VIPOptions{
		Node: "b", Log: clustertest.Quiet(), Replica: replica, Health: reports, Kernel: kernel, OnChange: func() {},
	}
	return NewVIP(opts), view
}

// If more addresses fail than are probed per tick, all still get their turn, so that every prober reports the same
// ones.
func TestManyFailingAddressesAreAllProbed(t *testing.T) {
	var addresses []string
	for i := range 3 * maxProbesPerTick {
		addresses = append(addresses, fmt.Sprintf("10.0.1.%d/16", i))
	}
	p, view := proberOf(t, clientsNetwork{}, clustertest.Group("web", addresses...))
	for tick := range 4 * 3 * health.ProbeFailureThreshold {
		p.step(t.Context(), clustertest.At.Add(time.Duration(tick)*loop.Tick), p.opts.Health.Cluster().Assuming(view, nil))
	}
	for i := range maxReportedFailures {
		if _, failed := p.Failures()[netip.AddrFrom4([4]byte{10, 0, 1, byte(i)})]; !failed {
			t.Fatalf("address %d is not reported", i)
		}
	}
}

// When a whole network fails, the holder's hellos count as received for a while. No failure may be reported before
// then, because it would count against the holder.
func TestFailuresAreReportedAfterHellosTimeOut(t *testing.T) {
	if detection := (health.ProbeFailureThreshold - 1) * loop.Tick; detection <= helloTimeout+helloInterval {
		t.Errorf("a failure is reported after %v, before the hellos time out", detection)
	}
}
