package health

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/core/link"
	"vipd/vrrp"
)

// Report is what a node tells all other members about itself. A Report is immutable once it has been composed: its maps
// and slices are shared between goroutines.
type Report struct {
	// Incarnation identifies the process that reports. It travels in the header of the datagram.
	Incarnation string `json:"-"`
	// Applied is the index of the node's replicated state.
	Applied uint64 `json:"applied"`
	// KnownLosses is one more than the generation of the node's newest [state.Loss] in that state.
	KnownLosses uint64 `json:"known_losses,omitempty"`
	// Paused is set if moves are paused in the node's state.
	Paused bool `json:"paused,omitempty"`
	// StartupWait is set while the node would grant no address as a voter. Only the node knows how long that lasts.
	StartupWait bool `json:"startup_wait,omitempty"`

	// What the node serves.

	// SpecIndex identifies the specification that the node has acted on. Holds and InUse refer to that one.
	SpecIndex uint64 `json:"spec_index,omitempty"`
	// Holds maps each group of which the node has at least one address to the generation of its assignment.
	Holds map[string]uint64 `json:"holds,omitempty"`
	// Released maps each group that the node has just handed over to the time since then.
	Released map[string]time.Duration `json:"released,omitempty"`
	// Scripts has the groups that are waiting for something on the node: "release", or one of the constants below.
	Scripts map[string]string `json:"scripts,omitempty"`
	// Routers has the node's virtual routers, by group.
	Routers map[string]RouterStatus `json:"routers,omitempty"`
	// NoOutsideMaster lists, sorted, the other groups for which the node knows that no router outside the cluster is MASTER.
	NoOutsideMaster []string `json:"no_outside_master,omitempty"`

	// Fitness. See [Report.Health] for the effect of these fields on placement.

	// Unfit is why the node should hold no group at all. Stopping is set if the reason is a shutdown or a leave.
	Unfit    string `json:"unfit,omitempty"`
	Stopping bool   `json:"stopping,omitempty"`
	Disk     Disk   `json:"disk,omitzero"`
	// Checks has the status of the node's health checks, by name.
	Checks map[string]check.Status `json:"checks,omitempty"`
	// GroupProblems has the reason for each group that the node cannot hold.
	GroupProblems map[string]string `json:"group_problems,omitempty"`
	// Avoided has the reason for each group for which the node is the last choice, such as a failed prepare script.
	Avoided map[string]string `json:"avoided,omitempty"`
	// Refused has the reason for each group that any other node should take over: the kernel refused an address,
	// a service check fails, or the attach script keeps failing.
	Refused map[string]string `json:"refused,omitempty"`
	// Untested lists the groups in Avoided and Refused that failed when the node last held them, and may work there by now.
	Untested []string `json:"untested,omitempty"`
	// FailsOnLoopback lists the groups in Untested whose service is failing on the node's loopback address right now.
	FailsOnLoopback []string `json:"fails_on_loopback,omitempty"`
	// Defers has the reason for each group that the node does not take yet; see shared_fault.go.
	Defers map[string]string `json:"defers,omitempty"`
	// Flaps lists the groups that the node has lost too often to be preferred for them.
	Flaps []string `json:"flaps,omitempty"`
	// Blackholed has the groups that were unreachable while the node held them.
	Blackholed map[string]Blackhole `json:"blackholed,omitempty"`

	// The interfaces that groups use. The maps are keyed by interface name.

	// Interfaces has an entry for each of them: the reason why it is unusable, or "".
	Interfaces map[string]string `json:"interfaces,omitempty"`
	// InterfaceMACs has their MAC addresses.
	InterfaceMACs map[string]string `json:"interface_macs,omitempty"`
	// Networks has the networks of the host's own addresses.
	Networks map[string][]netip.Prefix `json:"networks,omitempty"`
	// Degraded has the interfaces on a bond that has lost a link.
	Degraded map[string]DegradedLink `json:"degraded,omitempty"`
	// NoTraffic has the interfaces that have received nothing since they got their carrier, with the seconds since
	// then.
	NoTraffic map[string]int `json:"no_traffic,omitempty"`
	// NoUplink has the interfaces on a bridge whose uplinks are down, with the reason. IsolatedOn has them too.
	NoUplink map[string]string `json:"no_uplink,omitempty"`
	// JustFailed lists the interfaces whose failure does not count against the holder of a sticky group yet.
	JustFailed []string `json:"just_failed,omitempty"`
	// NoIPv6 lists the interfaces that groups need for IPv6, but on which it is disabled.
	NoIPv6 []string `json:"no_ipv6,omitempty"`
	// Ports maps each interface that is a port of a bridge or bond to that master.
	Ports map[string]string `json:"ports,omitempty"`

	// How other hosts recognize the node.

	// MACs has the MAC addresses of the host's interfaces, 16 at most.
	MACs []net.HardwareAddr `json:"macs,omitempty"`
	// Sources has the addresses by which VRRP routers know the node: the sources of its advertisements, and its own
	// addresses among unicast_peers.
	Sources []netip.Addr `json:"sources,omitempty"`
	// OtherVRRP is set if a group uses VRRP and another program on the host does too, possibly from the same address.
	OtherVRRP bool `json:"other_vrrp,omitempty"`
	// Gateways has the next hops of the host's default routes.
	Gateways []netip.Addr `json:"gateways,omitempty"`

	// Connectivity, as measured by package probe.

	// LinkedFrom has those of the node's addresses from which a link leads to a peer. It is empty if the node has only one.
	LinkedFrom []netip.Addr `json:"linked_from,omitempty"`
	// Frames has an entry for each interface on which the node receives datagrams in frames. The value is true if it needs them
	// because it listens on no address there, and false if only a peer does.
	Frames map[string]bool `json:"frames,omitempty"`
	// DeadLinks lists the links that fail while another one to the same peer works.
	DeadLinks []link.Status `json:"dead_links,omitempty"`
	// UDPUnreachable lists the live peers whose datagrams do not reach the node.
	UDPUnreachable []string `json:"udp_unreachable,omitempty"`
	// Returned lists the members that could register with the node, but that the log does not have as running.
	Returned []string `json:"returned,omitempty"`
	// TCPUnreachable lists the live peers that the node cannot connect to.
	TCPUnreachable []string `json:"tcp_unreachable,omitempty"`
	// RoutedThrough maps each peer that the node reaches through a virtual IP to the group of that address.
	RoutedThrough map[string]string `json:"routed_through,omitempty"`
	// MissingHellos has an entry for each interface on which the node exchanges hellos. The entry lists the peers whose
	// hellos do not arrive.
	MissingHellos map[string][]string `json:"missing_hellos,omitempty"`
	// LateHellos has, by interface, the peers whose latest hello is overdue, but which do not count as missing yet.
	LateHellos map[string][]string `json:"late_hellos,omitempty"`
	// LossyHellos has, by interface, the peers of whose hellos some were lost in the last five seconds. The value is false if
	// all were.
	LossyHellos map[string]map[string]bool `json:"lossy_hellos,omitempty"`
	// LosesFrames lists the interfaces that keep losing the hellos of all peers.
	LosesFrames []string `json:"loses_frames,omitempty"`
	// BadCables lists the interfaces on which the node keeps losing frames while its peers lose none.
	BadCables []string `json:"bad_cables,omitempty"`
	// NeighborTests has an entry for each interface on which the node, or a peer that it helps, may be isolated.
	NeighborTests map[string]NeighborTest `json:"neighbor_tests,omitempty"`
	// IsolatedOn maps each interface on which the node is isolated to the time since the interface last worked.
	IsolatedOn map[string]time.Duration `json:"isolated_on,omitempty"`
	// FailedProbes has the virtual IPs of other nodes that do not reply to this one.
	FailedProbes map[netip.Addr]ProbeFailure `json:"failed_probes,omitempty"`
	// QuorumLostFor is the duration of a loss of quorum that has just ended. It is zero at all other times.
	QuorumLostFor time.Duration `json:"quorum_lost_for,omitempty"`
	// NoLease is set while the node has no quorum. Its peers cannot tell, because they may still receive its renewals.
	NoLease bool `json:"no_lease,omitempty"`

	// Problems that do not affect placement.

	// Conditions has the problems that are only displayed.
	Conditions []condition.Condition `json:"conditions,omitempty"`
	// ScriptDigests identifies the text of each prepare and check script, by path.
	ScriptDigests map[string]string `json:"script_digests,omitempty"`
	// InUse maps each new address that the node should hold, but another host has, to that host (see [Cluster.HostOf]).
	InUse map[string]string `json:"in_use,omitempty"`
	// ServiceFailures has the groups whose service did not work while the node held them.
	ServiceFailures map[string]ServiceFailure `json:"service_failures,omitempty"`
	// AttachFailed has the groups that the node holds and that may not be routed to it. See [state.Group.Attach].
	AttachFailed map[string]AttachFailure `json:"attach_failed,omitempty"`
}

