package state

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/vip/iproute"
)

// Group is a set of addresses that move together. Its keys are those of the specification, in that order.
type Group struct {
	Name         string         `json:"name"`
	Interface    string         `json:"interface,omitempty"` // of addresses that name none
	Addresses    []Address      `json:"addresses" yaml:",lines"`
	Priority     int            `json:"priority"`             // of nodes that Priorities does not name; 1..254
	Priorities   map[string]int `json:"priorities,omitempty"` // 0: the node never holds the group
	Preempt      bool           `json:"preempt"`
	PreemptDelay time.Duration  `json:"preempt_delay,omitempty"`
	// LinkWeight is subtracted from a node's priority for each missing member of the bonds below the addresses. Nil:
	// the default when a holder has to be found, and nothing while the node holds the group.
	LinkWeight   *int       `json:"link_weight,omitempty"`
	OnQuorumLoss QuorumLoss `json:"on_quorum_loss,omitempty"`
	Guard        Guard      `json:"guard,omitempty"`
	// Routed says that routers learn from the holder's routing daemon where the addresses are, and not from ARP.
	Routed bool `json:"routed,omitempty"`
	// Probe asks the network first whether another host has an address that is new to the cluster, or was free during an outage of it.
	// Groups with VRRP never do.
	Probe  bool       `json:"probe,omitempty"`
	VRRP   *VRRP      `json:"vrrp,omitempty"`   // nil: the addresses are not shared with VRRP routers outside
	Checks []CheckUse `json:"checks,omitempty"` // sorted by name
	// Together names a set of groups that are always on the same node; empty: the group moves by itself.
	Together string `json:"together,omitempty"`
	Apart    Apart  `json:"apart,omitzero"`
	// Nodes are the only ones that may hold the group, and Selector has the labels that a node needs; empty: any node
	// may.
	Nodes    []string          `json:"nodes,omitempty"`
	Selector map[string]string `json:"selector,omitempty"`
	// Balance lets the group move to a node of equal priority that holds fewer groups, under the same conditions as
	// to a better node.
	Balance bool `json:"balance,omitempty"`
	// Damping is how long a node that lost the group too often has to be stable before it is preferred again. Nil:
	// the default; 0: no damping.
	Damping *time.Duration  `json:"damping,omitempty"`
	Routes  []iproute.Route `json:"routes,omitempty" yaml:",lines"` // on the node that has the group's addresses
	Rules   []iproute.Rule  `json:"rules,omitempty" yaml:",lines"`
	Notify  *Notify         `json:"notify,omitempty"` // nil: no scripts run
	// Attach has the network around the hosts, such as that of a cloud, send the addresses to the holder; nil: nobody has to be asked.
	Attach *ScriptCheck `json:"attach,omitempty"`
	// Prepare must succeed on a new holder before that node serves the addresses. It may be nil.
	Prepare *Hook `json:"prepare,omitempty"`
	// Release runs on the old holder in a planned move, after that node has stopped serving the addresses and before
	// the new holder runs Prepare. It may be nil.
	Release *Hook `json:"release,omitempty"`
	// KeepConnections turns off the reset of local TCP connections before a planned move.
	KeepConnections bool `json:"keep_connections,omitempty"`
}

// Apart keeps the groups of a set on different nodes. As a preference it comes before priorities, but yields if a
// group would have no holder otherwise.
type Apart struct {
	Set    string `json:"set" yaml:",alone"` // name of the set; empty: none
	Strict bool   `json:"strict,omitempty"`  // it never yields
}

// Guard determines what is blocked for a group's addresses on nodes that do not hold the group, whatever program added
// them.
type Guard string

// The values of Guard.
const (
	GuardAll Guard = ""    // everything
	GuardARP Guard = "arp" // answers to ARP and neighbour discovery; these nodes may receive and send packets
)

// QuorumLoss says what nodes that lost the majority do with a group.
type QuorumLoss string

// The values of QuorumLoss.
const (
	QuorumLossRelease QuorumLoss = ""     // release it
	QuorumLossVRRP    QuorumLoss = "vrrp" // elect a holder by VRRP among the nodes that reach each other
)

// PriorityOn returns the configured priority of a node; 0: it must never hold the group.
func (g *Group) PriorityOn(node string) int {
	if p, ok := g.Priorities[node]; ok {
		return p
	}
	return g.Priority
}

// Excludes returns why a node may never hold the group, whatever its health; "" if it may.
func (g *Group) Excludes(n *Node) string {
	if g.PriorityOn(n.Name) == 0 {
		return "its priority is 0"
	}
	if len(g.Nodes) > 0 && !slices.Contains(g.Nodes, n.Name) {
		return "the group's `nodes` do not name it"
	}
	if len(g.Selector) == 0 { // as mostly; sorting nothing would still cost
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(g.Selector)) {
		if want, is := g.Selector[key], n.Labels[key]; is != want {
			return fmt.Sprintf("its label %s is %q, and the group wants %s: %s", key, is, key, want)
		}
	}
	return ""
}

// NeedsConflictProbe reports whether new addresses are held only when no other host has them. Those of VRRP are shared on purpose.
func (g *Group) NeedsConflictProbe() bool { return g.Probe && g.VRRP == nil }

// IPs returns the group's addresses without their prefix lengths, in the order given.
func (g *Group) IPs() []netip.Addr {
	ips := make([]netip.Addr, len(g.Addresses))
	for i, a := range g.Addresses {
		ips[i] = a.Prefix.Addr()
	}
	return ips
}

// VirtualAddresses returns the addresses of all groups.
func (s *State) VirtualAddresses() map[netip.Addr]bool {
	known := s.Catalog().ByAddress
	all := make(map[netip.Addr]bool, len(known))
	for ip := range known {
		all[ip] = true
	}
	return all
}

