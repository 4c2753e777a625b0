package vrrp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/need"
	"vipd/e2e/probe"
)

// fallbackFlavour is the VRRP configuration of the fallback tests.
var fallbackFlavour = flavour{
	section: state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond}, address: "10.9.0.50/24",
	lines: "  version 3\n  advert_int 0.1\n",
}

func fallbackGroup(f flavour) state.Group {
	g := group(f.section, f.address)
	g.OnQuorumLoss = state.QuorumLossVRRP
	return g
}

// fallbackState returns the VRRP state in which a node runs a group without a lease. The state is empty if the node is not in
// fallback mode.
func fallbackState(ctx context.Context, n *harness.Node) (state string, warnings condition.List, err error) {
	status, err := n.Status(ctx)
	for _, g := range status.Groups {
		if g.VRRP != nil && g.VRRP.Fallback {
			state = g.VRRP.State
		}
	}
	return state, status.Conditions, err
}

// awaitFallback waits until a node's fallback state is want. An empty want means that the node is not in fallback mode.
func (s *scenario) awaitFallback(n *harness.Node, want string) {
	s.Helper()
	s.Await(fmt.Sprintf("the fallback state of %s is %q", n, want), func(ctx context.Context) error {
		got, warnings, err := fallbackState(ctx, n)
		if err == nil && got != want {
			err = fmt.Errorf("state = %q, conditions = %q", got, warnings)
		}
		return err
	})
}

// awaitFallbackMaster waits until all nodes are in fallback mode with exactly one master, and returns that master. At first,
// two nodes may become master at once.
func (s *scenario) awaitFallbackMaster() (master *harness.Node) {
	s.Helper()
	s.Await("one node is fallback MASTER, and the others are BACKUP", func(ctx context.Context) error {
		nodes := map[string][]*harness.Node{}
		for _, n := range s.Nodes {
			state, _, err := fallbackState(ctx, n)
			if err != nil {
				return err
			}
			nodes[state] = append(nodes[state], n)
		}
		if len(nodes["MASTER"]) != 1 || len(nodes["BACKUP"]) != len(s.Nodes)-1 {
			return fmt.Errorf("nodes by state = %v", nodes)
		}
		master = nodes["MASTER"][0]
		return nil
	})
	return master
}

// The last of three nodes falls back to VRRP when the other two are killed. When one of them returns, the cluster has
// quorum again. There is never a split brain.
func TestFallback(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	// With the default lease, a suspension that outlasts the fence would already count as a long one.
	s := formClusterWithProfile(t, 3, state.Fast.Name)
	s.apply(fallbackGroup(f))
	s.awaitState("MASTER")
	w := s.watch(f.addr())
	w.awaitServed("")

	last := s.Except(s.holder())[0]
	for _, n := range s.Except(last) {
		s.Must(n.Kill())
	}
	at := time.Now()
	w.awaitServedByCluster(at.Add(time.Second), nil)
	t.Logf("%s served the VIP %v after the others were killed", last, time.Since(at).Round(time.Millisecond))
	s.awaitFallback(last, "MASTER")
	w.awaitServed(last.Host.Name)

	t.Log("after a short suspension, the node resumes serving at once")
	at = time.Now()
	s.Must(last.Stop())
	s.Await("the VIP is down", func(context.Context) error { return w.checkUnserved(100 * time.Millisecond) })
	s.Must(last.Cont())
	w.awaitServed(last.Host.Name)
	if outage := w.longestOutage(at); outage > time.Second+slack {
		t.Errorf("downtime = %v", outage)
	}

	t.Log("after a long suspension, the node listens for a master before it serves again")
	s.Must(last.Stop())
	s.Await("the VIP is down", func(context.Context) error { return w.checkUnserved(1500 * time.Millisecond) })
	s.Must(last.Cont())
	s.awaitFallback(last, "")
	w.awaitServed(last.Host.Name)

	other := s.Except(last)[0]
	t.Logf("%s comes back", other)
	at = time.Now()
	s.Must(other.Restart(s.Wait()))
	s.awaitFallback(last, "")
	s.Must(last.AwaitLease(s.Wait()))
	s.awaitState("MASTER")
	w.awaitServed("")
	t.Logf("quorum was restored after %v; longest outage %v",
		time.Since(at).Round(time.Millisecond), w.longestOutage(at).Round(time.Millisecond))
}

// The holder keeps serving without an interruption when both other voters are killed.
func TestHolderSurvivesQuorumLoss(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	s := formCluster(t, 3)
	s.apply(fallbackGroup(f))
	s.awaitState("MASTER")
	w := s.watch(f.addr())
	holder := s.holder()
	w.awaitServed(holder.Host.Name)
	w.startTCP()

	at := time.Now()
	for _, n := range s.Except(holder) {
		s.Must(n.Kill())
	}
	s.awaitFallback(holder, "MASTER")
	w.awaitServed(holder.Host.Name)
	w.checkUninterrupted("the other voters are killed", at)
}

