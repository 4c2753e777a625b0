package vrrprouter

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vrrp"
)

// scene is the Manager of node a. The test controls its clock and its lease.
type scene struct {
	*Manager
	platform.Clock // for the methods that no test calls
	now            promise.Instant
	expiredFor     time.Duration            // negative while the lease is valid
	lastRenewal    map[string]time.Duration // by node; an hour ago by default
	receive        func(node string, report health.Report)
}

func newScene(t *testing.T, view *state.State) *scene {
	s := &scene{now: promise.Instant(time.Hour)}
	self := state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a", Gossip: "a:1", Address: "a:2"}
	replica := clustertest.ReplicaOf(view)
	reports := health.NewStore("a", s, replica.View)
	predecessors := NewPredecessors(PredecessorsOptions{Self: self, Clock: s, Replica: replica})
	reports.Observe(predecessors.Observe)
	s.receive = func(node string, report health.Report) { parttest.Deliver(t, reports, node, report) }
	s.Manager = NewManager(Options{
		Node:          "a",
		Clock:         s,
		Kernel:        platform.HostKernel(clustertest.Quiet()),
		Log:           clustertest.Quiet(),
		Replica:       replica,
		Health:        reports,
		Predecessors:  predecessors,
		Lease:         s,
		Permits:       func(netip.Addr, bool) bool { return false },
		StatusChanged: new(loop.Topic),
	})
	return s
}

func (s *scene) Now() promise.Instant            { return s.now }
func (s *scene) SinceLeaseExpiry() time.Duration { return s.expiredFor }

func (s *scene) SinceLastRenewal(node string) time.Duration {
	if d, ok := s.lastRenewal[node]; ok {
		return d
	}
	return time.Hour
}

func reportOf(generation uint64, state vrrp.State) health.Report {
	return health.Report{Routers: map[string]health.RouterStatus{"web": {Generation: generation, State: state.String()}}}
}

// A router starts as MASTER only if its predecessor was MASTER a moment ago.
func TestSuccessorInheritsMaster(t *testing.T) {
	type received struct {
		node   string
		report health.Report
	}
	master := reportOf(4, vrrp.Master)
	backup := reportOf(4, vrrp.Backup)
	gone := health.Report{}
	for _, tt := range []struct {
		name       string
		reports    []received
		age        time.Duration // of the reports
		masterDown time.Duration
		want       bool
	}{
		{"no report", nil, 0, time.Hour, false},
		{"MASTER", []received{{"alive", master}}, 0, time.Second, true},
		{"BACKUP", []received{{"alive", backup}}, 0, time.Second, false},
		{"failed just now", []received{{"failed", master}}, time.Minute, 500 * time.Millisecond, true},
		{"failed before the peers timed out", []received{{"failed", master}}, time.Minute, 200 * time.Millisecond, false},
		{"released just now", []received{{"alive", master}, {"alive", gone}}, 0, time.Second, true},
		{"released long ago", []received{{"alive", master}, {"alive", gone}}, time.Minute, time.Second, false},
		{"another node has no router", []received{{"learner", master}, {"alive", gone}}, 0, time.Second, true},
		{
			"a later holder was BACKUP", []received{{"alive", master}, {"failed", reportOf(5, vrrp.Backup)}}, 0,
			time.Second, false,
		},
		{
			"a late report of an earlier holder", []received{{"alive", reportOf(5, vrrp.Master)}, {"failed", backup}}, 0,
			time.Second, true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScene(t, clustertest.ClusterOf(t, "a"))
			s.lastRenewal = map[string]time.Duration{"alive": 0, "failed": 300 * time.Millisecond}
			for _, h := range tt.reports {
				s.receive(h.node, h.report)
			}
			s.now = s.now.Add(tt.age)
			_, inherits := s.startWithLease("web", tt.masterDown).(vrrp.Inherit)
			clustertest.Diff(t, "inherits", tt.want, inherits)
		})
	}
}

// A new process learns from a peer whether the cluster had the MASTER a moment ago, on this host or another.
func TestNewProcessInheritsMaster(t *testing.T) {
	for _, holder := range []string{"a", "b"} {
		peer := newScene(t, state.New())
		peer.receive(holder, reportOf(1, vrrp.Master))
		for age, want := range map[time.Duration]vrrp.Event{time.Second: vrrp.Inherit{}, time.Minute: vrrp.Start{}} {
			s := newScene(t, state.New())
			clustertest.Diff(t, "may start before a peer has responded", false, s.mayStart("web", state.Allocation{}))
			known := peer.opts.Predecessors.Reported(state.Process{Node: "a", Incarnation: "next"})
			routers := known[holder]
			routers.Age += age
			known[holder] = routers
			s.receive("a", health.Report{})
			s.opts.Predecessors.Resume(known)
			clustertest.Diff(t, "MASTER on "+holder+" "+age.String()+" ago", want, s.startWithLease("web", 3*time.Second))
		}
	}
}

