package link

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

const (
	// MaxAddresses is how many addresses a node may listen on.
	MaxAddresses = 8
	// maxPeers bounds the table. It exceeds the size of any cluster.
	maxPeers = 512
	// forgetAfter is how long the table keeps a node that is no member and sends no probes.
	forgetAfter = 10 * time.Second
)

// Addresses are where a node listens.
type Addresses struct {
	// Gossip has the gossip port on each address. The first is the one by which the cluster knows the node.
	Gossip []netip.AddrPort
	// PortDistance is the cluster port minus the gossip port.
	PortDistance int
}

// Member is a node that this one has to reach.
type Member struct {
	Name            string // empty for an address that is only a hint
	Gossip, Cluster netip.AddrPort
}

// Neighbor is a member that receives frames on the network of one of this host's interfaces.
type Neighbor struct {
	Name      string
	Interface string
	MAC       [6]byte
}

// Route is how the host reaches an address.
type Route struct {
	Interface string
	Local     netip.Addr // the address of this node on that interface, or the zero Addr if it has none there
	IsDirect  bool       // no router is in between
}

// Saved has the expected IP links of each member that has several, by the member's own address. With it, a node that starts finds
// its peers through whichever link works.
type Saved map[netip.AddrPort][]netip.AddrPort

// Table has the links to all peers. It is not safe for concurrent use.
type Table struct {
	listen    []netip.Addr
	peers     map[netip.AddrPort]*peer
	neighbors []Neighbor
	lastID    ID
}

// NewTable returns the table of a node that listens on the given addresses.
func NewTable(now uptime.Instant, listen []netip.Addr, saved Saved) *Table {
	t := &Table{listen: listen, peers: map[netip.AddrPort]*peer{}}
	for _, at := range slices.SortedFunc(maps.Keys(saved), netip.AddrPort.Compare) {
		p := t.peerAt(now, at)
		t.setAddresses(now, p, append([]netip.AddrPort{at}, saved[at]...))
		for _, l := range p.ip {
			l.isExpected = slices.Contains(saved[at], l.Remote)
		}
	}
	return t
}

// peerAt returns the peer with an address, and adds it if necessary.
func (t *Table) peerAt(now uptime.Instant, at netip.AddrPort) *peer {
	if t.peers[at] == nil {
		t.peers[at] = &peer{heardAt: now}
		t.setAddresses(now, t.peers[at], []netip.AddrPort{at})
	}
	return t.peers[at]
}

// keep returns the old link that matches, or a new one with the given path.
func (t *Table) keep(now uptime.Instant, p *peer, old []*link, path Path, matches func(*link) bool) *link {
	if i := slices.IndexFunc(old, matches); i >= 0 {
		return old[i]
	}
	t.lastID++
	p.probedAt = 0
	return &link{Path: path, id: t.lastID, addedAt: now}
}

// setAddresses gives a peer an IP link for each address of a family that this node has too.
func (t *Table) setAddresses(now uptime.Instant, p *peer, addresses []netip.AddrPort) {
	var links []*link
	for _, at := range addresses {
		isSame := func(l *link) bool { return l.Remote == at }
		if local := DefaultSource(t.listen, at.Addr()); local.IsValid() && !slices.ContainsFunc(links, isSame) {
			links = append(links, t.keep(now, p, p.ip, Path{Local: local, Remote: at}, isSame))
		}
	}
	p.ip = links
}

// DefaultSource returns the first of a node's addresses that can send to a remote one, or the zero Addr.
func DefaultSource(listen []netip.Addr, remote netip.Addr) netip.Addr {
	for _, local := range listen {
		if local.Is4() == remote.Unmap().Is4() {
			return local
		}
	}
	return netip.Addr{}
}

// SetMembers replaces the nodes that this one has to reach. If an address is listed twice, the first name counts.
func (t *Table) SetMembers(now uptime.Instant, members []Member) {
	for _, p := range t.peers {
		p.isMember, p.name = false, ""
	}
	for _, m := range slices.Backward(members) {
		p := t.peerAt(now, m.Gossip)
		p.isMember, p.name = true, m.Name
		p.portDistance = int(m.Cluster.Port()) - int(m.Gossip.Port())
	}
	maps.DeleteFunc(t.peers, func(_ netip.AddrPort, p *peer) bool { return !p.isMember && now.Sub(p.heardAt) > forgetAfter })
	t.SetNeighbors(now, t.neighbors)
}