// What a group can wait for, besides its release script.
const (
	Preparing    = "prepare"
	AwaitingLog  = "log"
	CheckingUnit = "check" // The unit may be running already.
	StartingUnit = "start"
	StoppingUnit = "stop"
)

// IsChangingUnit reports whether systemd is starting or stopping a group's service on the node.
func (r Report) IsChangingUnit(group string) bool {
	return slices.Contains([]string{CheckingUnit, StartingUnit, StoppingUnit}, r.Scripts[group])
}

// IsAttaching reports whether the node is waiting for the network to route a group to it.
func (r Report) IsAttaching(group string) bool { return r.AttachFailed[group].IsMoving }

// Disk describes the disk of a node's data directory.
type Disk struct {
	// Write is roughly how long a durable write takes.
	Write time.Duration `json:"write,omitempty"`
	// NearlyFull is set if less than storage.MinFreeSpace is available.
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Hangs is set if a write has not returned for some seconds. The node applies no commands in the meantime.
	Hangs bool `json:"hangs,omitempty"`
}

// DegradedLink describes a bond that has lost links but still works.
type DegradedLink struct {
	Link    string `json:"link"`    // the bond, which may be below a VLAN or a bridge
	Missing int    `json:"missing"` // the number of unusable links
	Why     string `json:"why"`
}

