package vrrp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// flavour is a VRRP configuration, for both vipd and keepalived.
type flavour struct {
	name    string
	section state.VRRP
	address string // the VIP with its prefix length
	lines   string // the equivalent settings in keepalived's instance
}

func (f flavour) addr() netip.Addr { return netip.MustParsePrefix(f.address).Addr() }

// masterDownInterval returns the Master_Down_Interval of a backup with the given priority.
func (f flavour) masterDownInterval(priority int) time.Duration {
	unit := time.Second
	if f.section.Version == 3 {
		unit = f.section.AdvertInt
	}
	return 3*f.section.AdvertInt + time.Duration(256-priority)*unit/256
}

var flavours = []flavour{
	{"version 2 with a password", state.VRRP{Version: 2, AdvertInt: time.Second, AuthPass: "secret"}, "10.9.0.50/24",
		"  advert_int 1\n  authentication {\n    auth_type PASS\n    auth_pass secret\n  }\n"},
	{
		"version 3", state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond}, "10.9.0.50/24",
		"  version 3\n  advert_int 0.1\n",
	},
	{"IPv6", state.VRRP{Version: 3, AdvertInt: 500 * time.Millisecond}, "fd09::50:1/64", "  version 3\n  advert_int 0.5\n"},
	{"unicast", state.VRRP{
		Version: 3, AdvertInt: 200 * time.Millisecond, UnicastPeers: []netip.Addr{netip.MustParseAddr("10.9.0.4")},
	}, "10.9.0.50/24",
		"  version 3\n  advert_int 0.2\n  unicast_peer {\n    10.9.0.1\n    10.9.0.2\n    10.9.0.3\n  }\n"},
}

// When the cluster's master is killed, its successor advertises as master at once, and keepalived notices nothing. If
// there is no successor, keepalived takes over immediately.
func TestMasterFails(t *testing.T) {
	t.Parallel()
	f := flavours[0]
	s := formCluster(t, 3)
	g := group(f.section, f.address)
	// keepalived's priority is between that of the best node and those of the others.
	g.Priorities = map[string]int{"node1": 120, "node2": 80, "node3": 80}
	g.Preempt = false
	g.Damping = new(time.Duration) // node1 fails twice, and must stay the preferred successor.
	s.apply(g)
	s.awaitState("MASTER")
	s.peer.start(instance("  priority 90\n"+f.lines, f.address))
	w := s.watch(f.addr())
	w.awaitServed("")
	began := time.Now()
	listener := s.listen()
	s.Await("an advert arrives", func(context.Context) error {
		if len(listener.since(began)) == 0 {
			return errors.New("no advert yet")
		}
		return nil
	})
	for _, fault := range []struct {
		name       string
		fail, undo func(*harness.Node) error
	}{
		{"is killed", (*harness.Node).Kill, func(n *harness.Node) error { return n.Restart(s.Wait()) }},
		{
			"stops", func(n *harness.Node) error { return n.Terminate(s.Wait()) },
			func(n *harness.Node) error { return n.Restart(s.Wait()) },
		},
		{
			"is cut off", func(n *harness.Node) error { return n.Host.Cut() },
			func(n *harness.Node) error { return n.Host.Repair() },
		},
		{"hangs", (*harness.Node).Stop, func(n *harness.Node) error {
			time.Sleep(state.LAN.Lease) // After a shorter hang, the node may still send a priority-0 advert.
			return n.Cont()
		}},
	} {
		n := s.holder()
		at := time.Now()
		t.Logf("%s %s", n, fault.name)
		s.Must(fault.fail(n))
		s.Must(s.AwaitGroup(s.Wait(), "web", "has moved", func(g api.GroupStatus) bool {
			return g.Holder != "" && g.Holder != n.Name && g.VRRP.State == "MASTER"
		}))
		took := w.awaitServedByCluster(at, n).Sub(at)
		t.Logf("the next node took over after %v", took.Round(time.Millisecond))
		if took > state.LAN.Lease+slack {
			t.Errorf("the next node took over after %v", took)
		}
		s.Must(fault.undo(n))
		s.Must(s.AwaitHealthy(s.Wait()))
		s.awaitSuccessors("node1")
	}
	listener.checkStableMaster(began, 120, f.masterDownInterval(90), 4)
	if n := s.peer.masters(); n > 0 {
		t.Errorf("keepalived was master %d times", n)
	}

	t.Log("quorum is lost: the last node sends a priority-0 advert")
	last, at := s.holder(), time.Now()
	// Kill waits for the process to exit, which can take many seconds on a busy machine and must not be measured.
	var kills errgroup.Group
	for _, n := range s.Except(last) {
		kills.Go(n.Kill)
	}
	w.awaitServed(s.peer.host.Name)
	took := time.Since(at)
	allowed := state.LAN.Lease + 166*time.Second/256
	s.Must(kills.Wait())
	t.Logf("keepalived took over after %v", took.Round(time.Millisecond))
	if took > allowed+slack {
		t.Errorf("keepalived took over after %v, want %v", took, allowed)
	}
}

