package hold

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// The cluster advertises one priority whichever node has the group: its best node's, alive or not, adjusted by the health of the holder.
func TestAdvertPriority(t *testing.T) {
	view := state.New()
	view.Nodes = map[string]*state.Node{"a": {Name: "a"}, "b": {Name: "b", Incarnation: "r-b"}, "w": {Name: "w", Wanted: state.Witness}}
	for _, tt := range []struct {
		name       string
		priority   int
		priorities map[string]int
		explicit   int
		adjust     int
		want       uint8
	}{
		{"the default", 100, nil, 0, 0, 100},
		{"the best, though it is dead", 100, map[string]int{"a": 150, "b": 90}, 0, 0, 150},
		{"a witness does not count", 100, map[string]int{"w": 200}, 0, 0, 100},
		{"nor does one that is no member", 100, map[string]int{"z": 200}, 0, 0, 100},
		{"what the section says", 100, map[string]int{"a": 150}, 80, 0, 80},
		{"health takes off", 100, map[string]int{"a": 150}, 0, -20, 130},
		{"not below 1", 10, nil, 0, -200, 1},
		{"not to the owner's", 250, nil, 0, 50, 254},
		{"an owner stays one", 100, nil, 255, -20, 255},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := &state.Group{Priority: tt.priority, Priorities: tt.priorities, VRRP: &state.VRRP{Priority: tt.explicit}}
			if got := AdvertPriority(view, g, tt.adjust); got != tt.want {
				t.Errorf("%d, want %d", got, tt.want)
			}
		})
	}
}

// routersOf returns the routers of a node that nobody hears.
func routersOf(b health.Base) *RouterManager {
	return NewRouterManager(b, lease.NewGate(b.Clock, lease.NoFence(), b.Log), keeperOf(b), machine.HostNetwork(b.Log))
}

// A successor is master from the start only if its predecessor was, a moment ago.
func TestSucceeds(t *testing.T) {
	const alive, dead, deaf = "alive", "dead", "deaf" // for how long they have been silent: not at all, 300 ms, an hour
	says := func(serial uint64, state vrrp.State) health.Report {
		return health.Report{Routers: map[string]health.RouterStatus{"web": {Generation: serial, State: state.String()}}}
	}
	type reports struct {
		node   string
		report health.Report
	}
	for _, tt := range []struct {
		name   string
		heard  []reports
		age    time.Duration // of what was heard
		within time.Duration
		want   bool
	}{
		{"nothing was heard", nil, 0, time.Hour, false},
		{"it was master", []reports{{alive, says(4, vrrp.Master)}}, 0, time.Second, true},
		{"it was backup", []reports{{alive, says(4, vrrp.Backup)}}, 0, time.Second, false},
		{"it died meanwhile", []reports{{dead, says(4, vrrp.Master)}}, time.Minute, 500 * time.Millisecond, true},
		{"it died longer ago than peers wait", []reports{{dead, says(4, vrrp.Master)}}, time.Minute, 200 * time.Millisecond, false},
		{"it let go just now", []reports{{alive, says(4, vrrp.Master)}, {alive, health.Report{}}}, 0, time.Second, true},
		{"it let go long ago", []reports{{alive, says(4, vrrp.Master)}, {alive, health.Report{}}}, time.Minute, time.Second, false},
		{"another let go, and it is master", []reports{{deaf, says(4, vrrp.Master)}, {alive, health.Report{}}}, 0, time.Second, true},
		{"a later one was backup", []reports{{alive, says(4, vrrp.Master)}, {dead, says(5, vrrp.Backup)}}, 0, time.Second, false},
		{"what an earlier one says late", []reports{{alive, says(5, vrrp.Master)}, {dead, says(4, vrrp.Backup)}}, 0, time.Second, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b, clock := parttest.Base(clustertest.ClusterOf(t, "a")), newClock()
			b.Clock = clock
			b.Reports = health.NewReports(b.Self, b.Clock, b.Raft)
			m := routersOf(b)
			for _, r := range tt.heard {
				parttest.Hear(t, b, r.node, r.report)
			}
			clock.now = clock.in(tt.age)
			idle(m.keeper).started = 0
			idle(m.keeper).heardAt = map[string]promise.Instant{alive: clock.now, dead: clock.in(-300 * time.Millisecond), deaf: clock.in(-time.Hour)}
			if _, got := m.succeed("web", tt.within).(vrrp.Inherit); got != tt.want {
				t.Errorf("%v, want %v", got, tt.want)
			}
		})
	}
}

// A process that has just started goes on as master if the cluster had the master a moment ago, on this host or another one. It knows
// that from whoever answers first.
func TestNextProcessSucceeds(t *testing.T) {
	other := parttest.Base(state.New())
	self := other.Self.Node // and parttest.Base's process
	master := health.Report{Routers: map[string]health.RouterStatus{"web": {State: vrrp.Master.String()}}}
	for _, holder := range []string{self, "n"} {
		other = parttest.Base(state.New())
		parttest.Hear(t, other, holder, master)
		for age, want := range map[time.Duration]vrrp.Event{time.Second: vrrp.Inherit{}, time.Minute: vrrp.Start{}} {
			b := parttest.Base(state.New())
			b.Reports = health.NewReports(b.Self, b.Clock, b.Raft)
			m := routersOf(b)
			clustertest.Diff(t, "known before anybody answered", false, b.Reports.Resumed())
			heard := other.Reports.HeardRouters(self, "next")
			h := heard[holder]
			h.Age += age
			heard[holder] = h
			parttest.Hear(t, b, self, health.Report{}) // it has no router yet
			b.Reports.Resume(heard)
			clustertest.Diff(t, "the master was on "+holder+", "+age.String()+" ago", want, m.succeed("web", 3*time.Second))
		}
	}
	clustertest.Diff(t, "before the same process", 0, len(other.Reports.HeardRouters("n", "r-n")))
}

