package vrrprouter

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vrrp"
)

// scene is the Manager of node a. The test controls its clock and its lease.
type scene struct {
	*Manager
	platform.Clock // for the methods that no test calls
	now            uptime.Instant
	expiredFor     time.Duration // negative while the lease is valid
	receive        func(node string, report health.Report)
}

func newScene(t *testing.T, view *state.State) *scene {
	s := &scene{now: uptime.Instant(time.Hour)}
	replica := clustertest.ReplicaOf(view)
	reports := health.NewStore("a", s, replica.View)
	s.receive = func(node string, report health.Report) { parttest.Deliver(t, reports, node, report) }
	s.Manager = NewManager(Options{
		Node:          "a",
		Clock:         s,
		Kernel:        platform.HostKernel(clustertest.Quiet()),
		Log:           clustertest.Quiet(),
		Replica:       replica,
		Health:        reports,
		Lease:         s,
		Permits:       func(netip.Addr, bool) bool { return false },
		StatusChanged: new(loop.Topic),
	})
	return s
}

func (s *scene) Now() uptime.Instant             { return s.now }
func (s *scene) Suspended() time.Duration        { return 0 }
func (s *scene) SinceLeaseExpiry() time.Duration { return s.expiredFor }

// When quorum returns, the voters may grant a group to another node than the one that VRRP chose in the fallback.
func TestLeaseHolderSucceedsFallbackMaster(t *testing.T) {
	s := newScene(t, clustertest.ClusterOf(t, "a", "b"))
	s.receive("b", health.Report{Sources: []netip.Addr{memberSource}})
	r := &router{group: "web", machine: vrrp.NewMachine(configFrom(ownSource)), fallsBack: true}
	s.routers["web"] = r
	s.step(r, vrrp.Start{})
	s.deliver(r, nil, advertFrom(memberSource, 100))
	clustertest.Diff(t, "state", vrrp.Master, r.machine.State())
}

// A MASTER sends priority 0 if, as far as it knows, no node of the cluster succeeds it.
func TestWhoResigns(t *testing.T) {
	for _, tt := range []struct {
		name       string
		line       string // the holder and its successors
		expiredFor time.Duration
		interval   time.Duration
		want       bool
	}{
		{"quorum is lost", "a", 5 * time.Millisecond, time.Second, true},
		{"the daemon was stalled", "a", 2 * time.Second, time.Second, false},
		{"the peers time out soon anyway", "a", 5 * time.Millisecond, 100 * time.Millisecond, false},
		{"this node continues without VRRP", "a", -time.Second, time.Second, false},
		{"another node continues", "b", 5 * time.Millisecond, time.Second, false},
		{"the new holder is stopping too", "stopping", -time.Second, time.Second, true},
		{"there is no holder", "", -time.Second, 100 * time.Millisecond, true},
		{"the holder is stopping and has a successor", "stopping b", -time.Second, time.Second, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			holder, next, _ := strings.Cut(tt.line, " ")
			view := state.New()
			view.Profile = state.LAN
			view.Assignments = map[string]*state.Assignment{
				"web": {Holder: holder, Next: strings.Fields(next), Generation: 2},
			}
			s := newScene(t, view)
			s.expiredFor = tt.expiredFor
			s.receive("stopping", health.Report{Stopping: true})
			r := &router{group: "web", generation: 1, machine: vrrp.NewMachine(vrrp.Config{Interval: tt.interval})}
			clustertest.Diff(t, "resigns", tt.want, !s.hasSuccessor(s.opts.Health.Cluster(), r))
		})
	}
}

// A successor that loses quorum before the log names it must not count on the recorded holder.
func TestUnrecordedSuccessorResigns(t *testing.T) {
	view := state.New()
	view.Profile = state.LAN
	view.Assignments = map[string]*state.Assignment{"web": {Holder: "b", Next: []string{"a"}, Generation: 1}}
	s := newScene(t, view)
	s.expiredFor = 5 * time.Millisecond
	r := &router{group: "web", generation: 1, machine: vrrp.NewMachine(vrrp.Config{Interval: time.Second})}
	clustertest.Diff(t, "resigns", true, !s.hasSuccessor(s.opts.Health.Cluster(), r))
}

// A tick sees the deadlines that it sets. If they also woke Run, the loop would never rest.
func TestTickDoesNotWakeItself(t *testing.T) {
	s := newScene(t, state.New())
	for _, priority := range []uint8{100, vrrp.PriorityOwner} {
		g := clustertest.Group("web", "10.0.0.9/24")
		g.VRRP = &state.VRRP{RouterID: 7, Version: 3, AdvertInt: 10 * time.Millisecond}
		r := &router{machine: vrrp.NewMachine(configOf(&g, netip.MustParseAddr("10.0.0.1"), priority))}
		s.routers = map[string]*router{"web": r}
		s.step(r, vrrp.Start{})
		s.tick()
		loop.Woken(s.wake)
		for range 3 {
			next := s.tick()
			clustertest.Diff(t, "next tick", r.machine.Deadline(), next)
			clustertest.Diff(t, "woken", false, loop.Woken(s.wake))
		}
	}
}