// A host that boots has heard no advert from the node that has served in the fallback. It learns of that MASTER from a report or
// from the response to its query, which also has its own former router.
func TestNewProcessInheritsFromFallbackMaster(t *testing.T) {
	standIn := health.Report{Routers: map[string]health.RouterStatus{
		"web": {Generation: 1, State: vrrp.Master.String(), WithoutLease: true},
	}}
	for _, hasReported := range []bool{false, true} {
		s := newScene(t, state.New())
		if hasReported {
			s.receive("b", standIn)
		}
		s.opts.Predecessors.Resume(map[string]ReportedRouters{
			"a": {Routers: reportOf(1, vrrp.Master).Routers, Age: time.Minute},
			"b": {Routers: standIn.Routers},
		})
		clustertest.Diff(t, "start", vrrp.Event(vrrp.Inherit{}), s.startWithLease("web", 3*time.Second))
	}
}

// A partitioned node becomes MASTER in the fallback while the holder still has its lease. The next router continues from the
// holder's state, not from that node's.
func TestFallbackMasterDoesNotOverruleTheHolder(t *testing.T) {
	s := newScene(t, state.New())
	s.receive("holder", reportOf(1, vrrp.Backup))
	s.receive("cut-off", health.Report{Routers: map[string]health.RouterStatus{
		"web": {Generation: 1, State: vrrp.Master.String(), WithoutLease: true},
	}})
	clustertest.Diff(t, "start", vrrp.Event(vrrp.Start{}), s.startWithLease("web", 3*time.Second))
}

// When quorum returns, the voters may grant a group to another node than the one that VRRP chose in the fallback.
func TestLeaseHolderSucceedsFallbackMaster(t *testing.T) {
	member := netip.MustParseAddr("10.0.0.2")
	external := netip.MustParseAddr("10.0.0.9")
	g := clustertest.Group("web", "10.0.0.100/24")
	g.VRRP = &state.VRRP{RouterID: 7, Version: 3, AdvertInt: time.Second}
	setUp := func(t *testing.T, withoutLease bool) (s *scene, r *router, advertFrom func(netip.Addr)) {
		s = newScene(t, clustertest.ClusterOf(t, "a", "b"))
		s.receive("b", health.Report{Sources: []netip.Addr{member}})
		r = &router{
			group:        "web",
			machine:      vrrp.NewMachine(configOf(&g, netip.MustParseAddr("10.0.0.1"), 100)),
			fallsBack:    true,
			withoutLease: withoutLease,
		}
		s.routers["web"] = r
		s.step(r, vrrp.Start{})
		return s, r, func(source netip.Addr) {
			advert := vrrp.NewMachine(configOf(&g, source, 100)).Adverts(100)[0]
			s.deliver(r, nil, vrrp.Packet{Src: source, Dst: advert.Dst, TTL: 255, Payload: advert.Payload})
		}
	}
	for name, tt := range map[string]struct {
		masters []netip.Addr
		want    bool
	}{
		"no master":                     {nil, false},
		"a member":                      {[]netip.Addr{member}, true},
		"an external router":            {[]netip.Addr{external}, false},
		"an external router afterwards": {[]netip.Addr{member, external}, false},
	} {
		t.Run("adverts before the lease: "+name, func(t *testing.T) {
			s, _, advertFrom := setUp(t, true)
			for _, master := range tt.masters {
				advertFrom(master)
			}
			_, inherits := s.startWithLease("web", time.Hour).(vrrp.Inherit)
			clustertest.Diff(t, "inherits", tt.want, inherits)
		})
	}
	t.Run("first advert after the lease", func(t *testing.T) {
		_, r, advertFrom := setUp(t, false)
		advertFrom(member)
		clustertest.Diff(t, "state", vrrp.Master, r.machine.State())
	})
}

func TestSuccessorContinuesTheMasterDownTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, state.New())
		backup := health.RouterStatus{State: vrrp.Backup.String(), TakeoverIn: 3 * time.Second, Missing: true}
		s.receive("b", health.Report{Routers: map[string]health.RouterStatus{"web": backup}})
		want := vrrp.Start{Wait: vrrp.Wait{Until: time.Now().Add(3 * time.Second), Missing: true}}
		time.Sleep(time.Second)
		clustertest.Diff(t, "a second later", vrrp.Event(want), s.startWithLease("web", time.Minute))
		clustertest.Diff(t, "too long afterwards", vrrp.Event(vrrp.Start{}), s.startWithLease("web", 0))
	})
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