// Advertised returns the addresses that the group's adverts list, in order.
func (g *Group) Advertised() []netip.Addr {
	ips := g.IPs()
	if g.VRRP == nil {
		return ips
	}
	return slices.DeleteFunc(ips, func(ip netip.Addr) bool { return slices.Contains(g.VRRP.Excluded, ip) })
}

// BestPriority returns the highest priority of a group on any member, alive or not; the group's default if there is
// none.
func (s *State) BestPriority(g *Group) int {
	best := 0
	for name, n := range s.Nodes {
		if !n.IsWitness() && g.Excludes(n) == "" {
			best = max(best, g.PriorityOn(name))
		}
	}
	if best == 0 {
		return g.Priority
	}
	return best
}

// GroupOf returns the group that an address belongs to; nil: it is no virtual one.
func (s *State) GroupOf(ip netip.Addr) *Group {
	if groups := s.Catalog().ByAddress[ip]; len(groups) > 0 {
		return groups[0]
	}
	return nil
}

// Unique returns what no other address of the cluster may be: a link-local one belongs to its link, so each may have its fe80::1.
func (a Address) Unique() netip.Addr {
	if ip := a.Prefix.Addr(); !ip.Is6() || !ip.IsLinkLocalUnicast() {
		return ip
	}
	return a.Prefix.Addr().WithZone(a.Interface)
}

// Address is one virtual address.
type Address struct {
	Prefix    netip.Prefix `json:"address" yaml:",alone"` // with the host part, as 192.168.1.100/24
	Interface string       `json:"interface"`
	Label     string       `json:"label,omitempty"` // IPv4 only, at most 15 bytes, starting with the interface's name

	Peer          netip.Addr `json:"peer,omitzero"`           // the other end of a point-to-point link
	Broadcast     netip.Addr `json:"broadcast,omitzero"`      // IPv4 only
	Scope         string     `json:"scope,omitempty"`         // IPv4 only: link, host, site or a number; empty: global
	NoPrefixRoute bool       `json:"noprefixroute,omitempty"` // it brings no connected route
	PreferredLft  string     `json:"preferred_lft,omitempty"` // other than its family's default: 0 (IPv4), forever (IPv6)
}

// VRRP says how a group shares its addresses with VRRP routers outside the cluster, which see the cluster as one
// router. Adverts leave through the group's interface. The group's Preempt and PreemptDelay say if and when it takes
// the addresses from a master of lower priority.
type VRRP struct {
	RouterID  uint8         `json:"virtual_router_id"` // 1..255
	Version   uint8         `json:"version"`           // 2 or 3
	AdvertInt time.Duration `json:"advert_int"`        // whole seconds in version 2, centiseconds in version 3
	AuthPass  string        `json:"auth_pass,omitempty"`
	// Priority is what the cluster advertises, 1..255; 0: the highest that the group has on any node.
	Priority int `json:"priority,omitempty"`
	// UnicastPeers get adverts by unicast; none: multicast. A node leaves out its own address.
	UnicastPeers []netip.Addr `json:"unicast_peers,omitempty"`
	// MinTTL is the least TTL of the peers' adverts; 0: any. 255 drops what a router forwarded.
	MinTTL uint8 `json:"min_ttl,omitempty"`
	// Excluded are addresses of the group that adverts do not list.
	Excluded []netip.Addr `json:"excluded,omitempty"`
	// ChecksumAsV2 forms version 3's checksum over IPv4 without a pseudo-header, as RFC 9568 wants it and
	// keepalived does on request.
	ChecksumAsV2 bool `json:"v3_checksum_as_v2,omitempty"`
	// VirtualMAC puts the group's addresses on a macvlan with the protocol's MAC address (RFC 9568 section 7.3).
	VirtualMAC bool `json:"virtual_mac,omitempty"`
	// VirtualMACName names the macvlan. If it is empty, the name is vrrp.VRID or vrrp6.VRID, as with keepalived.
	VirtualMACName string `json:"virtual_mac_name,omitempty"`
}

// Notify names the scripts that run on a node when its role for a group changes: it became the holder, could become
// it, could not, or no longer has anything to do with the group. Any runs for each of these.
type Notify struct {
	Master  *ScriptCheck  `json:"master,omitempty"`
	Backup  *ScriptCheck  `json:"backup,omitempty"`
	Fault   *ScriptCheck  `json:"fault,omitempty"`
	Stop    *ScriptCheck  `json:"stop,omitempty"`
	Any     *ScriptCheck  `json:"any,omitempty"`
	Timeout time.Duration `json:"timeout"` // of each script
}

// Scripts returns the scripts that run because a node has the group, or has not, by their keys.
func (g *Group) Scripts() map[string]*ScriptCheck {
	all := map[string]*ScriptCheck{}
	for key, script := range g.Notify.Scripts() {
		all["notify."+key] = script
	}
	if g.Attach != nil {
		all["attach"] = g.Attach
	}
	if g.Prepare != nil {
		all["prepare"] = g.Prepare.Script()
	}
	if g.Release != nil {
		all["release"] = g.Release.Script()
	}
	return all
}

// Scripts returns the scripts by their keys; n may be nil.
func (n *Notify) Scripts() map[string]*ScriptCheck {
	if n == nil {
		return nil
	}
	all := map[string]*ScriptCheck{"master": n.Master, "backup": n.Backup, "fault": n.Fault, "stop": n.Stop, "any": n.Any}
	maps.DeleteFunc(all, func(_ string, s *ScriptCheck) bool { return s == nil })
	return all
}