// A group with unicast peers never uses multicast, even if this node is the only one left.
func TestUnicastPeers(t *testing.T) {
	own := netip.MustParseAddr("10.0.0.1")
	other := netip.MustParseAddr("10.0.0.2")
	for _, tt := range []struct {
		name        string
		peers, want []netip.Addr
	}{
		{"multicast", nil, nil},
		{"other peers", []netip.Addr{own, other}, []netip.Addr{other}},
		{"no other peer", []netip.Addr{own}, []netip.Addr{own}},
	} {
		g := &state.Group{VRRP: &state.VRRP{RouterID: 7, Version: 3, AdvertInt: time.Second, UnicastPeers: tt.peers}}
		clustertest.Diff(t, tt.name, tt.want, configOf(g, own, 100).Peers)
	}
}

// A node that receives no adverts from an external router would be MASTER beside it.
func TestNodeMissingFromUnicastPeersIsIneligible(t *testing.T) {
	member := netip.MustParseAddr("10.0.0.2")
	other := netip.MustParseAddr("10.0.0.3")
	own := netip.MustParseAddr("10.0.0.4")
	external := netip.MustParseAddr("10.0.0.9")
	for _, tt := range []struct {
		name  string
		node  string
		peers []netip.Addr
		want  bool
	}{
		{"multicast", "a", nil, false},
		{"the node is listed", "a", []netip.Addr{external, member, own}, false},
		{"only another member is listed", "a", []netip.Addr{external, member}, true},
		{"no member is listed", "a", []netip.Addr{external}, false},
		{"all peers are members", "a", []netip.Addr{member, other}, false},
		{"a witness", "w", []netip.Addr{external, member}, false},
		{"a node of priority 0", "x", []netip.Addr{external, member}, false},
	} {
		view := clustertest.ClusterOf(t, "a", "b", "w", "x")
		view.Nodes["w"].Wanted = state.Witness
		view.Groups = map[string]*state.Group{"web": {
			Name: "web", Priority: 100, Priorities: map[string]int{"x": 0}, VRRP: &state.VRRP{UnicastPeers: tt.peers},
		}}
		s := newScene(t, view)
		s.opts.Node = tt.node
		s.receive("b", health.Report{Sources: []netip.Addr{member, other}})
		clustertest.Diff(t, tt.name, tt.want, s.obstacles(s.opts.Health.Cluster(), []netip.Addr{own})["web"] != "")
	}
}

func TestVirtualMACNames(t *testing.T) {
	view := state.New()
	view.Groups = map[string]*state.Group{}
	for link, name := range map[string]string{"eth0": "inside", "eth1": "", "eth2": ""} {
		g := clustertest.Group(link, "10.0.0.1/24")
		g.Interface = link
		g.Addresses[0].Interface = link
		g.VRRP = &state.VRRP{RouterID: 7, VirtualMAC: true, VirtualMACName: name}
		view.Groups[link] = &g
	}
	for group, want := range map[string]string{"eth0": "inside", "eth1": "vrrp.7", "eth2": "vrrp.7.2"} {
		placed := OnVirtualMACs(view, []state.Holding{{Group: group, Addresses: view.Groups[group].Addresses}})
		clustertest.Diff(t, "interface of "+group, want, placed[0].Addresses[0].Interface)
	}
}

// An outside router whose adverts are accepted may still not work with this one.
func TestMismatchOfAnAcceptedAdvert(t *testing.T) {
	for key, change := range map[string]func(*vrrp.Config){
		"`v3_checksum_as_v2`": func(c *vrrp.Config) { c.ChecksumAsV2 = true },
		"`advert_int`":        func(c *vrrp.Config) { c.Interval = 15 * time.Second },
	} {
		s := newScene(t, clustertest.ClusterOf(t, "a"))
		r := &router{group: "web", machine: vrrp.NewMachine(configFrom(ownSource))}
		s.routers["web"] = r
		s.step(r, vrrp.Start{})
		peer := configFrom(outsideSource)
		change(&peer)
		advert := vrrp.NewMachine(peer).Adverts(200)[0]
		s.deliver(r, nil, vrrp.Packet{Src: outsideSource, Dst: advert.Dst, TTL: vrrp.TTL, Payload: advert.Payload})
		if got := s.mismatches(); len(got) != 1 || !strings.Contains(got[0].Detail, key) || !strings.Contains(got[0].Detail, "10.0.0.9") {
			t.Errorf("the conditions are %v, want one that names the router and %s", got, key)
		}
		if r.machine.MissesAdvert(time.Now().Add(peer.Interval - time.Millisecond)) {
			t.Errorf("with another %s, an advert counts as missing before it is due", key)
		}
	}
}

// Another router has taken over during a long stall, and an advert from the old master would make it yield.
func TestMasterThatOversleptStartsOver(t *testing.T) {
	for stall, want := range map[time.Duration]vrrp.State{time.Second: vrrp.Master, time.Minute: vrrp.Initialize} {
		s := newScene(t, clustertest.ClusterOf(t, "a"))
		r := &router{group: "web", machine: vrrp.NewMachine(configFrom(ownSource))}
		s.routers["web"] = r
		s.step(r, vrrp.Inherit{})
		s.now = s.now.Add(stall)
		s.deliver(r, nil, advertFrom(outsideSource, 100))
		clustertest.Diff(t, "state after "+stall.String(), want, r.machine.State())
	}
}