// SetNeighbors replaces the frame links.
func (t *Table) SetNeighbors(now uptime.Instant, neighbors []Neighbor) {
	t.neighbors = neighbors
	byName := map[string][]Path{}
	for _, n := range neighbors {
		byName[n.Name] = append(byName[n.Name], Path{Interface: n.Interface, MAC: n.MAC})
	}
	for _, p := range t.sorted() {
		var links []*link
		for _, path := range byName[p.name] {
			links = append(links, t.keep(now, p, p.frames, path, func(l *link) bool { return l.Path == path }))
		}
		p.frames = links
	}
}

// sorted returns the peers in the order of their addresses.
func (t *Table) sorted() []*peer {
	peers := make([]*peer, 0, len(t.peers))
	for _, at := range slices.SortedFunc(maps.Keys(t.peers), netip.AddrPort.Compare) {
		peers = append(peers, t.peers[at])
	}
	return peers
}

// Unrouted returns the remote addresses whose routes the caller should look up. A direct link keeps its local end, because the
// route to its network may disappear with the carrier, and the default route would lead elsewhere.
func (t *Table) Unrouted() (remote []netip.Addr) {
	for _, p := range t.sorted() {
		for _, l := range p.ip {
			if t.isProbed(p) && !l.isDirect {
				remote = append(remote, l.Remote.Addr())
			}
		}
	}
	return remote
}

// SetRoutes records the routes to some remote addresses.
func (t *Table) SetRoutes(routes map[netip.Addr]Route) {
	for _, p := range t.peers {
		for _, l := range p.ip {
			if route := routes[l.Remote.Addr()]; route.Local.IsValid() && !l.isDirect {
				l.Interface, l.Local, l.isDirect = route.Interface, route.Local, route.IsDirect
				l.isExpected = l.isExpected || l.isDirect
			}
		}
	}
}

// Paths returns all paths that a datagram to a gossip address takes. A frame link that fails gets only probes, because a switch
// floods the frames for a host that is gone to all clients.
func (t *Table) Paths(now uptime.Instant, to netip.AddrPort) (paths []Path) {
	p := t.peers[to]
	if p == nil {
		return []Path{{Local: DefaultSource(t.listen, to.Addr()), Remote: to}}
	}
	for _, l := range p.usable() {
		paths = append(paths, l.Path)
	}
	for _, l := range p.frames {
		if l.lag(now) < deadAfter {
			paths = append(paths, l.Path)
		}
	}
	return paths
}

// Choice is one way to reach a port of a peer.
type Choice struct {
	Link   ID
	Local  netip.Addr
	Remote netip.AddrPort
}

// Choices returns the ways to the gossip port or the cluster port of a peer, the best first. It returns nil for an unknown one.
func (t *Table) Choices(to netip.AddrPort) (choices []Choice) {
	p, distance := t.peers[to], 0
	for at, candidate := range t.peers {
		if p == nil && shifted(at, candidate.portDistance) == to {
			p, distance = candidate, candidate.portDistance
		}
	}
	if p == nil {
		return nil
	}
	for _, l := range p.byPreference() {
		choices = append(choices, Choice{Link: l.id, Local: l.Local, Remote: shifted(l.Remote, distance)})
	}
	return choices
}

func shifted(at netip.AddrPort, distance int) netip.AddrPort {
	return netip.AddrPortFrom(at.Addr(), at.Port()+uint16(distance))
}

// Status describes the expected links to the members with which this node exchanges probes.
func (t *Table) Status(now uptime.Instant) (all []Status) {
	for _, p := range t.sorted() {
		for _, l := range p.links() {
			if p.name != "" && t.isProbed(p) && l.isExpected {
				all = append(all, l.status(now, p))
			}
		}
	}
	return all
}

// Saved returns what the next process should start with.
func (t *Table) Saved() Saved {
	saved := Saved{}
	for at, p := range t.peers {
		for _, l := range p.ip {
			if p.name != "" && l.isExpected && (len(p.ip) > 1 || l.Remote != at) {
				saved[at] = append(saved[at], l.Remote)
			}
		}
	}
	return saved
}
