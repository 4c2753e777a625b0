package hold

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/vrrp"
)

// RouterManager runs the virtual routers of the groups with a vrrp section that this node holds. The voters decide which node
// holds a group, by promising it the addresses. The virtual router decides between this cluster and the routers outside.
type RouterManager struct {
	health.Base
	Changed    loop.Topic // a router became master, or stopped being it
	fence      *lease.Gate
	keeper     Keeper
	network    machine.Network
	wake       chan struct{} // a deadline may have changed
	readers    sync.WaitGroup
	mismatches rate.Sometimes // limits what is logged, since anyone can send adverts

	mu           sync.Mutex
	routers      map[string]*router           // by group
	stopped      []*router                    // stopped routers that still have a socket
	vmacs        map[string]vrrp.VirtualMAC   // the virtual MACs that exist, by name
	sources      map[routerNetwork]netip.Addr // see source
	problems     map[string]problem           // by group
	fallback     FallbackPriorities           // groups held without a lease; nil: this node has a lease, or holds nothing
	hostChanged  bool                         // the host's interfaces or addresses changed since the last Sync
	prioritiesAt time.Time                    // when the priorities were last computed; zero: they have to be computed again
	next         time.Time                    // when Run looks again
}

// NewRouterManager returns a RouterManager without routers. It starts nothing.
func NewRouterManager(b health.Base, fence *lease.Gate, keeper Keeper, network machine.Network) *RouterManager {
	return &RouterManager{
		Base: b, fence: fence, keeper: keeper, network: network, wake: make(chan struct{}, 1), routers: map[string]*router{}, vmacs: map[string]vrrp.VirtualMAC{},
		sources: map[routerNetwork]netip.Addr{}, problems: map[string]problem{}, mismatches: rate.Sometimes{Interval: 10 * time.Second},
	}
}

// Run runs the timers of the virtual routers until ctx ends. Then it stops them without a goodbye.
func (m *RouterManager) Run(ctx context.Context) error {
	loop.Run(ctx, m.wake, func() time.Duration { return time.Until(m.tick()) })
	m.mu.Lock()
	for name := range m.routers {
		m.stopRouter(name, true)
	}
	m.mu.Unlock()
	m.SendGoodbyes(m.Raft.View())
	m.mu.Lock()
	for _, r := range m.stopped {
		r.conn.Close()
	}
	m.mu.Unlock()
	m.readers.Wait()
	return nil
}

// tick performs what is due, and returns when something is due next.
func (m *RouterManager) tick() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.prioritiesAt) >= loop.Tick/2 {
		m.updatePriorities(m.Raft.View())
	}
	m.next = time.Time{} // the steps below may wake Run for what is seen here anyway
	next := time.Now().Add(loop.UntilTick())
	for _, name := range slices.Sorted(maps.Keys(m.routers)) {
		r := m.routers[name]
		m.step(r, vrrp.Tick{})
		m.endDelay(r)
		for _, due := range []time.Time{r.machine.Deadline(), r.activeAt} {
			if !due.IsZero() && due.Before(next) {
				next = due
			}
		}
	}
	m.next = next
	return next
}

// listen opens a socket for a router, and passes it packets until the socket is closed.
func (m *RouterManager) listen(r *router, cfg vrrp.ConnConfig) (*vrrp.Conn, error) {
	conn, err := vrrp.Listen(cfg)
	if err != nil {
		return nil, err
	}
	m.readers.Go(func() {
		for {
			switch p, err := conn.Receive(); {
			case err == nil:
				m.deliver(r, conn, p)
			case errors.Is(err, net.ErrClosed):
				return
			default:
				m.Log.Debug("receive adverts", "interface", cfg.Interface, "error", err)
				time.Sleep(receiveRetry)
			}
		}
	})
	return conn, nil
}

// receiveRetry is the pause after an error, for instance while the interface is down.
const receiveRetry = 100 * time.Millisecond

func (m *RouterManager) deliver(r *router, conn *vrrp.Conn, p vrrp.Packet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.routers[r.group] != r: // it was stopped
	case p.Src == r.machine.Config().Source: // over IPv6, unicast_peers has this host by another address than the one that it sends from
	case p.Dst.IsMulticast() && conn != r.speaker(): // it also arrives at the virtual MAC
	default:
		m.count(r, p, m.step(r, vrrp.Received{Packet: p, Rank: m.rank(r, p)}))
	}
}

// step passes an event to a router and performs its actions. The caller holds mu.
func (m *RouterManager) step(r *router, ev vrrp.Event) []vrrp.Action {
	before := r.machine.State()
	actions := r.machine.Step(time.Now(), ev)
	if r.machine.State() == vrrp.Master {
		if r.vmacErr = m.createVMAC(r); r.vmacErr != nil {
			m.recordProblem(r.group, r.vmacErr)
			m.stopRouter(r.group, true)
			m.Changed.Notify()
			return nil
		}
	}
	for _, a := range actions {
		m.perform(r, a)
	}
	if now := r.machine.State(); now != before {
		r.since = time.Now()
		m.delayTakeover(r)
		if now == vrrp.Master || before == vrrp.Master {
			m.Changed.Notify()
			m.Reports.Outdated.Notify()
		}
	}
	if missing := r.machine.Wait(time.Now()).Missing; missing != r.missing {
		r.missing = missing
		m.Reports.Outdated.Notify()
	}
	if due := r.machine.Deadline(); !due.IsZero() && due.Before(m.next) {
		loop.Wake(m.wake)
	}
	return actions
}

func (m *RouterManager) perform(r *router, action vrrp.Action) {
	switch a := action.(type) {
	case vrrp.SendAdvert:
		m.send(r, a.Priority)
	case vrrp.Become:
		m.Log.Info("the state of a virtual router changed", "group", r.group, "state", a.State.String(), "reason", a.Why, "master", a.From, "priority", a.Priority)
	case vrrp.AnnounceAgain:
		r.reannounce = true
		m.Changed.Notify()
	case vrrp.BadAdvert:
		m.Log.Debug("received a bad advert", "group", r.group, "from", a.From, "reason", a.Details, "dropped", a.Dropped)
	}
}

// send sends an advert, if this node may still answer for the group. A goodbye claims nothing, so it may be sent afterwards
// as well.
func (m *RouterManager) send(r *router, priority uint8) {
	for _, a := range r.machine.Adverts(priority) {
		if priority != vrrp.PriorityStop && !m.fence.Permits(r.address(), r.withoutLease) {
			return
		}
		if err := r.speaker().Send(a); err != nil {
			m.Log.Debug("send an advert", "group", r.group, "error", err)
			r.unsent++
			continue
		}
		r.sent++
	}
}
