package membership

import (
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/core/trust"
	"vipd/cluster/spec"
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

// DiscoveryResult is the response of a listed host.
type DiscoveryResult struct {
	Cluster string       // the ID of the host's cluster, or empty if it has none
	Hosts   []netip.Addr // the host's own list, if it has no cluster
	Rotated bool         // the host has a newer secret than this one
	Problem string       // why the host did not respond, or empty
}

// BootstrapDecision is the next step for a host without a cluster. If it neither joins nor creates one, Waits says
// what is missing.
type BootstrapDecision struct {
	Join   string // the ID of the cluster to join
	Create bool   // create a new cluster
	Waits  []string
}

// DecideBootstrap returns the next step for the host self, given the responses of the other listed hosts.
//
// Only the first listed host ever creates a cluster, and only after all others have confirmed that they are new and
// have the same list. Once any host is a member, no host creates another. So there is exactly one cluster, in whatever
// order hosts start, fail or lose their disks.
func DecideBootstrap(self netip.Addr, hosts []netip.Addr, responses map[netip.Addr]DiscoveryResult) BootstrapDecision {
	cluster, other := clusterOf(hosts, responses)
	hasNewerSecret := func(host netip.Addr) bool { return responses[host].Cluster == cluster && responses[host].Rotated }
	switch {
	case other != "":
		return waitFor("one cluster instead of two: the listed hosts belong to %s and %s; "+
			"run `vipctl leave` on the hosts of one of them", cluster, other)
	case cluster != "" && slices.ContainsFunc(hosts, hasNewerSecret):
		return waitFor("the cluster's current secret: the one in the node file was rotated; " +
			"join with a token instead: `vipctl token` on a member, `vipctl join -` here")
	case cluster != "":
		return BootstrapDecision{Join: cluster}
	}

	var missing []string
	for _, host := range hosts {
		response := responses[host]
		switch {
		case host == self:
		case response.Problem != "":
			missing = append(missing, fmt.Sprintf("%s (%s)", host, response.Problem))
		case !slices.Equal(response.Hosts, hosts):
			missing = append(missing, fmt.Sprintf("%s (its node file lists other members: %v)", host, response.Hosts))
		}
	}
	switch {
	case len(missing) > 0:
		return BootstrapDecision{Waits: missing}
	case !slices.Contains(hosts, self):
		return waitFor("%s to create the cluster, since this host's address %s is not listed", hosts[0], self)
	case self != hosts[0]:
		return waitFor("%s to create the cluster", hosts[0])
	}
	return BootstrapDecision{Create: true}
}

func waitFor(format string, args ...any) BootstrapDecision {
	return BootstrapDecision{Waits: []string{fmt.Sprintf(format, args...)}}
}

// clusterOf returns the cluster that the hosts belong to, and a second one if they disagree. Of several generations of
// one cluster, only the newest counts.
func clusterOf(hosts []netip.Addr, responses map[netip.Addr]DiscoveryResult) (cluster, other string) {
	for _, host := range hosts {
		id := responses[host].Cluster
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
