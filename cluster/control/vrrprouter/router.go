package vrrprouter

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vrrp"
)

// router is the virtual router of one group. The Manager's mutex guards it.
type router struct {
	group        string
	generation   uint64 // of the group's assignment
	machine      *vrrp.Machine
	network      network
	conn         platform.VRRPSocket // on the group's interface
	fallsBack    bool                // the group has `on_quorum_loss: vrrp`
	withoutLease bool                // the router runs in the quorum-loss fallback

	vmac     *vrrp.VirtualMAC // nil if the group does not use a virtual MAC address
	vmacUp   bool
	vmacConn platform.VRRPSocket // on the virtual MAC interface; nil with unicast
	vmacErr  error               // why the virtual MAC interface could not be created

	steppedAt         uptime.Instant // see [Manager.awakeTime]
	stateSince        time.Time
	serveAt           time.Time // when a new MASTER may serve its addresses; zero means now
	advertMissing     bool      // see [vrrp.Machine.MissesAdvert]
	needsAnnouncement bool
	announcedAt       time.Time // when needsAnnouncement was last set
	mustResign        bool      // the router was stopped as MASTER
	challenger        challenger
	mismatch          mismatch

	// Counters of adverts.
	sent       uint64
	sendErrors uint64
	received   uint64
	dropped    map[string]uint64 // by reason
}

// network is where a router advertises.
type network struct {
	link string
	ipv6 bool
}

func networkOf(g *state.Group) network {
	return network{link: g.Interface, ipv6: g.Advertised()[0].Is6()}
}

// configOf returns the configuration of a group's router on the node with the given source address.
func configOf(g *state.Group, source netip.Addr, priority uint8) vrrp.Config {
	cfg := vrrp.Config{
		Version:      g.VRRP.Version,
		VRID:         g.VRRP.RouterID,
		Priority:     priority,
		Interval:     g.VRRP.AdvertInt,
		Addresses:    g.Advertised(),
		Source:       source,
		ChecksumAsV2: g.VRRP.ChecksumAsV2,
		NoPreempt:    !g.Preempt,
		PreemptDelay: g.PreemptDelay,
		MinTTL:       g.VRRP.MinTTL,
	}
	if g.VRRP.AuthPass != "" {
		cfg.Auth = vrrp.Password(g.VRRP.AuthPass)
	}
	for _, peer := range g.VRRP.UnicastPeers {
		if peer != source {
			cfg.Peers = append(cfg.Peers, peer)
		}
	}
	if len(cfg.Peers) == 0 && len(g.VRRP.UnicastPeers) > 0 {
		cfg.Peers = []netip.Addr{source} // an empty list would select multicast
	}
	return cfg
}

// matches reports whether the router has these settings. It ignores the priority, which can change at run time.
func (r *router) matches(cfg vrrp.Config, on network, vmac *vrrp.VirtualMAC) bool {
	cfg.Priority = r.machine.Config().Priority
	return r.network == on && reflect.DeepEqual(cfg, r.machine.Config()) && reflect.DeepEqual(vmac, r.vmac)
}

func (r *router) firstAddress() netip.Addr { return r.machine.Config().Addresses[0] }

// isServing reports whether the group's addresses should be on this host.
func (r *router) isServing() bool {
	return r.machine.State() == vrrp.Master && r.serveAt.IsZero()
}

// advertConn returns the socket that sends adverts and receives multicast adverts.
func (r *router) advertConn() platform.VRRPSocket {
	if r.vmacConn != nil {
		return r.vmacConn
	}
	return r.conn
}

// interfaceGone reports whether an interface that the router uses has been deleted.
func (r *router) interfaceGone() bool {
	return r.conn.IsLost() || (r.vmacConn != nil && r.vmacConn.IsLost())
}

// leaveVirtualMAC switches the router back to the group's interface.
func (r *router) leaveVirtualMAC() {
	if r.vmacConn != nil {
		r.vmacConn.Close()
	}
	r.vmacConn = nil
	r.vmacUp = false
}

