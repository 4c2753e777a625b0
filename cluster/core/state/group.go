package state

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/vip/iproute"
)

// Group is a set of virtual IPs that move together. Its JSON keys are those of the specification, in the same order.
type Group struct {
	Name         string         `json:"name"`
	Interface    string         `json:"interface,omitempty"` // default for Address.Interface
	Addresses    []Address      `json:"addresses" yaml:",lines"`
	Priority     int            `json:"priority"`             // 1..254, for nodes not in Priorities
	Priorities   map[string]int `json:"priorities,omitempty"` // by node name; 0 excludes the node
	Preempt      bool           `json:"preempt"`
	PreemptDelay time.Duration  `json:"preempt_delay,omitempty"`
	// LinkWeight is subtracted from a node's priority for each missing member of a bond that carries the addresses. If
	// it is nil, a default applies when a new holder is chosen, but the current holder is not penalized.
	LinkWeight   *int       `json:"link_weight,omitempty"`
	OnQuorumLoss QuorumLoss `json:"on_quorum_loss,omitempty"`
	Guard        Guard      `json:"guard,omitempty"`
	// Routed is set if the holder's routing daemon announces the addresses, instead of ARP.
	Routed bool `json:"routed,omitempty"`
	// Probe enables address conflict detection (RFC 5227) for new addresses; see NeedsConflictProbe.
	Probe  bool       `json:"probe,omitempty"`
	VRRP   *VRRP      `json:"vrrp,omitempty"`   // set to share the addresses with external VRRP routers
	Checks []CheckUse `json:"checks,omitempty"` // sorted by name
	// Together names a set of groups that always share a node (affinity).
	Together string `json:"together,omitempty"`
	Apart    Apart  `json:"apart,omitzero"`
	// Nodes and Selector restrict the holder by name and by labels. Empty values impose no restriction.
	Nodes    []string          `json:"nodes,omitempty"`
	Selector map[string]string `json:"selector,omitempty"`
	// Balance allows preemption by a node of equal priority that holds fewer groups.
	Balance bool `json:"balance,omitempty"`
	// Damping is how long a flapping node must be stable before it is preferred again. Nil selects the default, and 0
	// disables damping.
	Damping *time.Duration  `json:"damping,omitempty"`
	Routes  []iproute.Route `json:"routes,omitempty" yaml:",lines"` // installed on the holder
	Rules   []iproute.Rule  `json:"rules,omitempty" yaml:",lines"`
	Notify  *Notify         `json:"notify,omitempty"`
	Attach  *Attach         `json:"attach,omitempty"`
	// Prepare must succeed on a new holder before that node serves the addresses. It may be nil.
	Prepare *Hook `json:"prepare,omitempty"`
	// Release runs on the old holder after that node has stopped serving the addresses. In a planned move, the new holder waits
	// for it. It may be nil.
	Release *Hook `json:"release,omitempty"`
	// WaitForToken delays Prepare until the log names the new holder, so that the script always has a fencing token.
	WaitForToken bool `json:"wait_for_token,omitempty"`
	// SkipLateRelease keeps Release from running after the node has lost the group's lease.
	SkipLateRelease bool `json:"skip_late_release,omitempty"`
	// Service is a systemd unit that runs on the holder, and nowhere else. It may be empty.
	Service  string   `json:"service,omitempty"`
	Failback Failback `json:"failback,omitempty"`
	// KeepConnections turns off the reset of TCP connections after a change of the holder.
	KeepConnections bool `json:"keep_connections,omitempty"`
	// OnSharedFailure says whether the group stays up while a check of its hosts passes on none of them.
	OnSharedFailure SharedFailure `json:"on_shared_failure,omitempty"`
}

// Apart keeps the groups of a set on different nodes (anti-affinity). It takes precedence over priorities.
type Apart struct {
	Set    string `json:"set" yaml:",alone"` // empty if the group is in no set
	Strict bool   `json:"strict,omitempty"`  // leave a group unassigned rather than share a node
}

