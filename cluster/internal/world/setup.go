package world

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// Setup describes the initial state: hosts a, b, c and so on that form a cluster, and groups g1, g2 and so on with one
// address each.
type Setup struct {
	Hosts, Groups int
	Spec          string // a specification in YAML, in place of Groups
	Network       string // the network that the cluster uses; the default is the management network
	// Links lists the networks on which the hosts listen, if that is not just Network. A witness is only on Network.
	Links   [2]string
	Witness bool // the last host is an unprivileged witness behind NAT
	// WitnessRoundTrip is the distance between the witness and the hosts.
	WitnessRoundTrip time.Duration
	Seed             uint64 // for everything random
	LogBytes         int    // the log size that triggers a snapshot; 0 selects the daemon's default
	WithoutStatus    bool   // the daemons run without the status tier
	WithAdversary    bool   // see [World.Hijack]
}

func (s Setup) clusterNetwork() string { return cmp.Or(s.Network, managementNetwork) }

// specification returns the request that applies the initial specification.
func (s Setup) specification() api.ApplyRequest {
	if s.Spec == "" {
		return api.ApplyRequest{Groups: groupsOf(s)}
	}
	parsed, err := spec.Parse("the setup", []byte(s.Spec))
	if err != nil {
		panic(err)
	}
	return api.ApplyRequest{Groups: parsed.Groups, Checks: parsed.Checks}
}

// addressOf returns the address of the group with the given index. Group g1 has index 0.
func addressOf(group int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 1, byte(group + 1)}) }

// formedPriority is the initial priority of the groups.
const formedPriority = 100

// groupsOf returns the groups that Setup.Groups counts.
func groupsOf(s Setup) []state.Group {
	var groups []state.Group
	for i := range s.Groups {
		groups = append(groups, state.Group{
			Name: fmt.Sprintf("g%d", i+1), Interface: serviceNetwork, Priority: formedPriority,
			Addresses: []state.Address{{Prefix: netip.PrefixFrom(addressOf(i), 24), Interface: serviceNetwork}},
		})
	}
	return groups
}
