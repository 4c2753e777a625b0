// Package bootstrap lets hosts whose node files have the same `cluster` section agree on who founds a cluster, and who joins
// it. [Decide] is the rule, and [Port] is where they ask each other.
//
// After a cluster has lost the majority of its voters for good, [DecideRecovery] says whether it may continue from one node:
// by which members answer, and how new their logs are.
package membership

import (
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/spec"
	"vipd/cluster/trust"
)

// Config says how a host gets into a cluster without a command: by the `cluster` section of its node file, or by a token.
type BootstrapConfig struct {
	Token  string       // as `vipctl token` prints it; empty: there is none
	Hosts  []netip.Addr // that found the cluster together, sorted; nil: there is no such section
	Secret trust.Secret
	// Specification reads what the cluster should serve at first; nil: nothing.
	Specification func() (spec.Spec, error)
}

// Answer is a listed host's answer.
type DiscoveryResult struct {
	Cluster string       // the ID of the cluster that it belongs to; empty: to none
	Hosts   []netip.Addr // in its own section, if it belongs to no cluster
	Rotated bool         // it has a newer secret than this host
	Problem string       // why there is no answer; empty: there is one
}

// Decision is what a host that belongs to no cluster does next. If it neither joins nor founds one, Waits says what is missing.
type BootstrapDecision struct {
	Join  string // the ID of a cluster
	Found bool
	Waits []string
}

// Decide decides for the host self by the answers of the other listed hosts.
//
// Only the first host of the list ever founds a cluster, and only after all others have said that they are new and have the same
// list. A host that belongs to a cluster says so, and then nobody founds another. So there is one cluster, whatever the order in
// which hosts start, fail and lose their disks.
func DecideBootstrap(self netip.Addr, hosts []netip.Addr, answers map[netip.Addr]DiscoveryResult) BootstrapDecision {
	if cluster, other := clusterOf(hosts, answers); cluster != "" {
		if other != "" {
			return BootstrapDecision{Waits: []string{fmt.Sprintf("one cluster instead of two: the listed hosts belong to %s and %s; run `vipctl leave` on the hosts of one of them", cluster, other)}}
		}
		if slices.ContainsFunc(hosts, func(host netip.Addr) bool { return answers[host].Cluster == cluster && answers[host].Rotated }) {
			return BootstrapDecision{Waits: []string{"the cluster's present secret: the one in the node file was replaced; let this host join with a token instead: " +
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
		d.Waits = []string{fmt.Sprintf("%s to found the cluster, since this host's address %s is not listed", hosts[0], self)}
	case self == hosts[0]:
		d.Found = true
	default:
		d.Waits = []string{fmt.Sprintf("%s to found the cluster", hosts[0])}
	}
	return d
}

// clusterOf returns the cluster that hosts belong to, and another one if they do not agree. After a recovery, only the newest
// generation of a cluster counts.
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

// MayServe reports whether a cluster may be given the specification of its hosts' node files: more than half of the listed hosts
// have to be members. So two clusters with one list never serve the same addresses, whatever else went wrong.
func MayServe(hosts, members []netip.Addr) bool {
	n := 0
	for _, host := range hosts {
		if slices.Contains(members, host) {
			n++
		}
	}
	return 2*n > len(hosts)
}