// Guard selects which traffic of a group's addresses the fence blocks on nodes that do not hold the group.
type Guard string

// The values of Guard.
const (
	GuardAll Guard = ""    // all traffic
	GuardARP Guard = "arp" // only ARP and neighbour discovery replies
)

// QuorumLoss selects what happens to a group on nodes that have lost quorum.
type QuorumLoss string

// The values of QuorumLoss.
const (
	QuorumLossRelease QuorumLoss = ""     // release the addresses
	QuorumLossVRRP    QuorumLoss = "vrrp" // elect a holder by VRRP within the partition
)

// PriorityOn returns a node's configured priority. A node with priority 0 never holds the group.
func (g *Group) PriorityOn(node string) int {
	if p, ok := g.Priorities[node]; ok {
		return p
	}
	return g.Priority
}

// Allows reports whether the specification allows a node to hold the group. It returns false for a witness and for nil.
func (g *Group) Allows(n *Node) bool { return n != nil && !n.IsWitness() && g.Excludes(n) == "" }

// Excludes returns why the specification bars a node from holding the group, or "" if it does not.
func (g *Group) Excludes(n *Node) string {
	if g.PriorityOn(n.Name) == 0 {
		return "its priority is 0"
	}
	if len(g.Nodes) > 0 && !slices.Contains(g.Nodes, n.Name) {
		return "the group's `nodes` do not name it"
	}
	if len(g.Selector) == 0 { // Skip the allocation below in the common case.
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(g.Selector)) {
		if got, want := n.Labels[key], g.Selector[key]; got != want {
			return fmt.Sprintf("its label %s is %q, but the group selects %s: %s", key, got, key, want)
		}
	}
	return ""
}

// NeedsConflictProbe reports whether a node must verify that no other host uses an address before serving it. VRRP
// groups are exempt, because they share their addresses by design.
func (g *Group) NeedsConflictProbe() bool { return g.Probe && g.VRRP == nil }

// FallsBack reports whether nodes without quorum elect a holder for the group by VRRP.
func (g *Group) FallsBack() bool { return g.OnQuorumLoss == QuorumLossVRRP }

// ResetsConnections reports whether a group's connections end with a change of the holder. With `guard: arp`, a host keeps handling
// packets for the addresses after a move, so its connections can continue. g may be nil.
func (g *Group) ResetsConnections() bool {
	return g != nil && !g.KeepConnections && g.Guard != GuardARP
}

// UsesInterface reports whether the group has an address on an interface.
func (g *Group) UsesInterface(iface string) bool {
	return slices.ContainsFunc(g.Addresses, func(address Address) bool { return address.Interface == iface })
}

// IPs returns the group's addresses without prefix lengths, in specification order.
func (g *Group) IPs() []netip.Addr {
	ips := make([]netip.Addr, len(g.Addresses))
	for i, a := range g.Addresses {
		ips[i] = a.Prefix.Addr()
	}
	return ips
}

// Advertised returns the addresses that the group's VRRP advertisements list, in specification order.
func (g *Group) Advertised() []netip.Addr {
	ips := g.IPs()
	if g.VRRP == nil {
		return ips
	}
	return slices.DeleteFunc(ips, func(ip netip.Addr) bool { return slices.Contains(g.VRRP.Excluded, ip) })
}

// Address is one virtual IP.
type Address struct {
	Prefix    netip.Prefix `json:"address" yaml:",alone"` // includes the host part: 192.168.1.100/24
	Interface string       `json:"interface"`
	Label     string       `json:"label,omitempty"` // IPv4 only; at most 15 bytes, starting with the interface name

	Peer          netip.Addr `json:"peer,omitzero"`           // remote end of a point-to-point link
	Broadcast     netip.Addr `json:"broadcast,omitzero"`      // IPv4 only
	Scope         string     `json:"scope,omitempty"`         // IPv4 only: link, host, site or a number; empty is global
	NoPrefixRoute bool       `json:"noprefixroute,omitempty"` // do not add a connected route
	PreferredLft  string     `json:"preferred_lft,omitempty"` // set if not the family's default: 0 (IPv4), forever (IPv6)
}

