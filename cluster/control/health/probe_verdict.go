package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
)

// A holder cannot tell whether clients reach its virtual IPs. A switch may drop packets that do not come from the
// host's own address, and a hypervisor may drop frames from an unknown MAC address. So other nodes probe the addresses
// (package probe). This file decides who probes, and what follows from the results.

// probersPerAddress is how many nodes probe an address. If only one of them fails, the fault may be its own.
const probersPerAddress = 2

// ProbeFailureThreshold is how many probes in a row must fail before the failure is reported. That takes longer than the
// timeout of the hellos, so the prober knows by then whether the holder is isolated altogether.
const ProbeFailureThreshold = 3

// ProbeResult says in which way the probes of a virtual IP fail.
type ProbeResult string

const (
	// Dropped means that the address does not reply, although the holder is reachable on the same network.
	Dropped ProbeResult = "dropped"
	// OtherHost means that a host outside the cluster replies instead of the holder.
	OtherHost ProbeResult = "other_host"
	// PingsDropped means that the address replies to ARP or neighbour discovery but not to pings, although it used to
	// or the holder's own address does. Clients may still be served, because a firewall may drop only pings.
	PingsDropped ProbeResult = "pings_dropped"
	// HolderUnreachable means that the prober cannot reach the holder on that network, or loses frames on the way.
	// The prober's own link may be at fault, so this result does not count against the holder.
	HolderUnreachable ProbeResult = "holder_unreachable"
)

// ProbeFailure is one node's finding that the probes of a virtual IP fail.
type ProbeFailure struct {
	Holder string      `json:"holder"`
	Since  time.Time   `json:"since"` // of the first failed probe, by the prober's wall clock
	Result ProbeResult `json:"result"`
	By     string      `json:"by,omitempty"` // the MAC address of an OtherHost
	// DetectionTime is the time from the last successful probe to the first report of the failure.
	DetectionTime time.Duration `json:"detection_time,omitempty"`
}

// Probers returns the nodes that probe the holder's addresses on an interface. Every node computes the same list from
// the current reports.
//
// Only nodes that exchange hellos on the interface qualify; the others cannot send there, or must not. A node that is
// known to be cut off does not qualify either, because its failures would say nothing about the holder. Neither does one
// that exchanges no reports with the holder.
//
// Nodes that receive the holder's hellos are preferred. If there are none, the network may not pass hellos, and nodes
// that receive no hellos at all probe instead. A node that receives only the hellos of others is on a different network.
func Probers(view *state.State, reports map[string]Report, iface, holder string) []string {
	// The candidates start after the holder and wrap around, which spreads the work over all nodes.
	names := slices.Sorted(maps.Keys(reports))
	start, _ := slices.BinarySearch(names, holder)
	names = slices.Concat(names[start:], names[:start])
	canProbe := func(name string) bool {
		_, listens := reports[name].MissingHellos[iface]
		hasNetwork := reports[name].Interfaces[iface] == "" && reports[name].IsolatedOn[iface] == 0
		exchangesReports := canExchangeReports(name, reports[name], holder, reports[holder])
		return name != holder && listens && hasNetwork && exchangesReports && view.Nodes[name].Live()
	}
	nearHolder := func(name string) bool { return ReceivesHellos(reports, iface, name, holder) }
	alone := func(name string) bool {
		return !slices.ContainsFunc(names, func(peer string) bool { return ReceivesHellos(reports, iface, name, peer) })
	}
	var probers []string
	for _, qualifies := range []func(string) bool{nearHolder, alone} {
		for _, isWitness := range []bool{false, true} {
			for _, name := range names {
				if len(probers) < probersPerAddress && canProbe(name) && view.Nodes[name].IsWitness() == isWitness && qualifies(name) {
					probers = append(probers, name)
				}
			}
		}
		if len(probers) > 0 {
			break
		}
	}
	return probers
}

// canExchangeReports reports whether the datagrams of two nodes reach each other, according to their reports.
func canExchangeReports(a string, ofA Report, b string, ofB Report) bool {
	return !slices.Contains(ofA.UDPUnreachable, b) && !slices.Contains(ofB.UDPUnreachable, a)
}