// awaitSuccessors waits until both standbys have claimed the group, with best first in line unless it is the holder.
// Until then, a successor and the leader can pick different nodes, and the group moves twice.
func (s *scenario) awaitSuccessors(best string) {
	s.Helper()
	s.Await("every node knows the successors", func(ctx context.Context) error {
		for _, n := range s.Nodes {
			status, err := n.Status(ctx)
			if err != nil {
				return err
			}
			g := status.Groups[0]
			if len(g.Next) != 2 || (g.Holder != best && g.Next[0] != best) {
				return fmt.Errorf("%s reports the holder %q and the successors %q", n, g.Holder, g.Next)
			}
		}
		return nil
	})
	// A node that has just regained its lease waits for one lease, and claims the group when its reconciler next retries.
	// The status does not show claims.
	<-time.After(state.LAN.Lease + slack)
}

// Dropped adverts are counted by reason.
func TestDropsAreCounted(t *testing.T) {
	t.Parallel()
	f := flavours[0]
	s := formCluster(t, 1)
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	s.peer.start("global_defs {\n}\n" +
		instance("  priority 90\n  advert_int 1\n  authentication {\n    auth_type PASS\n    auth_pass other\n  }\n",
			f.address))
	s.awaitRouter("counts the wrong password", func(v api.VRRPStatus) bool { return v.Dropped["auth mismatch"] > 0 })
}

// With nopreempt, the cluster leaves a master of lower priority alone, and takes over as soon as that master resigns.
func TestNoPreempt(t *testing.T) {
	t.Parallel()
	f := flavours[0] // With a shorter interval, keepalived could miss three adverts on a busy machine.
	s := formCluster(t, 1)
	s.peer.start(instance("  priority 50\n"+f.lines, f.address))
	s.peer.awaitLog("Entering MASTER STATE", 1)
	g := group(f.section, f.address)
	g.Preempt = false
	s.apply(g)
	w := s.watch(f.addr())
	s.awaitRouter("receives the master's adverts", func(v api.VRRPStatus) bool {
		return v.State == "BACKUP" && v.Received > 5 // longer than the master down interval
	})
	w.awaitServed(s.peer.host.Name)
	at := time.Now()
	s.peer.stop()
	took := w.awaitServedByCluster(at, nil).Sub(at)
	t.Logf("the cluster took over in %v", took.Round(time.Millisecond))
	if took > f.section.AdvertInt+slack {
		t.Errorf("the cluster took over in %v", took)
	}
}