// Either host of a pair without a witness can run alone, as with keepalived. The holder continues without downtime, and
// the standby takes over after three missed adverts.
func TestPairFallback(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	s := formCluster(t, 2)
	s.apply(fallbackGroup(f))
	s.awaitState("MASTER")
	w := s.watch(f.addr())
	holder := s.holder()
	w.awaitServed(holder.Host.Name)
	w.startTCP()
	other := s.Except(holder)[0]
	checkDowntime := func(what string, since time.Time, limit time.Duration) {
		t.Helper()
		outage := w.longestOutage(since)
		t.Logf("%s: downtime %v", what, outage)
		if outage > limit {
			t.Errorf("%s: downtime = %v, want at most %v", what, outage, limit)
		}
	}

	at := time.Now()
	s.Must(other.Kill())
	s.awaitFallback(holder, "MASTER")
	w.awaitServed(holder.Host.Name)
	w.checkUninterrupted("the standby is killed", at)

	at = time.Now()
	s.Must(other.Restart(s.Wait()))
	s.awaitFallback(holder, "")
	s.Must(holder.AwaitLease(s.Wait()))
	s.awaitState("MASTER")
	w.awaitServed("")
	w.checkUninterrupted("the standby is back", at)

	at = time.Now()
	w.healOverlap = 500 * time.Millisecond // VRRP needs time to elect one of the two masters.
	s.Must(other.Host.Port.Cut())
	s.awaitFallback(holder, "MASTER")
	s.awaitFallback(other, "MASTER")
	s.Must(other.Host.Port.Repair())
	s.Must(s.AwaitHealthy(s.Wait()))
	s.awaitFallback(holder, "")
	s.awaitFallback(other, "")
	w.awaitServed("")
	// The standby's announcement may pass right after the repair. Clients that follow it return to the holder within one
	// advert interval of the election.
	const advertInterval = 100 * time.Millisecond
	checkDowntime("the standby was cut off", at, advertInterval+100*time.Millisecond)

	holder = s.holder()
	other = s.Except(holder)[0]
	at = time.Now()
	s.Must(holder.Kill())
	w.awaitServed(other.Host.Name)
	checkDowntime("the holder is killed", at, state.LAN.Lease+slack)

	t.Log("the only live host restarts")
	s.Must(other.Terminate(s.Wait()))
	s.Await("the VIP is down", func(context.Context) error { return w.checkUnserved(100 * time.Millisecond) })
	s.Must(other.Start(s.Wait()))
	s.awaitFallback(other, "MASTER")
	w.awaitServed(other.Host.Name)

	t.Log("its peer returns")
	s.Must(holder.Start(s.Wait()))
	s.Must(s.AwaitHealthy(s.Wait()))
	s.awaitFallback(other, "")
	w.awaitServed("")
}

// The preferred host of a pair returns after a loss of power, while the other one serves by VRRP. Its router has heard no advert
// yet, and must continue as MASTER all the same.
func TestPreferredHostOfAPairReturns(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	f.section.AdvertInt = time.Second
	s := formCluster(t, 2)
	preferred, other := s.Nodes[0], s.Nodes[1]
	g := fallbackGroup(f)
	g.Priorities = map[string]int{preferred.Name: 150}
	s.apply(g)
	s.awaitState("MASTER")
	w := s.watch(f.addr())
	w.awaitServed(preferred.Host.Name)

	s.Must(preferred.Kill())
	s.awaitFallback(other, "MASTER")
	w.awaitServed(other.Host.Name)
	at := time.Now()
	s.Must(preferred.Start(s.Wait()))
	s.awaitFallback(other, "")
	w.awaitServed(preferred.Host.Name)
	if outage := w.longestOutage(at); outage > 2*f.section.AdvertInt {
		t.Errorf("downtime = %v; the router has waited for a master", outage)
	}
}