// The successor of a BACKUP takes over when that would have, be the master silent or not.
func TestSucceedsABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := parttest.Base(state.New())
		m := routersOf(b)
		parttest.Hear(t, b, "b", health.Report{Routers: map[string]health.RouterStatus{"web": {State: vrrp.Backup.String(), TakeoverIn: 3 * time.Second, Missing: true}}})
		due := time.Now().Add(3 * time.Second)
		time.Sleep(time.Second)
		clustertest.Diff(t, "a second later", vrrp.Event(vrrp.Start{Wait: vrrp.Wait{Until: due, Missing: true}}), m.succeed("web", time.Minute))
		clustertest.Diff(t, "when that is long ago", vrrp.Event(vrrp.Start{}), m.succeed("web", 0))
	})
}

// A master says goodbye if nobody in the cluster succeeds it, as far as it knows.
func TestWhoSaysGoodbye(t *testing.T) {
	view := state.New()
	view.Profile = state.LAN
	for _, tt := range []struct {
		name             string
		line             string // the holder by the last known state, and who is next
		leaseless, every time.Duration
		want             bool
	}{
		{"the majority is lost", "a", 5 * time.Millisecond, time.Second, true},
		{"it was held up", "a", time.Second, time.Second, false},
		{"the peers notice the silence soon", "a", 5 * time.Millisecond, 100 * time.Millisecond, false},
		{"it goes on without VRRP", "a", -time.Second, time.Second, false},
		{"another goes on", "b", 5 * time.Millisecond, time.Second, false},
		{"another got the group, and stops as well", "stopping", -time.Second, time.Second, true},
		{"nobody goes on", "", -time.Second, 100 * time.Millisecond, true},
		{"this one stops, and the next in line goes on", "stopping b", -time.Second, time.Second, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			holder, next, _ := strings.Cut(tt.line, " ")
			g := &state.Group{VRRP: &state.VRRP{RouterID: 7, Version: 3, AdvertInt: tt.every}}
			machine := vrrp.NewMachine(routerConfig(g, netip.MustParseAddr("10.0.0.1"), 100))
			b := parttest.Base(view)
			parttest.Hear(t, b, "stopping", health.Report{Stopping: true})
			m := routersOf(b)
			idle(m.keeper).status.Expiry = clustertest.BootNow().Add(-tt.leaseless)
			view.Assignments = map[string]*state.Assignment{"web": {Holder: holder, Next: strings.Fields(next)}}
			if got := !m.hasSuccessor(view, &router{group: "web", machine: machine}); got != tt.want {
				t.Errorf("says goodbye: %v, want %v", got, tt.want)
			}
		})
	}
}

// A tick sees what it made due itself. If that woke it as well, it would never end.
func TestTickDoesNotWakeItself(t *testing.T) {
	s := routersOf(parttest.Base(state.New()))
	for _, priority := range []uint8{100, vrrp.PriorityOwner} {
		g := clustertest.Group("web", "10.0.0.9/24")
		g.VRRP = &state.VRRP{RouterID: 7, Version: 3, AdvertInt: 10 * time.Millisecond}
		machine := vrrp.NewMachine(routerConfig(&g, netip.MustParseAddr("10.0.0.1"), priority))
		r := &router{machine: machine}
		s.routers = map[string]*router{"web": r}
		s.step(r, vrrp.Start{})
		s.tick()
		drain(s.wake)
		for range 3 {
			if next := s.tick(); !next.Equal(machine.Deadline()) {
				t.Errorf("%v: the next tick is at %v, and the router's deadline at %v", machine.State(), next, machine.Deadline())
			}
			if len(s.wake) > 0 {
				t.Errorf("%v: a tick has the next one at once", machine.State())
			}
			drain(s.wake)
		}
	}
}

func drain(wake chan struct{}) {
	select {
	case <-wake:
	default:
	}
}

// A group that speaks unicast never falls back to multicast, even where only this node is left.
func TestRouterConfigPeers(t *testing.T) {
	own, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for _, tt := range []struct {
		name        string
		peers, want []netip.Addr
	}{
		{"multicast", nil, nil},
		{"others", []netip.Addr{own, other}, []netip.Addr{other}},
		{"nobody else", []netip.Addr{own}, []netip.Addr{own}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := &state.Group{VRRP: &state.VRRP{RouterID: 7, Version: 3, AdvertInt: time.Second, UnicastPeers: tt.peers}}
			clustertest.Diff(t, "peers", tt.want, routerConfig(g, own, 100).Peers)
		})
	}
}
