package hold

import (
	"maps"
	"net/netip"
	"reflect"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// router is the virtual router of a group that this node holds.
type router struct {
	group   string
	serial  uint64 // of the assignment
	machine *vrrp.Machine
	network routerNetwork
	conn    *vrrp.Conn
	// vmac is the interface that has the addresses while the router is master; nil: the group's own. vmacConn is the socket
	// there; nil with unicast.
	vmac     *vrrp.VirtualMAC
	vmacUp   bool
	vmacConn *vrrp.Conn
	vmacErr  error // why the virtual MAC could not be set up

	since        time.Time // of the state
	missing      bool      // a BACKUP misses an advert, see vrrp.Wait
	reannounce   bool      // the addresses should be announced again
	withoutLease bool      // it runs by the quorum-loss fallback
	fallsBack    bool      // the group has `on_quorum_loss: vrrp`
	rival        rival
	activeAt     time.Time // when this node may be active; zero: now
	mismatch     mismatch
	goodbye      bool // the router stopped as master, and tells its peers unless it is succeeded
	counts
}

// counts counts adverts: sent, refused by the kernel, received and valid, and dropped by reason.
type counts struct {
	sent, unsent, received uint64
	dropped                map[string]uint64
}

func (r *router) status(brief bool) health.RouterStatus {
	s := health.RouterStatus{Generation: r.serial, State: r.machine.State().String(), WithoutLease: r.withoutLease}
	if brief {
		return s
	}
	s.Since, s.Priority, s.Master = r.since, r.machine.Priority(), r.machine.Master()
	s.Sent, s.Unsent, s.Received, s.Dropped = r.sent, r.unsent, r.received, maps.Clone(r.dropped)
	if w := r.machine.Wait(time.Now()); w != (vrrp.Wait{}) {
		s.TakeoverIn, s.Missing = time.Until(w.Until), w.Missing
	}
	return s
}

// address returns one of the addresses that the adverts list.
func (r *router) address() netip.Addr { return r.machine.Config().Addresses[0] }

// isActive reports whether the group's addresses should be on this host.
func (r *router) isActive() bool {
	return r.machine.State() == vrrp.Master && r.activeAt.IsZero()
}

// speaker returns the socket that adverts leave through, and multicast adverts arrive at.
func (r *router) speaker() *vrrp.Conn {
	if r.vmacConn != nil {
		return r.vmacConn
	}
	return r.conn
}

// isLost reports whether an interface that the router uses is gone.
func (r *router) isLost() bool { return r.conn.IsLost() || r.vmacConn != nil && r.vmacConn.IsLost() }

// routerConfig returns the configuration of a group's virtual router on this node.
func routerConfig(g *state.Group, source netip.Addr, priority uint8) vrrp.Config {
	cfg := vrrp.Config{
		Version: g.VRRP.Version, VRID: g.VRRP.RouterID, Priority: priority, Interval: g.VRRP.AdvertInt,
		Addresses: g.Advertised(), Source: source, ChecksumAsV2: g.VRRP.ChecksumAsV2,
		NoPreempt: !g.Preempt, PreemptDelay: g.PreemptDelay, MinTTL: g.VRRP.MinTTL,
	}
	if g.VRRP.AuthPass != "" {
		cfg.Auth = vrrp.Password(g.VRRP.AuthPass)
	}
	for _, p := range g.VRRP.UnicastPeers {
		if p != source {
			cfg.Peers = append(cfg.Peers, p)
		}
	}
	if len(cfg.Peers) == 0 && len(g.VRRP.UnicastPeers) > 0 {
		cfg.Peers = []netip.Addr{source} // no peers at all would mean multicast
	}
	return cfg
}

// isFor reports whether a router can continue with a configuration, network and virtual MAC. A priority can be changed while
// it runs.
func (r *router) isFor(cfg vrrp.Config, at routerNetwork, vmac *vrrp.VirtualMAC) bool {
	cfg.Priority = r.machine.Config().Priority
	return r.network == at && reflect.DeepEqual(cfg, r.machine.Config()) && reflect.DeepEqual(vmac, r.vmac)
}