// The preferred host keeps serving by VRRP while it is cut off, and its clients move to another host. After the repair, the group
// can move back before the two masters exchange an advert. The preferred host has no address to add then, but must announce it.
func TestReconnectedHostAnnounces(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	s := formCluster(t, 3)
	preferred, other := s.Nodes[1], s.Nodes[0] // The leader stays connected, so that the group moves back at once.
	g := fallbackGroup(f)
	g.Priorities = map[string]int{preferred.Name: 150, other.Name: 120}
	g.Damping = new(time.Duration)
	s.apply(g)
	s.Must(s.AwaitHolder(s.Wait(), "web", preferred))
	w := s.watch(f.addr())
	w.awaitServed(preferred.Host.Name)
	w.healOverlap = waitTimeout // Without adverts, only the lease ends the split brain.

	s.Must(preferred.Host.Port.Cut())
	s.awaitFallback(preferred, "MASTER")
	s.Must(s.AwaitHolder(s.Wait(), "web", other))
	w.awaitServed(other.Host.Name)
	const dropAdverts = "add table inet site; add chain inet site in { type filter hook input priority 0; }; " +
		"add rule inet site in ip protocol 112 drop"
	for _, n := range s.Nodes {
		s.Must(n.Host.Command(s.Wait(), "nft", dropAdverts).Run())
	}
	at := time.Now()
	s.Must(preferred.Host.Port.Repair())
	s.Must(s.AwaitHolder(s.Wait(), "web", preferred))

	var delay time.Duration
	s.Await("the preferred host announces the address", func(context.Context) (err error) {
		delay, err = w.announcementDelay(at, other, preferred)
		return err
	})
	t.Logf("the announcement followed the other host's last reply after %v", delay)
	if limit := 200 * time.Millisecond; delay > limit { // The periodic announcement can take 5 s.
		t.Errorf("clients were sent to the former holder for %v, want at most %v", delay, limit)
	}
}

// announcementDelay returns the time from the last reply of one node until the next announcement of another. It considers only
// what happened after since, and returns an error if there is no such announcement yet.
func (w *watch) announcementDelay(since time.Time, from, to *harness.Node) (time.Duration, error) {
	rec := w.probe.Since(since)
	lastReply := since.UnixNano()
	for _, e := range rec.Events {
		if !e.Announcement && rec.Hosts[e.Host].Name == from.Host.Name {
			lastReply = max(lastReply, e.Received)
		}
	}
	for _, e := range rec.Events {
		if e.Announcement && rec.Hosts[e.Host].Name == to.Host.Name && e.Received > lastReply {
			return time.Duration(e.Received - lastReply), nil
		}
	}
	return 0, errors.New("no announcement")
}

// Each host of a pair is preferred for one group. After a partition heals, each keeps the group that VRRP gave it, and
// the voters confirm that.
func TestPairSharesGroups(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 2)
	web := fallbackGroup(fallbackFlavour)
	mail := fallbackGroup(fallbackFlavour)
	web.Priorities = map[string]int{"node1": 150, "node2": 50}
	mail.Name = "mail"
	mail.Addresses[0].Prefix = netip.MustParsePrefix("10.9.0.51/24")
	mail.VRRP.RouterID++
	mail.Priorities = map[string]int{"node1": 50, "node2": 150}
	s.apply(web, mail)
	awaitPreferredHolders := func() {
		t.Helper()
		s.Must(s.AwaitHolder(s.Wait(), "web", s.Node("node1")))
		s.Must(s.AwaitHolder(s.Wait(), "mail", s.Node("node2")))
	}
	awaitPreferredHolders()
	s.Must(s.Nodes[0].Host.Port.Cut())
	for _, n := range s.Nodes {
		s.awaitFallback(n, "MASTER")
	}
	s.Must(s.Nodes[0].Host.Port.Repair())
	for _, n := range s.Nodes {
		s.awaitFallback(n, "")
		s.Must(n.AwaitLease(s.Wait()))
	}
	awaitPreferredHolders()
}

// A node that is partitioned from the other two together with a keepalived falls back to VRRP, and wins by priority.
// Neither side is disturbed until the partition heals.
func TestFallbackWithKeepalived(t *testing.T) {
	t.Parallel()
	f := fallbackFlavour
	s := formCluster(t, 3)
	s.apply(fallbackGroup(f))
	s.awaitState("MASTER")
	s.peer.start(instance("  priority 60\n"+f.lines, f.address))
	w := s.watch(f.addr())
	holder := s.holder()
	w.awaitServed(holder.Host.Name)
	w.healOverlap = 500 * time.Millisecond // Each side has a master when the partition heals.

	isolated := s.Except(holder)[0]
	majority := append(harness.HostsOf(s.Except(isolated)...), s.Lab.Client)
	s.Must(s.Lab.Partition(majority, []*lab.Host{isolated.Host, s.peer.host}))
	s.awaitFallback(isolated, "MASTER")
	// keepalived may have been master for a moment, if its timer expired before the node's first advert.
	s.peer.awaitLog("Entering BACKUP STATE", 1+s.peer.masters())
	if holder = s.holder(); holder == isolated {
		t.Errorf("the isolated node %s holds the group by a lease", isolated)
	}
	w.awaitServed(holder.Host.Name)

	t.Log("the partition heals")
	at := time.Now()
	s.Must(s.Lab.Heal())
	s.awaitFallback(isolated, "")
	s.Must(s.AwaitHealthy(s.Wait()))
	w.awaitServed(s.holder().Host.Name)
	t.Logf("the cluster was healthy after %v", time.Since(at).Round(time.Millisecond))
	s.peer.stop()
}