// RouterStatus is the state of a group's virtual router.
type RouterStatus struct {
	Generation   uint64 `json:"n"` // of the group's assignment; earlier releases need it in a rolling upgrade
	State        string `json:"s"`
	WithoutLease bool   `json:"a,omitempty"` // it runs because of on_quorum_loss
	// The remaining fields are omitted if there are too many routers for one datagram.
	Since    time.Time         `json:"t,omitzero"`
	Priority uint8             `json:"p,omitempty"`
	Master   netip.Addr        `json:"m,omitzero"` // zero if the master is unknown
	Sent     uint64            `json:"o,omitempty"`
	Unsent   uint64            `json:"u,omitempty"`
	Received uint64            `json:"i,omitempty"`
	Dropped  map[string]uint64 `json:"d,omitempty"`
	Missing  bool              `json:"x,omitempty"` // see [vrrp.Machine.MissesAdvert]
}

// IsMaster reports whether the virtual router is master.
func (s RouterStatus) IsMaster() bool { return s.State == vrrp.Master.String() }

// AttachFailure is why the provider's network may not route a group to its holder.
type AttachFailure struct {
	Why    string `json:"why"`
	Unsure bool   `json:"unsure,omitempty"` // the script could not find out where the group is routed
	// IsMoving is set if nothing has failed, and the holder is merely waiting for the network.
	IsMoving bool      `json:"moving,omitempty"`
	Since    time.Time `json:"since"`
	// For is the time from Since until the report was composed. Unlike Since, it does not depend on synchronized
	// clocks.
	For time.Duration `json:"for,omitempty"`
}

// maxListed limits the problems of one kind in a report, where they do not affect placement.
const maxListed = 8

// FirstFew returns a copy of the first eight entries of a map, in the order of their keys. It returns nil for an empty
// map.
func FirstFew[T any](all map[string]T) map[string]T {
	if len(all) == 0 {
		return nil
	}
	first := map[string]T{}
	for _, name := range slices.Sorted(maps.Keys(all))[:min(maxListed, len(all))] {
		first[name] = all[name]
	}
	return first
}

// LinkProblem returns why one of the interfaces that groups use is unusable, or "" if all are usable.
func (r Report) LinkProblem() string {
	for _, name := range slices.Sorted(maps.Keys(r.Interfaces)) {
		if problem := r.Interfaces[name]; problem != "" {
			return problem
		}
	}
	return ""
}
