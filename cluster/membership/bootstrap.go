package membership

import (
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/spec"
	"vipd/cluster/trust"
)

// BootstrapConfig says how a host enters a cluster without a command: through the `cluster` section of its node file,
// or a token.
type BootstrapConfig struct {
	Token  string       // as printed by `vipctl token`, or empty
	Hosts  []netip.Addr // the initial members, sorted; nil without a `cluster` section
	Secret trust.Secret
	// Specification reads the cluster's first specification. It is nil if the node file names none.
	Specification func() (spec.Spec, error)
}

// DiscoveryResult is what a listed host responded.
type DiscoveryResult struct {
	Cluster string       // the ID of the host's cluster, or empty if it has none
	Hosts   []netip.Addr // the host's own list, if it has no cluster
	Rotated bool         // the host has a newer secret than this one
	Problem string       // why the host did not respond, or empty
}

// BootstrapDecision is the next step for a host without a cluster. If it neither joins nor creates one, Waits says
// what is missing.
type BootstrapDecision struct {
	Join  string // the ID of the cluster to join
	Found bool
	Waits []string
}

// DecideBootstrap returns the next step for the host self, given the responses of the other listed hosts.
//
// Only the first listed host ever creates a cluster, and only after all others have confirmed that they are new and
// have the same list. Once any host is a member, nobody creates another. So there is exactly one cluster, in whatever
// order hosts start, fail or lose their disks.
func DecideBootstrap(self netip.Addr, hosts []netip.Addr, answers map[netip.Addr]DiscoveryResult) BootstrapDecision {
	if cluster, other := clusterOf(hosts, answers); cluster != "" {
		if other != "" {
			return BootstrapDecision{Waits: []string{fmt.Sprintf("one cluster instead of two: the listed hosts belong to %s and %s; "+
				"run `vipctl leave` on the hosts of one of them", cluster, other)}}
		}
		if slices.ContainsFunc(hosts, func(host netip.Addr) bool { return answers[host].Cluster == cluster && answers[host].Rotated }) {
			return BootstrapDecision{Waits: []string{"the cluster's current secret: the one in the node file was rotated; join with a token instead: " +
				"`vipctl token` on a member, `vipctl join -` here"}}
		}
		return BootstrapDecision{Join: cluster}
	}
	var d BootstrapDecision
	for _, host := range hosts {
		a := answers[host]
		switch {
		case host == self:
		case a.Problem != "":
			d.Waits = append(d.Waits, fmt.Sprintf("%s (%s)", host, a.Problem))
		case !slices.Equal(a.Hosts, hosts):
			d.Waits = append(d.Waits, fmt.Sprintf("%s (its node file lists other members: %v)", host, a.Hosts))
		}
	}
	switch {
	case len(d.Waits) > 0:
	case !slices.Contains(hosts, self):
		d.Waits = []string{fmt.Sprintf("%s to create the cluster, since this host's address %s is not listed", hosts[0], self)}
	case self == hosts[0]:
		d.Found = true
	default:
		d.Waits = []string{fmt.Sprintf("%s to create the cluster", hosts[0])}
	}
	return d
}

// clusterOf returns the cluster that the hosts belong to, and a second one if they disagree. Of several generations of
// one cluster, only the newest counts.
func clusterOf(hosts []netip.Addr, answers map[netip.Addr]DiscoveryResult) (cluster, other string) {
	for _, host := range hosts {
		id := answers[host].Cluster
		switch {
		case id == "" || id == cluster || Supersedes(cluster, id):
		case cluster == "" || Supersedes(id, cluster):
			cluster = id
		default:
			other = id
		}
	}
	return cluster, other
}

// MayServe reports whether more than half of the listed hosts are members, which the cluster waits for before it
// applies their specification. Two clusters with the same list can therefore never serve the same addresses.
func MayServe(hosts, members []netip.Addr) bool {
	n := 0
	for _, host := range hosts {
		if slices.Contains(members, host) {
			n++
		}
	}
	return 2*n > len(hosts)
}
