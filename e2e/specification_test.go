package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// samePrefix lets cmp compare netip values, which have unexported fields.
var samePrefix = cmp.Options{
	cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
	cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
}

// tenGroups returns ten groups with one address of each family, and the addresses.
func tenGroups() (groups []state.Group, addrs []netip.Addr) {
	for i := range 10 {
		g := harness.Group(fmt.Sprintf("g%d", i), fmt.Sprintf("10.9.0.%d", 50+i), fmt.Sprintf("fd09::50:%d", 50+i))
		groups = append(groups, g)
		addrs = append(addrs, g.IPs()...)
	}
	return groups, addrs
}

// holders returns the holder of each group, according to the leader.
func (s *scenario) holders() map[string]string {
	s.Helper()
	held := map[string]string{}
	for _, g := range s.status(s.leader()).Groups {
		held[g.Name] = g.Holder
	}
	return held
}

// Ten dual-stack groups are spread over three nodes, and each address is served by the node that the status shows.
func TestTenGroups(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	groups, addrs := tenGroups()
	t.Log("ten groups are applied")
	s.apply(groups...)
	w := s.watch(addrs...)
	held := s.holders()
	load := map[string]int{}
	for _, g := range groups {
		load[held[g.Name]]++
		w.awaitServed(held[g.Name], g.IPs()...)
	}
	for _, n := range s.Nodes {
		if load[n.Name] < 3 || load[n.Name] > 4 {
			t.Errorf("%s holds %d groups, want 3 or 4 of 10: %v", n, load[n.Name], held)
		}
	}
	w.step("applying the same groups again changes nothing")
	result, err := s.Apply(s.Wait(), groups...)
	s.Must(err)
	if result.Diff.Changed {
		t.Errorf("diff = %+v, want none", result.Diff)
	}
	if diff := cmp.Diff(held, s.holders()); diff != "" {
		t.Errorf("holders (-before +after)\n%s", diff)
	}
	w.step("of two concurrent edits, the second is refused")
	client := s.Nodes[1].Client
	got, err := api.Call(s.Wait(), client, api.SpecRequest{Consistent: true})
	s.Must(err)
	s.apply(groups[1:]...)
	_, err = api.Call(s.Wait(), client, api.ApplyRequest{Groups: groups[:5], Revision: &got.Revision})
	if err == nil || !strings.Contains(err.Error(), "--force") {
		t.Errorf("apply with a stale revision = %v, want a refusal", err)
	}
	w.step("a partial apply adds one group and deletes another")
	_, err = api.Call(s.Wait(), client, api.ApplyRequest{Partial: true, Groups: groups[:1], Delete: []string{"g9"}})
	s.Must(err)
	want := []string{"g0", "g1", "g2", "g3", "g4", "g5", "g6", "g7", "g8"}
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(s.holders()))); diff != "" {
		t.Errorf("groups (-want +got)\n%s", diff)
	}
	w.step("all groups are deleted")
	s.apply()
	for _, addr := range addrs {
		for _, n := range s.Nodes {
			if s.hasAddress(n, addr) {
				t.Errorf("%s still has %s", n, addr)
			}
		}
	}
}

// An invalid specification is rejected with the reason, and nothing changes.
func TestInvalidSpecification(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	s.apply(web)
	before, err := api.Call(s.Wait(), s.Nodes[0].Client, api.SpecRequest{})
	s.Must(err)
	duplicate := harness.Group("other", web4.String())
	unnamed := harness.Group("", "10.9.0.60")
	priority := harness.Group("web", web4.String())
	priority.Priority = 255
	for name, tt := range map[string]struct {
		groups []state.Group
		reason string
	}{
		"duplicate address": {[]state.Group{web, duplicate}, web4.String()},
		"duplicate group":   {[]state.Group{web, web}, "web"},
		"no name":           {[]state.Group{web, unnamed}, "name"},
		"loopback address":  {[]state.Group{web, harness.Group("lo", "127.0.0.9/8")}, "not a host address"},
		"multicast address": {[]state.Group{web, harness.Group("mc", "224.0.0.18/32")}, "not a host address"},
		"network's address": {[]state.Group{web, harness.Group("net", "10.9.0.0/24")}, "not a host address"},
		"priority of 255":   {[]state.Group{priority}, "255"},
		"a member's address": {
			[]state.Group{web, harness.Group("own", s.Nodes[0].Host.IPv4.Addr().String())},
			"groups[own].addresses[0]: " + s.Nodes[0].Host.IPv4.Addr().String() + " is the cluster address of node1",
		},
		"group without addrs": {[]state.Group{web, harness.Group("empty")}, "empty"},
	} {
		_, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: tt.groups})
		if err == nil || !strings.Contains(err.Error(), tt.reason) {
			t.Errorf("%s: got %v, want a refusal that names %q", name, err, tt.reason)
		}
	}
	s.ip(s.Nodes[0], "route", "add", "default", "via", "10.9.0.99")
	s.Await("the gateway's address is refused", func(ctx context.Context) error {
		_, err := api.Call(ctx, s.Nodes[0].Client,
			api.ApplyRequest{Groups: []state.Group{web, harness.Group("gw", "10.9.0.99")}, DryRun: true})
		if err == nil || !strings.Contains(err.Error(), "groups[gw].addresses[0]: 10.9.0.99 is the gateway of node1") {
			return errors.Join(errors.New("not refused as a gateway"), err)
		}
		return nil
	})
	after, err := api.Call(s.Wait(), s.Nodes[0].Client, api.SpecRequest{})
	s.Must(err)
	if diff := cmp.Diff(before, after, samePrefix); diff != "" {
		t.Errorf("specification (-before +after)\n%s", diff)
	}
	w := s.watch(web4, web6)
	w.awaitServed("node1", web4, web6)
}

