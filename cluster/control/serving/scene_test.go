package serving

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"vipd/bond"
	"vipd/cluster/control/health"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// scene is the reconciler of node a in a cluster of a and b. It has a real gate and server on top of a fake kernel, which records
// its calls in order. The test plays the part of the lease.
type scene struct {
	awaitsGrants atomic.Bool

	t          testing.TB
	reconciler *Reconciler
	gate       *lease.Gate
	server     *lease.Server
	leaseHost  *lease.Host
	fatal      loop.Fatal
	fence      *fakeFence
	host       *fakeHost
	raft       *clustertest.Replica
	clock      *manualClock
	receive    func(node string, report health.Report)

	// Inputs.
	peerLags     bool // b does not guard the specification yet
	challenged   map[netip.Addr]bool
	fallback     vrrprouter.Priorities
	deadLinks    map[string]bool
	lowerLinks   map[string]string // the link below a VLAN
	scriptResult chan error        // ends the running prepare or release script

	// Outputs.
	actions       []string
	wants         []lease.Want
	takeovers     []Takeover
	linkLookups   int
	statusChanged chan struct{}
	scriptStarted chan string
}

func newScene(t testing.TB) *scene {
	s := &scene{
		t:             t,
		clock:         &manualClock{now: uptime.Instant(time.Hour)},
		scriptResult:  make(chan error),
		scriptStarted: make(chan string, 1),
	}
	s.fence = &fakeFence{scene: s, guarded: map[netip.Addr]bool{}}
	s.host = &fakeHost{scene: s}
	s.raft = clustertest.ReplicaOf(clustertest.ClusterOf(t, "a", "b"))
	s.fatal = loop.NewFatal()
	s.gate = lease.NewGate(lease.FenceOptions{
		Kernel: s.fence, Alarm: platform.NoAlarms().Addresses, Clock: s.clock, Log: clustertest.Quiet(), Observer: lease.NoObserver{},
	})
	s.leaseHost = &lease.Host{Addresses: s.host, Gate: s.gate}
	s.start()
	t.Cleanup(func() { s.reconciler.scripts.shutdown() })
	return s
}

// start creates the server and the reconciler, as a new process would.
func (s *scene) start() {
	t := s.t
	self := state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a", Gossip: "a:1", Address: "a:2"}
	guardedByAll := func(*state.State, uint64) bool { return !s.peerLags }
	s.server = lease.NewServer(lease.ServerOptions{
		Self:         self,
		Clock:        s.clock,
		Log:          clustertest.Quiet(),
		Fatal:        s.fatal,
		Replica:      s.raft,
		Host:         s.leaseHost,
		Lease:        fakeLease{s},
		Announcer:    fakeAnnouncer{s},
		GuardedByAll: guardedByAll,
		OnGuarded:    func() {},
	})
	reports := health.NewStore("a", s.clock, s.raft.View)
	s.receive = func(node string, report health.Report) { parttest.Deliver(t, reports, node, report) }
	statusChanged := new(loop.Topic)
	s.statusChanged = loop.Subscribe(statusChanged)
	s.reconciler = NewReconciler(Options{
		Self:          self,
		Clock:         s.clock,
		Log:           clustertest.Quiet(),
		Health:        reports,
		Lease:         fakeLease{s},
		RestartHold:   fakeLease{s},
		Gate:          s.gate,
		MaxDowntime:   func(string) time.Duration { return peerDowntime },
		LastLoss:      func() explain.QuorumLoss { return explain.QuorumLoss{} },
		Server:        s.server,
		Host:          s.host,
		Fallback:      fakeLease{s},
		ForgetStreams: platform.Unprivileged(nil).ForgetStreams,
		Routers:       vrrprouter.NewManager(vrrprouter.Options{Health: reports}),
		GuardedByAll:  guardedByAll,
		Triggers:      []*loop.Topic{&s.gate.Changed, s.raft.Commits()},
		Scripts:       fakeScripts{s},
		Prepared:      noRecords{},
		Systemd:       platform.NoUnits{},
		Permits:       noRecords{},
		LinkHealth: func(name string) bond.Health {
			s.linkLookups++
			return bond.Health{Link: cmp.Or(s.lowerLinks[name], name), Dead: s.deadLinks[name]}
		},
		RecordTakeovers: func(takeovers []Takeover) { s.takeovers = append(s.takeovers, takeovers...) },
		StatusChanged:   statusChanged,
	})
	s.receive("a", health.Report{Interfaces: map[string]string{"eth0": "", "eth1": ""}})
}

// sceneServing returns a scene in which node a serves the group web.
func sceneServing(t testing.TB, addresses ...string) *scene {
	t.Helper()
	s := newScene(t)
	s.specify(clustertest.Group("web", addresses...))
	s.move("web", "a")
	if settled, actions := s.step(); !settled {
		t.Fatalf("web is not served after %v", actions)
	}
	s.clock.advance(s.raft.View().Profile.Lease) // the addresses are no longer new
	return s
}