// A node that is not among keepalived's unicast peers is ineligible. It would get no adverts and become a second master.
func TestNodeOutsideUnicastPeers(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 2)
	known, unknown := s.Nodes[0], s.Nodes[1]
	g := group(state.VRRP{
		Version: 3, AdvertInt: 200 * time.Millisecond, UnicastPeers: []netip.Addr{
			known.Host.IPv4.Addr(), s.peer.host.IPv4.Addr(),
		},
	}, "10.9.0.50/24")
	g.Priorities = map[string]int{unknown.Name: 90}
	s.peer.start(instance("  version 3\n  advert_int 0.2\n  priority 150\n  unicast_peer {\n    "+
		known.Host.IPv4.Addr().String()+"\n  }\n", "10.9.0.50/24"))
	s.apply(g)
	s.awaitState("BACKUP")
	if s.holder() != known {
		t.Errorf("%s runs the virtual router", s.holder())
	}
	s.Must(api.Do(s.Wait(), known.Client, api.DrainRequest{Node: known.Name, On: true, Force: true}))
	s.Must(s.AwaitGroup(s.Wait(), "web", "is left to keepalived", func(g api.GroupStatus) bool {
		return g.Holder == "" && slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool {
			return c.Node == unknown.Name && strings.Contains(c.Why, "may send it no VRRP adverts")
		})
	}))
}

// Three vipd nodes and two keepalived hosts fail one after the other. The best remaining host is always the only master.
func TestMixedClusterShrinks(t *testing.T) {
	t.Parallel()
	f := flavour{section: state.VRRP{Version: 3, AdvertInt: 100 * time.Millisecond}, address: "10.9.0.50/24"}
	lines := func(priority string) string { return "  version 3\n  advert_int 0.1\n  priority " + priority + "\n" }
	s := formCluster(t, 3)
	h, err := s.Lab.AddHost("legacy2")
	s.Must(err)
	better := s.peer
	worse := &keepalived{scenario: s, host: h}
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	better.start(instance(lines("150"), f.address))
	worse.start(instance(lines("60"), f.address))
	w := s.watch(f.addr())
	w.awaitServed(better.host.Name)

	t.Log("the preferred keepalived is killed: the cluster takes over")
	at := time.Now()
	better.kill(f.address)
	w.awaitServedByCluster(at, nil)
	s.awaitState("MASTER")

	first := s.holder()
	t.Logf("%s is killed: another node takes over", first)
	at = time.Now()
	s.Must(first.Kill())
	w.awaitServedByCluster(at, first)
	s.Must(s.AwaitGroup(s.Wait(), "web", "has another holder", func(g api.GroupStatus) bool {
		return g.Holder != "" && g.Holder != first.Name
	}))

	second := s.holder()
	t.Logf("%s is cut off: the cluster loses quorum, so keepalived takes over", second)
	s.Must(second.Host.Cut())
	w.awaitServed(worse.host.Name)

	t.Log("quorum is restored: the cluster preempts keepalived")
	at = time.Now()
	s.Must(second.Host.Repair())
	w.awaitServedByCluster(at, nil)
	s.awaitState("MASTER")
	worse.stop()
}

// When all nodes stop at once, the cluster removes its addresses and then sends a priority-0 advert.
func TestResignOnShutdown(t *testing.T) {
	t.Parallel()
	f := flavours[0]
	s := formCluster(t, 3)
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	s.peer.start(instance("  priority 50\n"+f.lines, f.address))
	w := s.watch(f.addr())
	w.awaitServed("")
	listener := s.listen()
	at := time.Now()
	var stops errgroup.Group
	for _, n := range s.Nodes {
		stops.Go(func() error { return n.Terminate(s.Wait()) })
	}
	w.awaitServed(s.peer.host.Name)
	took := time.Since(at)
	s.Must(stops.Wait())
	t.Logf("keepalived took over after %v", took.Round(time.Millisecond))
	// The master may first try to hand the group over to another node that is stopping too.
	const skewTime = 206 * time.Second / 256
	if took > 2*state.LAN.Lease+skewTime+slack {
		t.Errorf("keepalived took over after %v", took)
	}
	var priorities []uint8
	for _, h := range listener.since(at) {
		if h.from != s.peer.host.IPv4.Addr() {
			priorities = append(priorities, h.priority)
		}
	}
	if len(priorities) == 0 || priorities[len(priorities)-1] != 0 {
		t.Errorf("the cluster advertised the priorities %v, want 0 last", priorities)
	}
}
