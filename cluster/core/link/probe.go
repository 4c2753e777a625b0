package link

import (
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

const (
	// Interval is the usual time between two probes of a link.
	Interval = time.Second
	// QuickInterval applies to a peer with a connection that could move to another link. Three such intervals move it, which is
	// well within the second that Raft waits for a heartbeat.
	QuickInterval = 200 * time.Millisecond
	// deadAfter is how long a link may fail before it counts as dead. A cable that loses a tenth of its frames rarely gets there.
	deadAfter = 4*Interval + Interval/2
)

// Probe is the datagram that tests a link. The receiver returns it on the same link, as a reply with its own addresses.
type Probe struct {
	Sender  Addresses
	IsReply bool
	Link    ID
	SentAt  uptime.Instant
}

// Round is what the caller of [Table.Probe] has to do.
type Round struct {
	// Send has the links to probe.
	Send []Target
	// Close has the links whose connections should move to another one.
	Close []ID
	// IsQuick is set if the next round is due after QuickInterval.
	IsQuick bool
}

// Target is a link to probe.
type Target struct {
	Link ID
	Path Path
}

// isProbed reports whether there is a choice of links to a peer, or whether one of the two nodes may have yet to learn that there
// is. A node that joins knows its peers only by the addresses in its token.
func (t *Table) isProbed(p *peer) bool {
	return len(p.ip)+len(p.frames) > 1 || len(t.listen) > 1 || (p.isMember && p.name == "")
}

// Probe begins a round of probes for the peers that are due. isInUse reports whether a link has a connection.
func (t *Table) Probe(now uptime.Instant, isInUse func(ID) bool) (round Round) {
	for _, p := range t.sorted() {
		interval := Interval
		if len(p.usable()) > 1 && slices.ContainsFunc(p.ip, func(l *link) bool { return isInUse(l.id) }) {
			interval, round.IsQuick = QuickInterval, true
		}
		// The caller's timer is not exact.
		if !t.isProbed(p) || (p.probedAt != 0 && now.Sub(p.probedAt) < interval*3/4) {
			continue
		}
		p.probedAt = now
		for _, l := range p.links() {
			round.Send = append(round.Send, Target{l.id, l.Path})
			if isInUse(l.id) && p.isBehind(l) {
				round.Close = append(round.Close, l.id)
			}
		}
	}
	return round
}

// Receive records a probe or a reply. It returns true if that has added a link, which should be probed at once.
func (t *Table) Receive(now uptime.Instant, probe Probe) (isNew bool) {
	addresses := probe.Sender.Gossip
	if len(addresses) == 0 || len(addresses) > MaxAddresses || slices.Contains(addresses, netip.AddrPort{}) {
		return false
	}
	before := t.lastID
	if probe.IsReply {
		t.acknowledge(now, probe)
	} else if t.peers[addresses[0]] != nil || len(t.peers) < maxPeers {
		t.peerAt(now, addresses[0]).heardAt = now // A node that is joining is no member yet.
	}
	for _, at := range addresses {
		if p := t.peers[at]; p != nil {
			p.portDistance = probe.Sender.PortDistance
			t.setAddresses(now, p, addresses)
		}
	}
	return t.lastID != before
}

func (t *Table) acknowledge(now uptime.Instant, reply Probe) {
	for at, p := range t.peers {
		isProbed := func(l *link) bool { return l.id == reply.Link }
		for _, links := range [][]*link{p.ip, p.frames} {
			i := slices.IndexFunc(links, isProbed)
			switch {
			case i < 0:
			case slices.Contains(reply.Sender.Gossip, at):
				links[i].isExpected = true
				links[i].workedAt = max(links[i].workedAt, min(reply.SentAt, now))
			case !links[i].IsFrames():
				// The node has given this address up. If its other links went on standing for it, gossip would never notice.
				p.ip = slices.DeleteFunc(slices.Clone(p.ip), func(l *link) bool { return l.Remote != at && isProbed(l) })
			}
		}
	}
}
