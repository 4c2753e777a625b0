package health

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/check"
	"vipd/cluster/condition"
	"vipd/cluster/trust"
	"vipd/vrrp"
)

// Report is what a node reports about itself to all others.
type Report struct {
	Disk           Disk                    `json:"disk,omitzero"`             // its data directory, and where its log ends
	Applied        uint64                  `json:"applied"`                   // index of its state
	Holds          map[string]uint64       `json:"holds,omitempty"`           // groups of which it has at least one address, with the serials it has them by
	Guarded        uint64                  `json:"guarded"`                   // index of the specification whose addresses its fence guards; it has no others
	Conditions     []condition.Condition   `json:"conditions,omitempty"`      // problems that are only displayed
	Paused         bool                    `json:"paused,omitempty"`          // it knows that moves are paused
	CommandVersion int                     `json:"command_version,omitempty"` // newest version of commands that it reads
	Unfit          string                  `json:"unfit,omitempty"`           // why it should hold nothing
	Stopping       bool                    `json:"stopping,omitempty"`        // it is unfit because its daemon stops, or the node leaves
	Interfaces     map[string]string       `json:"interfaces,omitempty"`      // by interface that groups use: why it is unusable; "" if it is usable
	Degraded       map[string]DegradedLink `json:"degraded,omitempty"`        // by interface: missing links below it
	GroupProblems  map[string]string       `json:"group_problems,omitempty"`  // by group: why it cannot hold it
	Refused        map[string]string       `json:"refused,omitempty"`         // by group: what its kernel refused
	VRRPMismatches map[string]string       `json:"vrrp_mismatches,omitempty"` // by group that it holds: how a VRRP router outside is set up differently
	NoTraffic      map[string]int          `json:"no_traffic,omitempty"`      // by interface that has received nothing since it got its carrier: seconds since then
	Claimed        map[string]string       `json:"claimed,omitempty"`         // by address that it holds: who else claims it
	InUse          map[string]string       `json:"in_use,omitempty"`          // by new address that it would hold: who has it, see Reports.HostOf
	MACs           []net.HardwareAddr      `json:"macs,omitempty"`            // of its interfaces, see hardwareAddresses
	NoIPv6         []string                `json:"no_ipv6,omitempty"`         // interfaces with IPv6 addresses on which IPv6 is off
	Ports          map[string]string       `json:"ports,omitempty"`           // by interface that is a port: its bridge or bond
	Routers        map[string]RouterStatus `json:"routers,omitempty"`         // by group: its virtual router here
	Checks         map[string]check.Status `json:"checks,omitempty"`          // by check: its result here
	ScriptProblems map[string]string       `json:"script_problems,omitempty"` // by group: what its notify scripts failed with
	RouteProblems  map[string]string       `json:"route_problems,omitempty"`  // by group: which routes and rules are missing
	Flaps          []string                `json:"flaps,omitempty"`           // groups that it lost too often to be preferred for them
	UDPUnreachable []string                `json:"udp_unreachable,omitempty"` // live nodes whose datagrams do not reach it
	// UnheardOn has, by interface on which it listens for other members, the members that it does not hear there.
	MissingHellos map[string][]string `json:"missing_hellos,omitempty"`
	IsolatedOn    []string            `json:"isolated_on,omitempty"` // interfaces on which it and the others do not hear each other
	// Networks has, by interface that groups use, the networks of the host's own addresses.
	Networks map[string][]netip.Prefix `json:"networks,omitempty"`
	// Unanswered has the addresses of other holders for which it gets no answer. Unreached has, by group, what others said
	// while it held the group and they got no answer.
	FailedProbes map[netip.Addr]ProbeFailure `json:"failed_probes,omitempty"`
	Blackholed   map[string]Blackhole        `json:"blackholed,omitempty"`
	// Unattached says, by group that it holds, why the network around the hosts may not send the group to it, see [state.Group.Attach].
	AttachFailed map[string]AttachFailure `json:"attach_failed,omitempty"`
	// Away is for how long no majority of the voters answered it, if one has begun to answer a moment ago.
	QuorumLostFor time.Duration `json:"quorum_lost_for,omitempty"`
	// Unreachable are live nodes that it cannot connect to.
	TCPUnreachable []string `json:"tcp_unreachable,omitempty"`
	// Gateways are the next hops of its default routes.
	Gateways         []netip.Addr     `json:"gateways,omitempty"`
	ForeignAddresses []ForeignAddress `json:"foreign_addresses,omitempty"` // virtual addresses that another program put on its host
	Unfenced         bool             `json:"unfenced,omitempty"`          // its kernel does not enforce the lease
	FenceRemoved     bool             `json:"fence_removed,omitempty"`     // another program has just removed its fence, which it restores
	// Secret says which of the cluster's secrets it has; nil: none is being rotated.
	Secret *trust.KeyringReport `json:"secret,omitempty"`
	// Sources are the addresses by which VRRP routers know it: the sources of its adverts, and its own addresses among
	// unicast_peers.
	Sources []netip.Addr `json:"sources,omitempty"`
	// OtherVRRP says that another program on its host speaks VRRP. It is only looked for while groups do.
	OtherVRRP bool `json:"other_vrrp,omitempty"`

	// Outside has the checks that fail because of something outside the cluster, see failingEverywhere. Each node finds them out itself.
	Outside map[string]bool `json:"-"`
}

