package vrrprouter

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vrrp"
)

// receiveRetryInterval is the pause after a receive error, which occurs for example while the interface is down.
const receiveRetryInterval = 100 * time.Millisecond

// Anyone on the link can send adverts. These limits keep a flood from delaying lease renewals.
const (
	// advertRate is how many packets per second all routers together read; the kernel drops the rest. It suffices for
	// 100 routers with the shortest advert interval.
	advertRate = 10_000
	// costlyAdvertWeight is how many times a packet counts if it is invalid or provokes a response.
	costlyAdvertWeight = 20
	// announceInterval is the least time between two announcements that another master's adverts cause. The
	// announcer's own repeats make up for the skipped ones.
	announceInterval = 100 * time.Millisecond
)

// Lease is the part of the lease manager that this package reads.
type Lease interface {
	// SinceLeaseExpiry returns how long ago the lease expired. The result is negative while the lease is valid.
	SinceLeaseExpiry() time.Duration
}

// Kernel is the part of [platform.Kernel] that virtual routers use.
type Kernel interface {
	OpenVRRPSocket(vrrp.ConnConfig) (platform.VRRPSocket, error)
	VRRPSource(name string, ipv6 bool, except []netip.Addr) (netip.Addr, error)
	RunsOtherVRRP() (bool, error)
}

// Options configure a [Manager].
type Options struct {
	Node    string // the name of this node
	Clock   platform.Clock
	Kernel  Kernel
	Log     *slog.Logger
	Replica consensus.Replica
	Health  *health.Store
	Lease   Lease
	// Permits reports whether this host may serve an address now. It is called before every advert.
	Permits func(address netip.Addr, withoutLease bool) bool
	// HasAddress reports whether an address is configured on this host.
	HasAddress func(netip.Addr) (bool, error)
	// StatusChanged is notified when the result of [Manager.Status] changes.
	StatusChanged *loop.Topic
}

// Manager runs the virtual routers of the groups that this node holds.
type Manager struct {
	// Changed is notified when a router enters or leaves the MASTER state, or needs its addresses announced.
	Changed loop.Topic

	opts        Options
	wake        chan struct{} // receives when a deadline may have moved, or a report has changed
	readers     sync.WaitGroup
	readLimit   *rate.Limiter  // shared by the readers, which take turns during a flood
	mismatchLog rate.Sometimes // anyone can send adverts, so warnings about them are rate limited

	mu           loop.Mutex
	routers      map[string]*router         // running routers, by group
	stopped      []*router                  // stopped routers whose socket is still open
	vmacs        map[string]vrrp.VirtualMAC // the virtual MAC interfaces that exist, by name
	vmacsSeenAt  time.Time                  // when their settings were last compared
	sources      map[network]*source
	failures     map[string]failure // by group
	posts        map[string]*post   // by group
	withoutVRRP  map[string]bool    // the groups that the last Sync served without a router
	fallback     Priorities         // nil unless the quorum-loss fallback is active
	hostChanged  bool               // interfaces or addresses have changed since the last Sync
	prioritiesAt time.Time          // when the priorities were last computed; zero forces an update
	nextTick     time.Time
	hasEnded     bool // Run has closed the sockets
}

// NewManager returns a Manager without routers.
func NewManager(opts Options) *Manager {
	return &Manager{
		opts:        opts,
		wake:        loop.Subscribe(opts.Health.Changed.Later()),
		readLimit:   rate.NewLimiter(advertRate, advertRate/10),
		mismatchLog: rate.Sometimes{Interval: 10 * time.Second},
		routers:     map[string]*router{},
		vmacs:       map[string]vrrp.VirtualMAC{},
		sources:     map[network]*source{},
		failures:    map[string]failure{},
		posts:       map[string]*post{},
	}
}

// Run drives the routers' timers until ctx ends. It then stops all routers without a priority 0 advert.
func (m *Manager) Run(ctx context.Context) error {
	loop.Run(ctx, m.wake, func() time.Duration { return time.Until(m.tick()) })

	m.mu.Lock()
	for group := range m.routers {
		m.abort(group)
	}
	m.finishStopped(m.opts.Health.Cluster())
	for _, r := range m.stopped {
		r.conn.Close()
	}
	for _, p := range m.posts {
		p.close()
	}
	m.hasEnded = true
	m.mu.Unlock()

	m.readers.Wait()
	return nil
}