// Unique returns the key under which the address must be unique in the cluster. For an IPv6 link-local address the key
// includes the interface as its zone, so that every link can have its own fe80::1.
func (a Address) Unique() netip.Addr {
	ip := a.Prefix.Addr()
	if ip.Is6() && ip.IsLinkLocalUnicast() {
		return ip.WithZone(a.Interface)
	}
	return ip
}

// VRRP configures a group that shares its addresses with external VRRP routers, to which the cluster appears as a
// single router. Advertisements are sent on the group's interface. The group's Preempt and PreemptDelay also govern
// preemption of an external master.
type VRRP struct {
	RouterID  uint8         `json:"virtual_router_id"` // 1..255
	Version   uint8         `json:"version"`           // 2 or 3
	AdvertInt time.Duration `json:"advert_int"`        // whole seconds in version 2, centiseconds in version 3
	AuthPass  string        `json:"auth_pass,omitempty"`
	// Priority is the advertised priority, 1..255. If it is 0, the group's highest priority on any node is used.
	Priority int `json:"priority,omitempty"`
	// UnicastPeers switches from multicast to unicast advertisements. Each node skips its own address.
	UnicastPeers []netip.Addr `json:"unicast_peers,omitempty"`
	// MinTTL is the lowest TTL accepted from unicast peers. 255 rejects routed packets, and 0 accepts all.
	MinTTL uint8 `json:"min_ttl,omitempty"`
	// Excluded lists addresses of the group that advertisements omit.
	Excluded []netip.Addr `json:"excluded,omitempty"`
	// ChecksumAsV2 computes the VRRPv3 checksum for IPv4 without a pseudo-header. RFC 9568 specifies this, but
	// keepalived does it only on request.
	ChecksumAsV2 bool `json:"v3_checksum_as_v2,omitempty"`
	// VirtualMAC puts the group's addresses on a macvlan with the protocol's MAC address (RFC 9568 section 7.3).
	VirtualMAC bool `json:"virtual_mac,omitempty"`
	// VirtualMACName names the macvlan. If it is empty, the name is vrrp.VRID or vrrp6.VRID, as with keepalived.
	VirtualMACName string `json:"virtual_mac_name,omitempty"`
}

// Notify lists the scripts that run when a node's role for a group changes. The roles are keepalived's: MASTER holds
// the group, BACKUP is healthy, FAULT has a failed check or link, and STOP is no longer involved. Any runs on every transition.
type Notify struct {
	Master  *ScriptCheck  `json:"master,omitempty"`
	Backup  *ScriptCheck  `json:"backup,omitempty"`
	Fault   *ScriptCheck  `json:"fault,omitempty"`
	Stop    *ScriptCheck  `json:"stop,omitempty"`
	Any     *ScriptCheck  `json:"any,omitempty"`
	Timeout time.Duration `json:"timeout"` // for each script
}

// Scripts returns all of the group's scripts by their keys in the specification.
func (g *Group) Scripts() map[string]*ScriptCheck {
	all := map[string]*ScriptCheck{}
	for key, script := range g.Notify.Scripts() {
		all["notify."+key] = script
	}
	if g.Attach != nil {
		all["attach"] = g.Attach.Script()
	}
	if g.Prepare != nil {
		all["prepare"] = g.Prepare.Script()
	}
	if g.Release != nil {
		all["release"] = g.Release.Script()
	}
	return all
}

// Scripts returns the configured scripts by key. It returns nil for a nil Notify.
func (n *Notify) Scripts() map[string]*ScriptCheck {
	if n == nil {
		return nil
	}
	all := map[string]*ScriptCheck{"master": n.Master, "backup": n.Backup, "fault": n.Fault, "stop": n.Stop, "any": n.Any}
	maps.DeleteFunc(all, func(_ string, s *ScriptCheck) bool { return s == nil })
	return all
}

// DefaultDamping is the damping time of a group that does not set one.
const DefaultDamping = time.Minute