// ForeignAddress stands for the virtual addresses that another program put on an interface.
type ForeignAddress struct {
	Interface string       `json:"interface"`
	First     netip.Prefix `json:"first"`
	Count     int          `json:"count"`
	// VirtualMAC says that the interface has a MAC address of VRRP: it exists only for such addresses.
	VirtualMAC bool `json:"virtual_mac,omitempty"`
}

// Removal returns the command that takes the first address off the interface.
func (a ForeignAddress) Removal() string {
	if a.VirtualMAC {
		return "ip link delete " + a.Interface // a killed keepalived left it
	}
	return fmt.Sprintf("ip address delete %s dev %s", a.First, a.Interface)
}

// RouterStatus is the state of a group's virtual router.
type RouterStatus struct {
	Generation   uint64 `json:"n"` // of the assignment that it runs by
	State        string `json:"s"`
	WithoutLease bool   `json:"a,omitempty"` // it runs without a lease, by the quorum-loss fallback
	// The rest is left out if there are too many routers for one datagram.
	Since    time.Time         `json:"t,omitzero"`
	Priority uint8             `json:"p,omitempty"`
	Master   netip.Addr        `json:"m,omitzero"` // the node or router that has the addresses; zero: unknown
	Sent     uint64            `json:"o,omitempty"`
	Unsent   uint64            `json:"u,omitempty"`
	Received uint64            `json:"i,omitempty"`
	Dropped  map[string]uint64 `json:"d,omitempty"`
	// TakeoverIn and Missing let the next holder's router continue the wait of a BACKUP, see vrrp.Wait.
	TakeoverIn time.Duration `json:"w,omitempty"`
	Missing    bool          `json:"x,omitempty"`
}

// IsMaster reports whether the virtual router is master.
func (s RouterStatus) IsMaster() bool { return s.State == vrrp.Master.String() }

// Unattached is why the network around the hosts may not send a group to its holder.
type AttachFailure struct {
	Why    string    `json:"why"`
	Unsure bool      `json:"unsure,omitempty"` // it does not tell where it sends the group
	Since  time.Time `json:"since"`
}

// maxListed bounds how many entries a report has of problems that decide nothing.
const maxListed = 8

// FirstFew returns a copy of the first entries; nil if there are none.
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

// LinkProblem returns what is wrong with one of the node's interfaces that groups use; "" if all are well.
func (a Report) LinkProblem() string {
	for _, name := range slices.Sorted(maps.Keys(a.Interfaces)) {
		if problem := a.Interfaces[name]; problem != "" {
			return problem
		}
	}
	return ""
}