// Groups change while they are held: addresses are added, removed, and moved to another group, on the same node or not.
func TestChangedGroups(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	extra := netip.MustParseAddr("10.9.0.60")
	s.apply(web, harness.Group("db", extra.String()))
	s.move("web", s.Nodes[0])
	s.move("db", s.Nodes[1])
	w := s.watch(web4, web6, extra)
	w.step("an address moves from web on node1 to db on node2")
	s.apply(harness.Group("web", web6.String()), harness.Group("db", extra.String(), web4.String()))
	w.awaitHeld("db", s.Nodes[1], web4, extra)
	w.awaitHeld("web", s.Nodes[0], web6)
	if s.hasAddress(s.Nodes[0], web4) {
		t.Errorf("node1 still has %s", web4)
	}
	w.settle()
	w.step("the address moves back, and db gets a new one")
	other := netip.MustParseAddr("10.9.0.61")
	s.apply(web, harness.Group("db", other.String()))
	w.awaitHeld("web", s.Nodes[0], web4, web6)
	w.awaitUnserved(extra, downAfter)
	if !s.hasAddress(s.Nodes[1], other) || s.hasAddress(s.Nodes[1], extra) || s.hasAddress(s.Nodes[1], web4) {
		t.Errorf("node2 has %s", s.ip(s.Nodes[1], "-o", "addr"))
	}
	w.step("an IPv6-only group fails over")
	six := netip.MustParseAddr("fd09::50:6")
	s.apply(harness.Group("six", six.String()))
	s.Must(s.AwaitGroup(s.Wait(), "six", "has a successor", func(g api.GroupStatus) bool { return len(g.Next) > 0 }))
	w6 := s.watch(six)
	at := time.Now()
	n := s.holder("six")
	w6.step("%s is killed", n)
	s.Must(n.Kill())
	w6.awaitTakeover("six", n, six)
	w6.checkDowntime(six, at, failoverLimit)
}

// A node without the interface of a group cannot hold it. If no node has it, apply refuses that, or reports it if it is forced.
func TestUnknownInterface(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.ip(s.Nodes[2], "link", "add", "lan7", "type", "veth", "peer", "name", "lan7b")
	s.ip(s.Nodes[2], "link", "set", "lan7", "up")
	s.ip(s.Nodes[2], "link", "set", "lan7b", "up")
	s.awaitCarrier(s.Nodes[2], "lan7")
	groupOn := func(name, ifi, addr string) state.Group {
		g := harness.Group(name, addr)
		g.Interface = ifi
		g.Addresses[0].Interface = ifi
		return g
	}
	t.Log("only node3 has lan7, and no node has lan8")
	groups := []state.Group{groupOn("seven", "lan7", "10.77.0.1"), groupOn("eight", "lan8", "10.88.0.1")}
	_, err := s.Apply(s.Wait(), groups...)
	if err == nil || !strings.Contains(err.Error(), "groups[eight].interface: no node could hold eight") ||
		strings.Contains(err.Error(), "seven") {
		t.Errorf("apply = %v, want a refusal of group eight only", err)
	}
	force := func() api.ApplyResult {
		result, err := api.Call(s.Wait(), s.leader().Client, api.ApplyRequest{Groups: groups, Force: true})
		s.Must(err)
		return result
	}
	force()
	// lacks reports whether exactly these nodes cannot hold a group, with a reason that contains the interface.
	lacks := func(ifi string, nodes ...string) func(api.GroupStatus) bool {
		return func(g api.GroupStatus) bool {
			var names []string
			for _, c := range g.Nodes {
				if !c.Eligible && strings.Contains(c.Why, ifi) {
					names = append(names, c.Node)
				}
			}
			slices.Sort(names)
			return slices.Equal(names, nodes)
		}
	}
	s.Must(s.AwaitHolder(s.Wait(), "seven", s.Nodes[2]))
	s.Must(s.AwaitGroup(s.Wait(), "seven", "reports the missing interface", lacks("lan7", "node1", "node2")))
	s.Must(s.AwaitGroup(s.Wait(), "eight", "reports the missing interface", lacks("lan8", "node1", "node2", "node3")))
	s.Must(s.AwaitGroup(s.Wait(), "eight", "has no holder", func(g api.GroupStatus) bool { return g.Holder == "" }))
	result := force()
	if len(result.Unheld) != 1 || !strings.HasPrefix(result.Unheld[0], "eight:") ||
		!strings.Contains(result.Unheld[0], "lan8") {
		t.Errorf("unheld groups = %q, want only eight", result.Unheld)
	}
	t.Log("node3 loses lan7")
	s.ip(s.Nodes[2], "link", "del", "lan7")
	s.Must(s.AwaitGroup(s.Wait(), "seven", "has no holder", func(g api.GroupStatus) bool { return g.Holder == "" }))
}
