package link

import (
	"net"
	"net/netip"
	"time"

	"vipd/cluster/uptime"
)

// Path is where a packet leaves this node and where it goes.
type Path struct {
	// Interface is the outgoing interface. For an IP link it is only displayed, and may be empty.
	Interface string
	// Local and Remote are the ends of an IP link. Remote has the peer's gossip port.
	Local  netip.Addr
	Remote netip.AddrPort
	// MAC is the peer's end of a frame link.
	MAC [6]byte
}

// IsFrames reports whether the path is that of a frame link.
func (p Path) IsFrames() bool { return !p.Remote.IsValid() }

// ID identifies a link for as long as the table has it. Zero stands for none.
type ID uint64

type link struct {
	Path
	id ID
	// isDirect is set once the remote address has been seen on the network of the local one.
	isDirect bool
	// isExpected is set if the link is direct or has ever worked. Any other may not exist: a peer also names its address on a cable
	// that this node is not connected to.
	isExpected bool
	addedAt    uptime.Instant
	workedAt   uptime.Instant // when the newest probe with a reply was sent, or 0
}

// lag returns how long before a time the link last worked. A new link has the benefit of the doubt.
func (l *link) lag(at uptime.Instant) time.Duration { return at.Sub(max(l.workedAt, l.addedAt)) }

// Status describes a link to an operator.
type Status struct {
	Peer      string `json:"peer"`
	Interface string `json:"interface,omitempty"`
	// Local and Remote are IP addresses. A frame link has no Local, and its Remote is a MAC address.
	Local  string `json:"local,omitempty"`
	Remote string `json:"remote"`
	// Up is set if a recent probe has had a reply.
	Up bool `json:"up,omitempty"`
	// IsDead is set if the link keeps failing while another one to the same peer works, so that the peer is not to blame.
	IsDead bool `json:"dead,omitempty"`
}

// IsFrames reports whether the link is a frame link.
func (s Status) IsFrames() bool { return s.Local == "" }

func (l *link) status(now uptime.Instant, p *peer) Status {
	s := Status{Peer: p.name, Interface: l.Interface, Up: l.workedAt != 0 && now.Sub(l.workedAt) < deadAfter}
	s.IsDead = !s.Up && now.Sub(p.workedAt()) < deadAfter && l.lag(p.workedAt()) > deadAfter
	if l.IsFrames() {
		s.Remote = net.HardwareAddr(l.MAC[:]).String()
	} else {
		s.Local = l.Local.String()
		s.Remote = l.Remote.Addr().String()
	}
	return s
}