// MayBeUnaware reports whether a prober may not be receiving a holder's reports. It then does not probe that holder's
// addresses, so its lack of failures is no sign that they are reachable.
func MayBeUnaware(report Report, holder string) bool {
	return report.NoLease || slices.Contains(report.UDPUnreachable, holder)
}

// ProbeVerdict combines the results of all probers for a group of which some address fails its probes.
type ProbeVerdict struct {
	ProbeFailure                    // as reported by the first of FailedProbers
	Address           state.Address // the address that the fewest probers reach
	FailedProbers     []string
	SuccessfulProbers []string
	BlackholedOn      []string // other nodes on which the group was unreachable earlier
}

// AllFailed reports whether no prober reaches the address. It returns false for a nil verdict.
func (v *ProbeVerdict) AllFailed() bool { return v != nil && len(v.SuccessfulProbers) == 0 }

// IsBlackholed reports whether no prober reaches the address although the holder itself is reachable.
func (v *ProbeVerdict) IsBlackholed() bool { return v.AllFailed() && v.Result == Dropped }

// String names the address and the nodes whose probes fail.
func (v *ProbeVerdict) String() string {
	return fmt.Sprintf("%s got no reply from %s", strings.Join(v.FailedProbers, " and "), v.Address.Prefix.Addr())
}

// ProbeVerdicts returns a verdict for each group that some prober cannot reach on its assigned holder.
func ProbeVerdicts(view *state.State, reports map[string]Report) map[string]*ProbeVerdict {
	verdicts := map[string]*ProbeVerdict{}
	for _, report := range reports {
		for ip, failure := range report.FailedProbes {
			group := view.GroupOf(ip)
			if group == nil || verdicts[group.Name] != nil || view.Assignments[group.Name].Holder != failure.Holder {
				continue
			}
			if verdict := verdictOf(view, reports, group, failure.Holder); verdict != nil {
				verdict.BlackholedOn = blackholedOn(reports, group.Name, failure.Holder)
				verdicts[group.Name] = verdict
			}
		}
	}
	return verdicts
}

// verdictOf returns the verdict on the group's worst address, or nil if no probe is known to fail.
func verdictOf(view *state.State, reports map[string]Report, group *state.Group, holder string) *ProbeVerdict {
	var worst *ProbeVerdict
	for _, address := range group.Addresses {
		verdict := addressVerdict(view, reports, address, holder)
		if verdict != nil && (worst == nil || len(verdict.SuccessfulProbers) < len(worst.SuccessfulProbers)) {
			worst = verdict
		}
	}
	return worst
}

// addressVerdict returns the verdict on one address, or nil if no probe is known to fail. Weak evidence counts only in
// the absence of stronger evidence: PingsDropped is weak, and HolderUnreachable is weaker.
func addressVerdict(view *state.State, reports map[string]Report, address state.Address, holder string) *ProbeVerdict {
	ip := address.Prefix.Addr()
	var successful, failed, pingsDropped, holderUnreachable []string
	for _, prober := range Probers(view, reports, address.Interface, holder) {
		switch failure := reports[prober].FailedProbes[ip]; {
		case failure.Holder != holder && MayBeUnaware(reports[prober], holder):
		case failure.Holder != holder:
			successful = append(successful, prober)
		case failure.Result == HolderUnreachable || isLossy(reports, address.Interface, prober, holder):
			holderUnreachable = append(holderUnreachable, prober)
		case failure.Result == PingsDropped:
			pingsDropped = append(pingsDropped, prober)
		default:
			failed = append(failed, prober)
		}
	}
	switch {
	case len(successful)+len(failed) > 0:
		successful = append(successful, pingsDropped...)
	case len(pingsDropped) > 0:
		failed = pingsDropped
	default:
		failed = holderUnreachable
	}
	if len(failed) == 0 {
		return nil
	}
	failure := reports[failed[0]].FailedProbes[ip]
	if slices.Contains(holderUnreachable, failed[0]) {
		failure.Result = HolderUnreachable
	}
	return &ProbeVerdict{
		ProbeFailure:      failure,
		Address:           address,
		FailedProbers:     failed,
		SuccessfulProbers: successful,
	}
}