// Sync starts and stops routers to match an allocation, and returns the groups that this host should serve: those
// without VRRP, and those whose router is MASTER. A router that Sync stops sends no further adverts, except for the
// one that [Manager.FinishStopped] may send.
//
// fallback is nil unless the allocation is held without a lease.
func (m *Manager) Sync(cluster health.Cluster, allocation state.Allocation, fallback Priorities) []state.Holding {
	view := cluster.State
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fallback = fallback
	m.prioritiesAt = time.Time{}
	if !m.hasEnded {
		m.syncPosts(view)
	}
	m.updatePosts(cluster)

	needsRouter := map[string]bool{}
	for _, h := range allocation.Allowed {
		needsRouter[h.Group] = view.Groups[h.Group].VRRP != nil
	}
	for group := range m.routers {
		if !needsRouter[group] {
			m.stop(group)
		}
	}

	priorityOf := m.priorityFunc(cluster)
	var serve []state.Holding
	withoutVRRP := map[string]bool{}
	for _, h := range allocation.Allowed {
		if !needsRouter[h.Group] {
			withoutVRRP[h.Group] = true
			serve = append(serve, h)
			continue
		}
		if m.routers[h.Group] == nil && !isComplete(h.Group, allocation) {
			continue
		}
		r, err := m.ensureRouter(view, h, priorityOf)
		m.recordFailure(h.Group, err)
		if err == nil && r.isServing() {
			serve = append(serve, h)
		}
	}

	m.withoutVRRP = withoutVRRP
	m.hostChanged = false
	if len(m.routers) > 0 {
		loop.Wake(m.wake)
	}
	return serve
}

// FinishStopped completes the shutdown of the routers that Sync has stopped. Call it after their addresses have been
// removed, because a peer that receives priority 0 adds the addresses at once (RFC 9568 section 6.4.3).
func (m *Manager) FinishStopped(cluster health.Cluster) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.finishStopped(cluster)
}

// HostChanged tells the Manager that the host's interfaces or addresses have changed. The next Sync looks up the
// source addresses again, and retries the routers that failed.
func (m *Manager) HostChanged() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hostChanged = true
	m.restoreVirtualMACs()
	for _, s := range m.sources {
		s.isStale = true
	}
	clear(m.failures)
}

// TakeAnnouncements returns the groups whose addresses must be announced again because another router was, or may have
// been, MASTER at the same time. Each request is returned once.
func (m *Manager) TakeAnnouncements() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var groups []string
	for group, r := range m.routers {
		if r.needsAnnouncement {
			r.needsAnnouncement = false
			groups = append(groups, group)
		}
	}
	return groups
}

// tick runs the timers that are due, and returns the next deadline.
func (m *Manager) tick() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	cluster := m.opts.Health.Cluster()
	if time.Since(m.prioritiesAt) >= loop.Tick/2 {
		m.updatePriorities(cluster)
	}
	if time.Since(m.vmacsSeenAt) >= settingsInterval {
		m.restoreVirtualMACs()
	}
	// The loop below sees every new deadline, so its steps need not wake Run.
	m.nextTick = time.Time{}
	m.updatePosts(cluster)
	next := time.Now().Add(loop.UntilTick())
	for _, group := range slices.Sorted(maps.Keys(m.routers)) {
		r := m.routers[group]
		m.step(r, vrrp.Tick{})
		m.endServeDelay(r)
		for _, deadline := range []time.Time{r.machine.Deadline(), r.serveAt} {
			if !deadline.IsZero() && deadline.Before(next) {
				next = deadline
			}
		}
	}
	m.nextTick = next
	return next
}

// listenFor opens a socket for a router.
func (m *Manager) listenFor(r *router, cfg vrrp.ConnConfig) (platform.VRRPSocket, error) {
	return m.listen(cfg, func(conn platform.VRRPSocket, p vrrp.Packet) bool { return m.deliver(r, conn, p) })
}

