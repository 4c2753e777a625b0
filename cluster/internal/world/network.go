package world

import (
	"math/rand/v2"
	"net/netip"
	"time"
)

// network transports packets and streams between hosts. The world's mu guards it.
type network struct {
	world        *World
	rand         *rand.Rand
	cuts         map[route]int           // the number of faults that cut each route
	delays       map[route]time.Duration // in addition to the random delay
	quality      LinkQuality
	packets      map[netip.AddrPort]*packets
	listeners    map[netip.AddrPort]*listener
	streams      map[int]*stream // by ID, because the overlay supports only small maps with pointers as keys
	lastStream   int
	helloSockets map[*helloSocket]bool
	vrrpSockets  []*vrrpSocket
	hosts        map[netip.Addr]*Host
	neighbors    map[netip.Addr]*Host // the clients' neighbour cache
	gatewayMute  int
	occupied     map[netip.Addr]bool         // addresses of hosts outside the cluster
	probedAt     map[conflictProbe]time.Time // when each conflict probe began
	lastPort     uint16
	// witnessAddress is the public address of the witness, which is behind NAT. The witness's host name resolves to it.
	witnessAddress netip.Addr
}

// route is one direction between two hosts.
type route struct{ from, to netip.Addr }

// LinkQuality describes all links of the network. Delays are random, so packets may arrive out of order.
type LinkQuality struct {
	Loss, Duplication float64       // fractions of all packets that are lost and duplicated
	Delay             time.Duration // the maximum
}

// healthyLink is the quality of a good switch.
var healthyLink = LinkQuality{Delay: 300 * time.Microsecond}

func newNetwork(w *World, seed uint64) *network {
	return &network{
		world:          w,
		rand:           rand.New(rand.NewPCG(seed, 1)),
		cuts:           map[route]int{},
		delays:         map[route]time.Duration{},
		quality:        healthyLink,
		packets:        map[netip.AddrPort]*packets{},
		listeners:      map[netip.AddrPort]*listener{},
		streams:        map[int]*stream{},
		helloSockets:   map[*helloSocket]bool{},
		hosts:          map[netip.Addr]*Host{},
		neighbors:      map[netip.Addr]*Host{},
		occupied:       map[netip.Addr]bool{},
		probedAt:       map[conflictProbe]time.Time{},
		lastPort:       32767,
		witnessAddress: netip.MustParseAddr("192.0.2.1"),
	}
}

// delay returns the delay of a packet between two addresses, or false if the packet is lost.
func (n *network) delay(from, to netip.Addr) (time.Duration, bool) {
	sender, receiver := n.hosts[from], n.hosts[to]
	if sender == nil || receiver == nil || sender.networkOf(from) != receiver.networkOf(to) {
		return 0, false
	}
	return n.delayOn(sender.networkOf(from), sender, receiver)
}

// delayOn is like delay, for any network.
func (n *network) delayOn(network string, from, to *Host) (time.Duration, bool) {
	delivery := 1 - n.quality.Loss
	if from != to {
		delivery *= (1 - from.ports[network].loss) * (1 - to.ports[network].loss)
	}
	if !n.connects(network, from, to) || n.rand.Float64() >= delivery {
		return 0, false
	}
	delay := 100*time.Microsecond + rand.N(n.quality.Delay) + n.delays[route{from.ip, to.ip}]
	if from.isWitness() != to.isWitness() {
		delay += n.world.setup.WitnessRoundTrip / 2
	}
	return delay, true
}

// connects reports whether a network can carry frames from one host to another.
func (n *network) connects(network string, from, to *Host) bool {
	isCabled := from == to || (from.ports[network].sends() && to.ports[network].receives())
	return isCabled && from.on && to.on && n.cuts[route{from.ip, to.ip}] == 0
}

// exchangesFrames reports whether a request from one host to another and its reply both arrive.
func (n *network) exchangesFrames(network string, a, b *Host) bool {
	_, there := n.delayOn(network, a, b)
	_, back := n.delayOn(network, b, a)
	return there && back
}

// roundTrip is like delay, but for a TCP segment and its acknowledgement.
func (n *network) roundTrip(from, to netip.Addr) (time.Duration, bool) {
	for _, h := range []*Host{n.hosts[from], n.hosts[to]} {
		if h != nil && h.tcpBlocked > 0 {
			return 0, false
		}
	}
	there, delivered := n.delay(from, to)
	back, acknowledged := n.delay(to, from)
	return there + back, delivered && acknowledged
}

// translate maps the witness's public address to its private one.
func (n *network) translate(to netip.AddrPort) netip.AddrPort {
	if to.Addr() == n.witnessAddress {
		return netip.AddrPortFrom(n.world.hosts[len(n.world.hosts)-1].ip, to.Port())
	}
	return to
}

// port returns the next ephemeral port.
func (n *network) port() uint16 {
	n.lastPort++
	if n.lastPort < 32768 {
		n.lastPort = 32768
	}
	return n.lastPort
}

// close closes the sockets of a process, as the kernel does when the process ends. After a power loss, notifyPeers is
// false.
func (n *network) close(p *process, notifyPeers bool) {
	for at, l := range n.listeners {
		if l.owner == p {
			l.close()
			delete(n.listeners, at)
		}
	}
	for at, s := range n.packets {
		if s.owner == p {
			s.close()
			delete(n.packets, at)
		}
	}
	for _, s := range n.streams {
		switch {
		case s.owner != p:
		case notifyPeers:
			s.close()
		default:
			s.forget()
		}
	}
}