func (s *scene) commit(commands ...state.Command) {
	s.raft.Set(clustertest.Grow(s.t, s.raft.View(), commands...))
}

func (s *scene) specify(groups ...state.Group) { s.commit(clustertest.Groups(groups...)) }

// assign changes a group's holder in the log only.
func (s *scene) assign(group, node string) { s.commit(clustertest.Give(s.raft.View(), node, group)) }

// move changes a group's holder in the log and in the grants.
func (s *scene) move(group, node string) {
	s.assign(group, node)
	s.grantAssigned()
}

func (s *scene) generation(group string) uint64 { return s.raft.View().Assignments[group].Generation }

// grant grants addresses to this node for longer than the test takes.
func (s *scene) grant(addresses ...string) { s.grantAs(false, addresses...) }

func (s *scene) grantAs(vacant bool, addresses ...string) {
	s.gate.SetDeadline(s.clock.now.Add(24 * time.Hour))
	var acquired []promise.Acquire
	for _, a := range addresses {
		acquired = append(acquired, promise.Acquire{Address: netip.MustParseAddr(a), Vacant: vacant})
	}
	s.gate.Grant(acquired)
}

// grantAssigned grants this node the groups that the log assigns to it, and revokes all others.
func (s *scene) grantAssigned() {
	for name, g := range s.raft.View().Groups {
		if s.raft.View().Assignments[name].Holder != "a" {
			s.gate.Revoke(g.IPs())
			continue
		}
		for _, ip := range g.IPs() {
			s.grant(ip.String())
		}
	}
}

// step runs one step, and returns the kernel calls since the previous one.
func (s *scene) step() (settled bool, actions []string) {
	settled = s.reconciler.step()
	actions = s.actions
	s.actions = nil
	return settled, actions
}

// expectStep runs one step and compares its kernel calls.
func (s *scene) expectStep(when string, want ...string) (settled bool) {
	s.t.Helper()
	settled, actions := s.step()
	clustertest.Diff(s.t, "kernel calls "+when, want, actions)
	return settled
}

func (s *scene) record(action string) { s.actions = append(s.actions, action) }

func (s *scene) recordIPs(action string, ips []netip.Addr) {
	if len(ips) == 0 {
		return
	}
	for _, ip := range slices.Compact(slices.SortedFunc(slices.Values(ips), netip.Addr.Compare)) {
		action += " " + ip.String()
	}
	s.record(action)
}

// manualClock advances only when the test says so.
type manualClock struct {
	platform.Clock
	now uptime.Instant
}

func (c *manualClock) Now() uptime.Instant     { return c.now }
func (c *manualClock) advance(d time.Duration) { c.now = c.now.Add(d) }

// peerDowntime is how long ago node b renewed its lease.
const peerDowntime = 300 * time.Millisecond

// fakeLease implements Lease and Fallback with the values of a scene.
type fakeLease struct{ *scene }

func (l fakeLease) Claim(wants []lease.Want)          { l.wants = wants }
func (l fakeLease) Challenged() map[netip.Addr]bool   { return l.challenged }
func (fakeLease) ConfirmRemoved([]netip.Addr)         {}
func (l fakeLease) Kept() bool                        { return l.leaseHost.RestartHold.Kept() }
func (l fakeLease) Status() lease.Status              { return lease.Status{AwaitsGrants: l.awaitsGrants.Load()} }
func (fakeLease) Step() time.Duration                 { return time.Hour }
func (l fakeLease) Priorities() vrrprouter.Priorities { return l.fallback }

func (l fakeLease) AdoptionPending() bool {
	return l.leaseHost.RestartHold.AdoptionPending(l.raft.View(), l.clock.now)
}

func (l fakeLease) MarkUsed(ips []netip.Addr) {
	for _, ip := range ips {
		if l.gate.Granted()[ip].Vacant {
			l.grant(ip.String())
		}
	}
}

type fakeScripts struct{ *scene }

func (f fakeScripts) Prepare(ctx context.Context, _ *state.Group, _ Arrival) error {
	return f.run(ctx, "prepare")
}

func (f fakeScripts) Release(ctx context.Context, _ *state.Group) error { return f.run(ctx, "release") }

func (f fakeScripts) ReleaseLate(ctx context.Context, _ *state.Group) error {
	return f.run(ctx, "late release")
}

// noRecords stands for a previous process that has left neither a script to run nor a unit.
type noRecords struct {
	Prepared
	Permits
}

func (noRecords) Load() ([]*state.Group, error)          { return nil, nil }
func (noRecords) Permitted() map[string]lease.UnitPermit { return nil }

func (f fakeScripts) run(ctx context.Context, name string) error {
	f.scriptStarted <- name
	select {
	case err := <-f.scriptResult:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
