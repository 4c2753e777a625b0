package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// groupPerNode returns one group per node, which prefers that node, and the groups' addresses.
func groupPerNode(nodes []*harness.Node) (groups []state.Group, addrs []netip.Addr) {
	for i, n := range nodes {
		g := harness.Group("home-"+n.Name, fmt.Sprintf("10.9.0.%d", 50+i))
		g.Priorities = map[string]int{n.Name: 200}
		g.Damping = new(time.Duration) // No damping, so that the group moves back every time.
		groups = append(groups, g)
		addrs = append(addrs, g.IPs()...)
	}
	return groups, addrs
}

// minoritiesOf returns all ways to divide nodes into a minority and a majority.
func minoritiesOf(nodes []*harness.Node) (minorities [][]*harness.Node) {
	for mask := 1; mask < 1<<len(nodes); mask++ {
		var side []*harness.Node
		for i, n := range nodes {
			if mask&(1<<i) != 0 {
				side = append(side, n)
			}
		}
		if 2*len(side) < len(nodes) {
			minorities = append(minorities, side)
		}
	}
	return minorities
}

// awaitPreferredHolders waits until every group is served by its preferred node again.
func (w *watch) awaitPreferredHolders(groups []state.Group) {
	w.Helper()
	w.awaitHealthy()
	for i, g := range groups {
		w.awaitHeld(g.Name, w.Nodes[i], g.IPs()...)
	}
	w.settle()
}

// Five nodes are partitioned in every possible way, with the client on either side or on both. The majority takes over the
// minority's groups and keeps serving its own without downtime. When the partition heals, all groups move back, so that
// the moves overlap with the recovery.
func TestLongPartitions(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 5)
	groups, addrs := groupPerNode(s.Nodes)
	s.apply(groups...)
	w := s.watch(addrs...)
	w.awaitPreferredHolders(groups)
	for _, minority := range minoritiesOf(s.Nodes) {
		for _, client := range []string{"everywhere", "with the majority", "with the minority"} {
			s.step(fmt.Sprintf("%s, client %s", names(minority), client), func(s *scenario) {
				(&watch{s, w.probe, w.tcp, w.addrs}).runPartition(groups, minority, client)
			})
		}
	}
}

func names(nodes []*harness.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return strings.Join(all, " and ")
}

// checkStaleReads reads the state from a partitioned node, whose local copy may be stale.
func (w *watch) checkStaleReads(n *harness.Node, groups []state.Group) {
	w.Helper()
	if _, err := api.Call(w.Wait(), n.Client, api.SpecRequest{}); err != nil {
		w.Errorf("local read on %s: %v", n, err)
	}
	if _, err := api.Call(w.Within(500*time.Millisecond), n.Client, api.SpecRequest{Consistent: true}); err == nil {
		w.Errorf("a consistent read succeeded on %s without quorum", n)
	}
	if _, err := api.Call(w.Within(500*time.Millisecond), n.Client, api.ApplyRequest{Groups: groups}); err == nil {
		w.Errorf("apply succeeded on %s without quorum", n)
	}
}

// runPartition executes one partition.
func (w *watch) runPartition(groups []state.Group, minority []*harness.Node, client string) {
	majority := w.Except(minority...)
	sides := [][]*lab.Host{harness.HostsOf(minority...), harness.HostsOf(majority...)}
	switch client {
	case "with the minority":
		sides[0] = append(sides[0], w.Lab.Client)
	case "with the majority":
		sides[1] = append(sides[1], w.Lab.Client)
	}
	leader := w.leader()
	at := time.Now()
	w.step("partition %s from the rest; the leader is %s; client %s", names(minority), leader, client)
	w.Must(w.Lab.Partition(sides...))
	for i, g := range groups {
		addr := g.IPs()[0]
		lost := slices.Contains(minority, w.Nodes[i])
		switch {
		case client == "with the minority":
			// The client reaches the minority until the leases expire, and then no holder at all.
			w.awaitUnserved(addr, downAfter)
		case lost:
			w.Must(w.AwaitGroup(w.Wait(), g.Name, "is held by the majority", func(g api.GroupStatus) bool {
				return slices.ContainsFunc(majority, func(n *harness.Node) bool { return n.Name == g.Holder })
			}))
			w.awaitServed("", addr)
			w.checkDowntime(addr, at, failoverLimit)
		}
	}
	if client == "with the minority" {
		for i, g := range groups {
			if slices.Contains(minority, w.Nodes[i]) {
				w.awaitTakeover(g.Name, w.Nodes[i])
			}
		}
	}
	if client == "everywhere" && len(minority) == 1 && minority[0] == w.Nodes[0] {
		w.checkStaleReads(minority[0], groups)
	}
	// Losing the leader may briefly affect its followers, but no other node may notice anything.
	checkUnaffected := func(limit time.Duration) {
		w.Helper()
		for i, g := range groups {
			if !slices.Contains(minority, w.Nodes[i]) && client != "with the minority" && !slices.Contains(minority, leader) {
				w.checkDowntime(g.IPs()[0], at, limit)
			}
		}
	}
	checkUnaffected(0)
	w.step("the network heals")
	w.Must(w.Lab.Heal())
	w.awaitPreferredHolders(groups)
	// Groups whose leases the minority gave up are reacquired, which may take as long as a planned move.
	checkUnaffected(plannedLimit)
}
