package hold

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/bond"
	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/fence"
)

// scene is an address reconciler on a host whose kernel records its calls, in order.
type scene struct {
	t          testing.TB
	reconciler *Reconciler
	fence      *lease.Gate
	kernel     *fakeKernelFence
	host       *fakeHost
	raft       *clustertest.Replica
	clock      *manualClock
	outdated   chan struct{} // receives when others are told
	actions    []string
	tookOver   []health.Takeover
	restored   int
	refuses    error             // what the kernel says to a fence made anew
	dead       map[string]bool   // links
	asked      int               // how often somebody asked for the health of a link
	below      map[string]string // the links that interfaces sit on, where those are others
}

func (s *scene) RecordTakeovers(groups []health.Takeover) { s.tookOver = append(s.tookOver, groups...) }

// alone says what may be held without a lease; nil: nothing any more.
func (s *scene) alone(groups FallbackPriorities) {
	f := s.reconciler.Fallback
	f.machine.state, f.priorities = NoLease, groups
	if groups != nil {
		f.machine.state = HoldsByVRRP
	}
}

// sceneLinks are the links of a scene.
type sceneLinks struct{ *scene }

func (sceneLinks) SetUses(map[string][]netip.Addr)    {}
func (sceneLinks) Status(string) (bond.Status, error) { return bond.Status{}, nil }
func (l sceneLinks) Health(name string) bond.Health {
	l.asked++
	return bond.Health{Link: cmp.Or(l.below[name], name), Dead: l.dead[name]}
}

func newScene(t testing.TB) *scene {
	s := &scene{t: t, clock: newClock()}
	s.kernel = &fakeKernelFence{scene: s, guarded: map[netip.Addr]bool{}}
	s.host = &fakeHost{scene: s}
	b := parttest.Base(clustertest.ClusterOf(t, "a", "b"))
	s.raft, b.Clock = b.Raft.(*clustertest.Replica), s.clock
	b.Reports = health.NewReports(b.Self, b.Clock, b.Raft)
	b.Reports.Resume(nil)
	s.fence = lease.NewGate(b.Clock, s.kernel, b.Log)
	keeper := keeperWith(b, s.fence) // does not run: tests say what is promised
	keeper.heardAt["b"] = s.clock.now.Add(-300 * time.Millisecond)
	keeper.started = 0
	s.reconciler = NewReconciler(ReconcilerOptions{
		Base:      b,
		Host:      &lease.Host{Addresses: s.host, Gate: s.fence},
		Links:     sceneLinks{s},
		Announcer: (*fakeAnnouncer)(s),
		Keeper:    keeper,
		Fallback:  NewFallback(b, s.fence, keeper),
		Routers:   NewRouterManager(b, s.fence, keeper, nil),
		Routes:    NewRouteReconciler(b, s.fence, nil),
		History:   s,
	})
	s.outdated = loop.Subscribe(&b.Reports.Outdated)
	s.guards("b", math.MaxUint64)
	parttest.Hear(t, b, "a", health.Report{Interfaces: map[string]string{"eth0": "", "eth1": ""}})
	return s
}

// guards has a member report up to which state it guards the addresses.
func (s *scene) guards(node string, index uint64) {
	parttest.Hear(s.t, s.reconciler.Base, node, health.Report{Guarded: index})
}

func (s *scene) note(action string) { s.actions = append(s.actions, action) }

func (s *scene) noteAddrs(action string, addrs []netip.Addr) {
	if len(addrs) == 0 {
		return
	}
	for _, a := range sortedIPs(addrs) {
		action += " " + a.String()
	}
	s.note(action)
}

// promise has the voters promise addresses to this host, for longer than the test takes.
func (s *scene) promise(addresses ...string) {
	s.fence.SetDeadline(s.clock.now.Add(24 * time.Hour))
	var open []promise.Acquire
	for _, a := range addresses {
		open = append(open, promise.Acquire{Address: netip.MustParseAddr(a)})
	}
	s.fence.Grant(open)
}

// promiseAssigned has the voters promise this host what the log has for it, and nothing else.
func (s *scene) promiseAssigned() {
	var revoked []netip.Addr
	for name, g := range s.raft.View().Groups {
		for _, ip := range g.IPs() {
			if s.raft.View().Assignments[name].Holder == "a" {
				s.promise(ip.String())
			} else if _, had := s.fence.Granted()[ip]; had {
				revoked = append(revoked, ip)
			}
		}
	}
	if len(revoked) > 0 {
		s.fence.Revoke(revoked)
	}
}

func (s *scene) commit(commands ...state.Command) {
	s.raft.Set(clustertest.Grow(s.t, s.raft.View(), commands...))
}

// give moves a group, in the log and by promises.
func (s *scene) give(to, group string) {
	s.commit(clustertest.Give(s.raft.View(), to, group))
	s.promiseAssigned()
}

// step runs one step and returns what was done since the last one.
func (s *scene) step() (done bool, actions []string) {
	done = s.reconciler.step()
	actions, s.actions = s.actions, nil
	return done, actions
}

// sceneHolding is a scene in which this node holds the group web.
func sceneHolding(t testing.TB, addresses ...string) *scene {
	t.Helper()
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", addresses...)))
	s.give("a", "web")
	if done, actions := s.step(); !done {
		t.Fatalf("does not hold web: %v", actions)
	}
	return s
}

