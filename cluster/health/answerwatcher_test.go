package health

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
)

// clientsNetwork says who answers for which address.
type clientsNetwork struct {
	machine.Kernel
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

// b asks for the address that a has. It doubts only what stays without an answer.
func TestAsksAsAClient(t *testing.T) {
	const web, ownA, ownC = "10.0.0.1", "10.0.0.11", "10.0.0.13"
	a, c, stranger, router := net.HardwareAddr{2, 0, 0, 0, 0, 1}, net.HardwareAddr{2, 0, 0, 0, 0, 3}, net.HardwareAddr{2, 9, 0, 0, 0, 1}, net.HardwareAddr{2, 9, 0, 0, 0, 2}
	type hosts = map[string]net.HardwareAddr
	well := hosts{web: a, ownA: a, ownC: c}
	for name, tt := range map[string]struct {
		seen  []hosts
		want  *ProbeFailure
		pings string
	}{
		"it answers pings":                          {[]hosts{well, well, well}, nil, web + " " + ownA + " "},
		"only pings are dropped":                    {[]hosts{well, well, well}, &ProbeFailure{Holder: "a", Result: PingsDropped}, ownA + " "},
		"it is answered":                            {[]hosts{well, well, well}, nil, ""},
		"some answers are lost":                     {[]hosts{{}, {}, well, {}, {}}, nil, ""},
		"the network is back between two questions": {[]hosts{{}, {}, {}, {ownA: a}}, nil, ""},
		"the switch drops the address":              {[]hosts{{ownA: a}, {ownA: a}, {ownA: a}}, &ProbeFailure{Holder: "a", Result: Dropped}, ""},
		"the holder is not there":                   {[]hosts{{ownC: c}, {ownC: c}, {ownC: c}}, &ProbeFailure{Holder: "a", Result: HolderUnreachable}, ""},
		"nobody is there":                           {[]hosts{{}, {}, {}}, &ProbeFailure{Holder: "a", Result: HolderUnreachable}, ""},
		"a member that has just released it":        {[]hosts{{web: c}, {web: c}, {web: c}}, nil, ""},
		"a host outside answers":                    {[]hosts{{web: stranger, ownA: a}, {web: stranger, ownA: a}, {web: stranger, ownA: a}}, &ProbeFailure{Holder: "a", Result: OtherHost, By: stranger.String()}, ""},
		"the network answers for all of them":       {[]hosts{{web: router, ownA: router}, {web: router, ownA: router}, {web: router, ownA: router}}, nil, ""},
	} {
		view, reports := segmentOf(t, "a", "b", "c")
		for node, ip := range map[string]string{"a": ownA, "c": ownC} {
			view.Nodes[node].Address = ip + ":1"
		}
		view.Groups["web"].Probe = true
		base, _ := baseOf("b", view)
		for node, mac := range map[string]net.HardwareAddr{"a": a, "b": {2, 0, 0, 0, 0, 2}, "c": c} {
			said := reports[node]
			said.MACs, said.MissingHellos = []net.HardwareAddr{mac}, nil
			reports[node] = said
			base.Reports.reports[node] = received{Report: said}
		}
		holder := reports["a"]
		holder.Holds = map[string]uint64{"web": 1}
		reports["a"] = holder
		w := NewAnswerWatcher(base, nil)
		now := clustertest.At
		for _, seen := range tt.seen {
			w.kernel = clientsNetwork{hosts: seen, pings: tt.pings}
			w.trials = trialsOf(view, reports, "b", w.trials)
			now = now.Add(askEach)
			for _, ips := range w.due(now) {
				w.ask(t.Context(), now, view, reports, ips)
			}
		}
		w.publish()
		got, doubts := w.unanswered[netip.MustParseAddr(web)]
		if tt.want != nil {
			tt.want.Since = clustertest.At.Add(askEach)
		}
		if doubts != (tt.want != nil) || doubts && got != *tt.want {
			t.Errorf("%s: doubts %v: %+v, want %+v", name, doubts, got, tt.want)
		}
	}
}

// A switch drops more addresses than are asked for at once. In the end every member that asks doubts the same ones.
func TestManyUnansweredAddressesHaveTheirTurn(t *testing.T) {
	view, reports := segmentOf(t, "a", "b")
	base, _ := baseOf("b", view)
	w := NewAnswerWatcher(base, clientsNetwork{})
	for i := range 3 * maxAsked {
		w.trials[netip.AddrFrom4([4]byte{10, 0, 1, byte(i)})] = &trial{ProbeFailure: ProbeFailure{Holder: "a"}, on: "eth0", due: clustertest.At.Add(-time.Duration(i))}
	}
	for tick := range 4 * 3 * doubtAfter(view) {
		now := clustertest.At.Add(time.Duration(tick) * loop.Tick)
		for _, ips := range w.due(now) {
			w.ask(t.Context(), now, view, reports, ips)
		}
	}
	w.publish()
	for i := range maxDoubts {
		if _, doubts := w.unanswered[netip.AddrFrom4([4]byte{10, 0, 1, byte(i)})]; !doubts {
			t.Fatalf("address %d is not doubted", i)
		}
	}
}

// The clients' network fails. For some seconds the holder's broadcasts still count as heard, in a large cluster for more. That accuses nobody.
func TestHolderThatWasHeardLatelyIsNotAccused(t *testing.T) {
	for _, members := range []int{3, 20, 50, 100} {
		var names []string
		for i := range members {
			names = append(names, fmt.Sprintf("n%03d", i))
		}
		view, reports := segmentOf(t, names...)
		base, _ := baseOf(names[1], view)
		w, ip, interval := NewAnswerWatcher(base, clientsNetwork{}), netip.MustParseAddr("10.0.0.1"), presenceInterval(members)
		w.trials[ip] = &trial{ProbeFailure: ProbeFailure{Holder: names[0]}, on: "eth0"}
		for passed := time.Duration(0); passed <= networkSilence(interval)+interval; passed += loop.Tick {
			w.ask(t.Context(), clustertest.At.Add(passed), view, reports, []netip.Addr{ip})
		}
		w.publish()
		clustertest.Diff(t, fmt.Sprintf("doubts among %d members", members), 0, len(w.unanswered))
	}
}
