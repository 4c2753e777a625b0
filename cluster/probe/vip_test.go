package probe

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// clientsNetwork is a network on which fixed hosts reply.
type clientsNetwork struct {
	hosts map[string]net.HardwareAddr
	pings string // addresses that answer pings
}

func (n clientsNetwork) Ping(_ context.Context, _ string, ip netip.Addr, _ time.Duration) error {
	if strings.Contains(n.pings, ip.String()+" ") {
		return nil
	}
	return os.ErrDeadlineExceeded
}

func (n clientsNetwork) Resolve(_ context.Context, _ string, ips []netip.Addr, _ map[netip.Addr]bool, _ time.Duration) (map[netip.Addr]net.HardwareAddr, error) {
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
	a, c, stranger, router := net.HardwareAddr{2, 0, 0, 0, 0, 1}, net.HardwareAddr{2, 0, 0, 0, 0, 3}, net.HardwareAddr{2, 9, 0, 0, 0, 1}, net.HardwareAddr{2, 9, 0, 0, 0, 2}
	type hosts = map[string]net.HardwareAddr
	well := hosts{web: a, ownA: a, ownC: c}
	for name, tt := range map[string]struct {
		seen  []hosts
		want  *health.ProbeFailure
		pings string
	}{
		"it answers pings":                          {[]hosts{well, well, well}, nil, web + " " + ownA + " "},
		"only pings are dropped":                    {[]hosts{well, well, well}, &health.ProbeFailure{Holder: "a", Result: health.PingsDropped}, ownA + " "},
		"it is answered":                            {[]hosts{well, well, well}, nil, ""},
		"some answers are lost":                     {[]hosts{{}, {}, well, {}, {}}, nil, ""},
		"the network is back between two questions": {[]hosts{{}, {}, {}, {ownA: a}}, nil, ""},
		"the switch drops the address":              {[]hosts{{ownA: a}, {ownA: a}, {ownA: a}}, &health.ProbeFailure{Holder: "a", Result: health.Dropped}, ""},
		"the holder is not there":                   {[]hosts{{ownC: c}, {ownC: c}, {ownC: c}}, &health.ProbeFailure{Holder: "a", Result: health.HolderUnreachable}, ""},
		"nobody is there":                           {[]hosts{{}, {}, {}}, &health.ProbeFailure{Holder: "a", Result: health.HolderUnreachable}, ""},
		"a member that has just released it":        {[]hosts{{web: c}, {web: c}, {web: c}}, nil, ""},
		"a host outside answers":                    {[]hosts{{web: stranger, ownA: a}, {web: stranger, ownA: a}, {web: stranger, ownA: a}}, &health.ProbeFailure{Holder: "a", Result: health.OtherHost, By: stranger.String()}, ""},
		"the network answers for all of them":       {[]hosts{{web: router, ownA: router}, {web: router, ownA: router}, {web: router, ownA: router}}, nil, ""},
	} {
		kernel := &clientsNetwork{pings: tt.pings}
		p, view := proberOf(t, kernel, clustertest.Group("web", web+"/24"))
		now := clustertest.At
		for _, seen := range tt.seen {
			kernel.hosts = seen
			now = now.Add(vipInterval)
			p.step(t.Context(), now, view, p.opts.Reports.Current())
		}
		got, failed := p.Failures()[netip.MustParseAddr(web)]
		if tt.want != nil {
			tt.want.Since = clustertest.At.Add(vipInterval)
			tt.want.DetectionTime = got.DetectionTime
			if got.DetectionTime < 2*vipInterval+loop.Tick {
				t.Errorf("%s: the detection is said to have taken %v", name, got.DetectionTime)
			}
		}
		if failed != (tt.want != nil) || failed && got != *tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

// proberOf returns the VIP probe of node b. Node a holds the group, and the nodes receive no hellos from each other.
func proberOf(t *testing.T, kernel VIPKernel, group state.Group) (*VIP, *state.State) {
	t.Helper()
	group.Probe = true
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b", "c"), clustertest.Groups(group))
	view.Nodes["a"].Address = "10.0.0.11:1"
	replica := clustertest.ReplicaOf(view)
	reports := health.NewReports(state.Identity{Node: "b"}, machine.HostClock(), replica)
	for i, node := range []string{"a", "b", "c"} {
		report := health.Report{
			Interfaces:    map[string]string{"eth0": ""},
			MissingHellos: map[string][]string{"eth0": {"a", "b", "c"}},
			MACs:          []net.HardwareAddr{{2, 0, 0, 0, 0, byte(i + 1)}},
		}
		if node == "a" {
			report.Holds = map[string]uint64{group.Name: 1}
		}
		body, err := json.Marshal(report)
		clustertest.Check(t, err)
		reports.Receive(promise.ReportMessage{Node: node, Seq: 1, Body: body})
	}
	opts := VIPOptions{Node: "b", Log: clustertest.Quiet(), Replica: replica, Reports: reports, Kernel: kernel, OnChange: func() {}}
	return NewVIP(opts), view
}

// If more addresses fail than are probed per tick, all still get their turn, so that every prober reports the same ones.
func TestManyFailingAddressesAreAllProbed(t *testing.T) {
	var addresses []string
	for i := range 3 * maxProbesPerTick {
		addresses = append(addresses, fmt.Sprintf("10.0.1.%d/16", i))
	}
	p, view := proberOf(t, clientsNetwork{}, clustertest.Group("web", addresses...))
	for tick := range 4 * 3 * vipFailureThreshold {
		p.step(t.Context(), clustertest.At.Add(time.Duration(tick)*loop.Tick), view, p.opts.Reports.Current())
	}
	for i := range maxReportedFailures {
		if _, failed := p.Failures()[netip.AddrFrom4([4]byte{10, 0, 1, byte(i)})]; !failed {
			t.Fatalf("address %d is not reported", i)
		}
	}
}

// When a whole network fails, the holder's hellos count as received for a while. No failure may be reported before then,
// because it would count against the holder.
func TestFailuresAreReportedAfterHellosTimeOut(t *testing.T) {
	if detection := (vipFailureThreshold - 1) * loop.Tick; detection <= helloTimeout+helloInterval {
		t.Errorf("a failure is reported after %v", detection)
	}
}