// fakeKernelFence remembers what a real fence would, and checks that callers keep to its contract.
type fakeKernelFence struct {
	machine.Fence // what no test asks for
	*scene
	guarded   map[netip.Addr]bool // whether it is held
	open      bool
	extendErr error
	blockErr  error
	holdErr   error
	guardErr  error
	verifyErr error
	shutErr   error
	shuts     int
}

func (g *fakeKernelFence) Open(int64) error {
	for ip, held := range g.guarded {
		if held {
			g.t.Errorf("the kernel is raised while %s is held", ip)
			return fence.ErrHeld
		}
	}
	g.note("raise")
	g.open = true
	return nil
}

func (g *fakeKernelFence) Extend(int64) error {
	if g.extendErr != nil && !errors.Is(g.extendErr, fence.ErrStalled) {
		g.open = false
	}
	return g.extendErr
}

func (g *fakeKernelFence) Shut() error {
	g.shuts++
	g.open = false
	return g.shutErr
}

func (g *fakeKernelFence) Hold(addrs []netip.Addr) error {
	if g.holdErr != nil && len(addrs) > 0 {
		return g.holdErr
	}
	g.noteAddrs("hold", addrs)
	for _, a := range addrs {
		g.guarded[a] = true
	}
	return nil
}

func (g *fakeKernelFence) Block(addrs []netip.Addr) error {
	if g.blockErr != nil && len(addrs) > 0 {
		return g.blockErr
	}
	g.noteAddrs("block", addrs)
	for _, a := range addrs {
		g.guarded[a] = false
	}
	return nil
}

func (g *fakeKernelFence) Guard(all, _ []netip.Addr) error {
	if g.guardErr != nil {
		return g.guardErr
	}
	for a, held := range g.guarded {
		if !held && !slices.Contains(all, a) {
			delete(g.guarded, a)
		}
	}
	for _, a := range all {
		if _, known := g.guarded[a]; !known {
			g.guarded[a] = false
		}
	}
	return nil
}

func (g *fakeKernelFence) Guarded() []netip.Addr {
	return slices.SortedFunc(maps.Keys(g.guarded), netip.Addr.Compare)
}

// Restore has the former fence's errors go with it.
func (g *fakeKernelFence) Restore() error {
	g.note("restore")
	g.restored++
	if g.refuses != nil {
		return g.refuses
	}
	for a := range g.guarded {
		g.guarded[a] = false
	}
	*g = fakeKernelFence{scene: g.scene, guarded: g.guarded}
	return nil
}

func (g *fakeKernelFence) Verify() error { return g.verifyErr }

// fakeHost has addresses as vip.Host has them: its Outcomes say what that one's documentation promises.
type fakeHost struct {
	machine.Addresses // what no test asks for
	*scene
	have   []vip.Address
	keeps  map[string]bool // prefixes that the kernel will not take off
	lacks  map[string]bool // prefixes that it will not put on
	setErr error
	looks  int // times that Set was called
}

func (h *fakeHost) Set(want []vip.Address) (vip.Outcome, error) {
	var out vip.Outcome
	h.looks++
	if h.setErr != nil {
		h.note("set fails")
		return out, h.setErr
	}
	if !slices.Equal(want, h.have) {
		h.note(strings.TrimSpace("set " + list(want)))
	}
	for _, a := range without(h.have, want) {
		if h.keeps[a.Prefix.String()] {
			out.Failed = append(out.Failed, vip.Failure{Address: a, Err: errors.New("busy")})
			continue
		}
		h.have = without(h.have, []vip.Address{a})
		out.Removed = append(out.Removed, a)
	}
	for _, a := range without(want, h.have) {
		if h.lacks[a.Prefix.String()] {
			out.Failed = append(out.Failed, vip.Failure{Address: a, Err: errors.New("no such device")})
			continue
		}
		if held, guarded := h.kernel.guarded[a.Prefix.Addr()]; !guarded || !held {
			h.t.Errorf("%s is put on the host before the kernel knows of it", a)
		}
		h.have = append(h.have, a)
		out.Added = append(out.Added, a)
	}
	for _, a := range want {
		if slices.Contains(h.have, a) {
			out.Present = append(out.Present, a.Prefix.Addr())
		}
	}
	return out, nil
}

func list(addresses []vip.Address) string {
	var text []string
	for _, a := range addresses {
		text = append(text, a.Prefix.String())
	}
	return strings.Join(text, " ")
}

func (h *fakeHost) Refresh() error {
	h.note("refresh")
	return nil
}

// fakeAnnouncer writes down what is announced.
type fakeAnnouncer scene

func (a *fakeAnnouncer) Announce(targets []announce.Target) {
	var addrs []netip.Addr
	for _, target := range targets {
		addrs = append(addrs, target.Addr)
	}
	(*scene)(a).noteAddrs("announce", addrs)
}

func (a *fakeAnnouncer) Stop(addrs []netip.Addr)        { (*scene)(a).noteAddrs("stop", addrs) }
func (a *fakeAnnouncer) Run(context.Context) error      { return nil }
func (a *fakeAnnouncer) SetGroups(int)                  {}
func (a *fakeAnnouncer) Conflicts() []announce.Conflict { return nil }
func (a *fakeAnnouncer) Close() error                   { return nil }