// challenged reports whether the router has recently received an advert from another member's host.
func (r *router) challenged() bool {
	return time.Since(r.challenger.lastAdvert) < (masterDownIntervals+1)*r.machine.Config().Interval
}

// briefStatus returns what the other nodes need at least.
func (r *router) briefStatus() health.RouterStatus {
	return health.RouterStatus{Generation: r.generation, State: r.machine.State().String(), WithoutLease: r.withoutLease}
}

func (r *router) status() health.RouterStatus {
	s := r.briefStatus()
	s.Since = r.stateSince
	s.Priority = r.machine.Priority()
	s.Master = r.machine.Master()
	s.Sent = r.sent
	s.Unsent = r.sendErrors
	s.Received = r.received
	s.Dropped = maps.Clone(r.dropped)
	s.Missing = r.machine.MissesAdvert(time.Now())
	return s
}

// countReceived counts a packet, given the actions that it caused. It reports whether the packet revealed a new
// mismatch.
func (r *router) countReceived(p vrrp.Packet, actions []vrrp.Action) bool {
	previous := r.mismatch
	if previous.from == p.Src {
		r.mismatch = mismatch{}
	}
	dropped := false
	for _, action := range actions {
		bad, ok := action.(vrrp.BadAdvert)
		if !ok {
			continue
		}
		dropped = bad.Dropped
		if dropped {
			r.dropped[string(bad.Reason)]++
		}
		if text := describeMismatch(r.machine.Config().VRID, p, bad); text != "" {
			r.mismatch = mismatch{text: text, from: p.Src, at: time.Now()}
		}
	}
	if !dropped {
		r.received++
	}
	return r.mismatch.text != "" && r.mismatch.text != previous.text
}

// mismatch describes an external router with the same VRID and different settings. The two routers ignore each
// other's adverts, so both may be MASTER.
type mismatch struct {
	text string
	from netip.Addr
	at   time.Time // of the last such advert
}

// keyOfReason names the specification key to correct, for each reason to reject an advert.
var keyOfReason = map[vrrp.Reason]string{
	vrrp.AddressMismatch:  "addresses` or `excluded",
	vrrp.IntervalMismatch: "advert_int",
	vrrp.ChecksumMismatch: "v3_checksum_as_v2",
	vrrp.BadVersion:       "version",
	vrrp.BadAuthType:      "auth_pass",
	vrrp.AuthMismatch:     "auth_pass",
	vrrp.WantUnicast:      "unicast_peers",
	vrrp.WantMulticast:    "unicast_peers",
	vrrp.UnknownPeer:      "unicast_peers",
}

// describeMismatch explains an invalid advert to the operator. It returns "" if no setting is to blame.
func describeMismatch(vrid uint8, p vrrp.Packet, bad vrrp.BadAdvert) string {
	if bad.Reason == vrrp.OtherRouter {
		return fmt.Sprintf("%v uses the same VRID and password for %s. vipd ignores that router, but it may give up "+
			"its addresses because of this group: change `virtual_router_id` from %d in one of them",
			p.Src, bad.Details, vrid)
	}
	const priorityOffset = 2 // RFC 9568 section 5.1
	resigning := len(p.Payload) > priorityOffset && p.Payload[priorityOffset] == vrrp.PriorityStop
	if bad.Reason == vrrp.BadChecksum && !resigning {
		return fmt.Sprintf("%v sends adverts with a bad checksum for virtual router %d, so both may have the addresses: "+
			"remove `old_unicast_checksum` there, and make sure that no NAT changes the adverts' addresses", p.Src, vrid)
	}
	key := keyOfReason[bad.Reason]
	if key == "" || resigning {
		return ""
	}
	return fmt.Sprintf("%v runs virtual router %d with other settings (%s), so both may have the addresses: "+
		"set the same `%s` in both, or another `virtual_router_id` if they share no addresses",
		p.Src, vrid, bad.Details, key)
}
