package mesh

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/link"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// routeInterval is how often the routes of links that are not direct are looked up again.
const routeInterval = 3 * time.Second

// Links sends packets and opens connections over all links to a peer. It is the shell around [link.Table].
type Links struct {
	// Changed is notified when a link appears, disappears, fails or recovers.
	Changed loop.Topic

	log     *slog.Logger
	clock   platform.Clock
	network platform.Network
	listen  []netip.Addr
	own     link.Addresses
	sockets *sockets
	sealer  *sealer
	wake    chan struct{}

	// Only Run uses these two.
	routes   map[netip.Addr]link.Route
	routedAt time.Time

	mu      sync.Mutex
	table   *link.Table
	streams map[link.ID][]*stream // the connections that this node has dialed and that could move
	status  []link.Status
}

func newLinks(o GossipOptions, sockets *sockets, sealer *sealer) *Links {
	own := link.Addresses{PortDistance: o.PortDistance}
	for _, ip := range o.Listen {
		own.Gossip = append(own.Gossip, netip.AddrPortFrom(ip, uint16(sockets.port)))
	}
	if o.ReachedAt.IsValid() {
		own.Gossip[0] = o.ReachedAt
	}
	return &Links{
		log: o.Logger, clock: o.Clock, network: o.Network, listen: o.Listen, own: own, sockets: sockets, sealer: sealer,
		wake: make(chan struct{}, 1), table: link.NewTable(o.Clock.Now(), o.Listen, o.Saved), streams: map[link.ID][]*stream{},
	}
}

// Status describes the links to the members. It omits a member if both nodes have one address and share no frame link. The caller
// must not modify the result.
func (l *Links) Status() []link.Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

// Saved returns what [GossipOptions.Saved] should be at the next start.
func (l *Links) Saved() link.Saved {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.table.Saved()
}

// run probes the links to the members until ctx ends.
func (l *Links) run(ctx context.Context, members func() []link.Member) {
	loop.Run(ctx, l.wake, func() time.Duration {
		l.setMembers(members())
		l.lookUpRoutes()
		round, behind := l.beginRound()
		for _, target := range round.Send {
			l.sendProbe(link.Probe{Link: target.Link, SentAt: l.clock.Now()}, target.Path)
		}
		for _, s := range behind {
			s.Close()
		}
		if round.IsQuick {
			return time.Until(loop.NextBeat(time.Now().Add(link.QuickInterval/4), link.QuickInterval))
		}
		return loop.UntilTick()
	})
}

func (l *Links) setMembers(members []link.Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.table.SetMembers(l.clock.Now(), members)
}

func (l *Links) setNeighbors(neighbors []link.Neighbor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.table.SetNeighbors(l.clock.Now(), neighbors)
	loop.Wake(l.wake)
}

// lookUpRoutes finds the local ends of the links. It asks the kernel outside the lock that renewals need.
func (l *Links) lookUpRoutes() {
	l.mu.Lock()
	unrouted := l.table.Unrouted()
	l.mu.Unlock()
	if time.Since(l.routedAt) > routeInterval {
		l.routes, l.routedAt = map[netip.Addr]link.Route{}, time.Now()
	}
	for _, remote := range unrouted {
		if _, isKnown := l.routes[remote]; !isKnown {
			l.routes[remote] = link.Route(l.network.RouteTo(remote, l.listen))
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.table.SetRoutes(l.routes)
}

// beginRound publishes the result of the last round. It returns the next one, and the connections to close.
func (l *Links) beginRound() (round link.Round, behind []*stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Now()
	if status := l.table.Status(now); !slices.Equal(status, l.status) {
		l.logChanges(status)
		l.status = status
		l.Changed.Notify()
	}
	round = l.table.Probe(now, func(id link.ID) bool { return len(l.streams[id]) > 0 })
	for _, id := range round.Close {
		behind = append(behind, l.streams[id]...)
	}
	return round, behind
}

// logChanges logs the links that have died or recovered. The caller holds mu.
func (l *Links) logChanges(status []link.Status) {
	for _, s := range status {
		wasDead := slices.ContainsFunc(l.status, func(old link.Status) bool { return old.IsDead && old.Remote == s.Remote })
		switch {
		case s.IsDead && !wasDead:
			l.log.Warn("a link has failed; using the others", "member", s.Peer, "interface", s.Interface, "address", s.Remote)
		case s.Up && wasDead:
			l.log.Info("a link works again", "member", s.Peer, "interface", s.Interface, "address", s.Remote)
		}
	}
}

// receive handles a probe or a reply that has arrived by the reverse of a path.
func (l *Links) receive(probe link.Probe, back link.Path) {
	l.mu.Lock()
	isNew := l.table.Receive(l.clock.Now(), probe)
	l.mu.Unlock()
	if isNew {
		loop.Wake(l.wake)
	}
	if !probe.IsReply {
		probe.IsReply = true
		l.sendProbe(probe, back)
	}
}

func (l *Links) sendProbe(probe link.Probe, path link.Path) {
	probe.Sender = l.own
	_ = l.sockets.send(l.sealer.seal(wire.Marshal(wire.Probe(probe))), path) // The missing reply says as much as the error.
}

// sendOnAll sends a packet on every link to a gossip address. It fails only if no link has taken it.
func (l *Links) sendOnAll(packet []byte, to netip.AddrPort) error {
	l.mu.Lock()
	paths := l.table.Paths(l.clock.Now(), to)
	l.mu.Unlock()
	var errs []error
	for _, path := range paths {
		if err := l.sockets.send(packet, path); err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) < len(paths) {
		return nil
	}
	return errors.Join(errs...)
}

// sendOnBest sends a packet on the best IP link to a gossip address.
func (l *Links) sendOnBest(packet []byte, to netip.AddrPort) error {
	best := l.choices(to)[0]
	return l.sockets.send(packet, link.Path{Local: best.Local, Remote: best.Remote})
}

// choices returns at least one way to a port of a node, the best first.
func (l *Links) choices(to netip.AddrPort) []link.Choice {
	l.mu.Lock()
	choices := l.table.Choices(to)
	l.mu.Unlock()
	if len(choices) == 0 {
		return []link.Choice{{Local: SourceFor(l.network, l.listen, to.Addr()), Remote: to}}
	}
	return choices
}

// SourceFor returns the address from which a node that listens on the given ones should reach a remote address. The kernel might
// otherwise choose a virtual IP, which can move.
func SourceFor(network platform.Network, listen []netip.Addr, remote netip.Addr) netip.Addr {
	if len(listen) == 1 {
		return listen[0]
	}
	if local := network.RouteTo(remote, listen).Local; local.IsValid() {
		return local
	}
	return link.DefaultSource(listen, remote)
}