// listen opens a socket, and delivers its packets until it is closed.
func (m *Manager) listen(cfg vrrp.ConnConfig, deliver func(platform.VRRPSocket, vrrp.Packet) (isCostly bool)) (platform.VRRPSocket, error) {
	conn, err := m.opts.Kernel.OpenVRRPSocket(cfg)
	if err != nil {
		return nil, err
	}
	m.readers.Go(func() {
		for {
			packet, err := conn.Receive()
			switch {
			case err == nil:
				weight := 1
				if deliver(conn, packet) {
					weight = costlyAdvertWeight
				}
				now := time.Now()
				time.Sleep(m.readLimit.ReserveN(now, weight).DelayFrom(now))
			case errors.Is(err, net.ErrClosed):
				return
			default:
				m.opts.Log.Debug("cannot receive VRRP adverts", "interface", cfg.Interface, "error", err)
				time.Sleep(receiveRetryInterval)
			}
		}
	})
	return conn, nil
}

// deliver passes a packet that arrived on conn to a router. It reports whether the packet caused any action.
func (m *Manager) deliver(r *router, conn platform.VRRPSocket, p vrrp.Packet) (acted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	stopped := m.routers[r.group] != r
	// With IPv6, unicast_peers lists this host by a global address, so the router receives its own adverts.
	own := p.Src == r.machine.Config().Source
	// A multicast advert arrives on both the parent interface and the virtual MAC interface.
	duplicate := p.Dst.IsMulticast() && conn != r.advertConn()
	if stopped || own || duplicate {
		return false
	}
	rank := m.rank(m.opts.Health.Cluster(), r, p)
	actions := m.step(r, vrrp.Received{Packet: p, Rank: rank})
	if r.countReceived(p, actions) {
		m.mismatchLog.Do(func() {
			m.opts.Log.Warn("an external VRRP router has different settings",
				"group", r.group, "problem", r.mismatch.text)
		})
	}
	return len(actions) > 0
}

// step passes an event to a router and executes the resulting actions. The caller holds mu.
func (m *Manager) step(r *router, event vrrp.Event) []vrrp.Action {
	before := r.machine.State()
	if before == vrrp.Master && m.routers[r.group] == r && m.hasOverslept(r) {
		m.startOver(r)
		return nil
	}
	r.steppedAt = m.awakeTime()
	actions := r.machine.Step(time.Now(), event)
	after := r.machine.State()
	if after == vrrp.Master {
		r.vmacErr = m.createVirtualMAC(r)
		if r.vmacErr != nil {
			m.recordFailure(r.group, r.vmacErr)
			m.abort(r.group)
			m.Changed.Notify()
			return nil
		}
	}
	for _, action := range actions {
		m.execute(r, action)
	}
	if after != before {
		r.stateSince = time.Now()
		m.startServeDelay(r)
		if after == vrrp.Master || before == vrrp.Master {
			m.Changed.Notify()
			m.opts.StatusChanged.Notify()
		}
	}
	if missing := r.machine.MissesAdvert(time.Now()); missing != r.advertMissing {
		r.advertMissing = missing
		m.opts.StatusChanged.Notify()
	}
	if deadline := r.machine.Deadline(); !deadline.IsZero() && deadline.Before(m.nextTick) {
		loop.Wake(m.wake)
	}
	return actions
}

func (m *Manager) execute(r *router, action vrrp.Action) {
	switch a := action.(type) {
	case vrrp.SendAdvert:
		m.send(r, a.Priority)
	case vrrp.Become:
		m.opts.Log.Info("virtual router changed state",
			"group", r.group, "state", a.State.String(), "reason", a.Why, "master", a.From, "priority", a.Priority)
	case vrrp.AnnounceAgain:
		if time.Since(r.announcedAt) >= announceInterval {
			r.announcedAt = time.Now()
			r.needsAnnouncement = true
			m.Changed.Notify()
		}
	case vrrp.BadAdvert:
		m.opts.Log.Debug("received an invalid VRRP advert",
			"group", r.group, "from", a.From, "reason", a.Details, "dropped", a.Dropped)
	}
}

// send sends an advert if this host may still serve the group. An advert with priority 0 claims nothing, so it needs
// no permission.
func (m *Manager) send(r *router, priority uint8) {
	for _, advert := range r.machine.Adverts(priority) {
		if priority != vrrp.PriorityStop && !m.opts.Permits(r.firstAddress(), r.withoutLease) {
			return
		}
		if err := r.advertConn().Send(advert); err != nil {
			m.opts.Log.Debug("cannot send a VRRP advert", "group", r.group, "error", err)
			r.sendErrors++
			continue
		}
		r.sent++
	}
}