// Nodes that lose the cluster network but share the service network agree on one holder. Without a quorum, VRRP
// priorities decide. Once two nodes have quorum again, they override the third, whatever its priority.
func TestLongFallbackOnAnotherNetwork(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	need.Tools(t, program)
	f := flavour{section: fallbackFlavour.section, address: "10.10.0.50/24"}
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Lab: lab.Options{SecondNetwork: true}}))
	s.Must(s.AwaitHealthy(s.Wait()))
	g := fallbackGroup(f)
	g.Interface = "eth1"
	g.Addresses[0].Interface = "eth1"
	g.Priorities = map[string]int{"node1": 150, "node2": 80, "node3": 90}
	g.VRRP.Priority = 70           // lower than any node's fallback priority
	g.Damping = new(time.Duration) // No damping, so that the group moves back even after the machine stalls.
	s.apply(g)
	s.awaitState("MASTER")
	w := s.watchSecond(f.addr())
	best := s.Node("node1")
	w.awaitServed(best.Host.Name)

	t.Log("the holder is isolated: the majority takes over, and the old holder stays BACKUP")
	s.Must(best.Host.Port.Cut())
	s.awaitFallback(best, "BACKUP")
	holder := s.holder()
	w.awaitServed(holder.Host.Name)
	s.Must(best.Host.Port.Repair())
	s.Must(s.AwaitHealthy(s.Wait()))
	s.Must(s.AwaitHolder(s.Wait(), "web", best))
	w.awaitServed(best.Host.Name)

	t.Log("all nodes are isolated: VRRP elects one master")
	for _, n := range s.Nodes {
		s.Must(n.Host.Port.Cut())
	}
	w.healOverlap = 500 * time.Millisecond // Two nodes may become master at once.
	isolated := s.awaitFallbackMaster()
	w.leaseless = true
	w.awaitServed(isolated.Host.Name)

	t.Log("the other two nodes regain quorum")
	at := time.Now()
	for _, n := range s.Except(isolated) {
		s.Must(n.Host.Port.Repair())
	}
	s.awaitFallback(isolated, "BACKUP")
	w.awaitServedByCluster(at, isolated)
	t.Logf("the majority had the address after %v", time.Since(at).Round(time.Millisecond))
	s.Must(s.AwaitGroup(s.Wait(), "web", "is held by the majority", func(g api.GroupStatus) bool {
		return g.Holder != isolated.Name && g.VRRP.State == "MASTER" && !g.VRRP.Fallback
	}))
	w.awaitServed(s.holder().Host.Name)
	s.awaitFallback(isolated, "BACKUP")
}

// watchSecond watches addresses on the second network.
func (s *scenario) watchSecond(addrs ...netip.Addr) *watch {
	s.Helper()
	o := s.ProbeOptions(addrs...)
	second := s.Lab.Client.Second
	o.Interface = second.Interface
	o.Source4 = second.IPv4.Addr()
	o.Source6 = second.IPv6.Addr()
	o.Hosts = nil
	for _, h := range s.Lab.Hosts {
		o.Hosts = append(o.Hosts, probe.Station{Name: h.Name, MAC: h.Second.MAC})
	}
	return s.watchWith(o)
}

// checkUnserved returns an error if any host has replied within the last d.
func (w *watch) checkUnserved(d time.Duration) error {
	rec := w.probe.Since(time.Now().Add(-d))
	for _, e := range rec.Events {
		if !e.Announcement {
			return fmt.Errorf("%s replied %v ago", rec.Hosts[e.Host].Name, time.Since(time.Unix(0, e.Received)))
		}
	}
	return nil
}

// longestOutage returns the longest outage that ended after from.
func (w *watch) longestOutage(from time.Time) (longest time.Duration) {
	for _, outage := range w.probe.Outages(w.addrs[0], from) {
		longest = max(longest, outage.Duration-outage.Stalled)
	}
	return longest
}

// checkUninterrupted checks that no ping and no connection has failed since an event. It needs startTCP.
func (w *watch) checkUninterrupted(event string, since time.Time) {
	w.Helper()
	failed, _, err := w.tcp.Failures(w.Wait(), w.addrs[0], since)
	w.Must(err)
	if lost := w.probe.Lost(w.addrs[0], since); lost > 0 || failed > 0 {
		w.Errorf("%s: %d pings and %d connections were lost, want none", event, lost, failed)
	}
}
