package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/spec"
	"vipd/cluster/status"
	"vipd/cluster/wiring"
)

// preflightTimeout is how long a node may take to respond. Trying the checks takes longer than probing for address conflicts.
const preflightTimeout = check.OnceTimeout + time.Second

// hostFacts holds the results of a preflight request, by node.
type hostFacts map[string]wiring.PreflightResult

// queryHosts sends each node its request. Nodes that do not respond in time are missing from the result.
func (h handler) queryHosts(
	ctx context.Context, view *state.State, requests map[string]wiring.PreflightRequest,
) hostFacts {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	results := loop.Parallel(slices.Collect(maps.Keys(requests)), func(name string) *wiring.PreflightResult {
		result, err := h.Hosts.PreflightOn(ctx, view.Nodes[name], requests[name])
		if err != nil {
			h.log.Warn("preflight request failed", "member", name, "error", err)
			return nil
		}
		return &result
	})
	facts := hostFacts{}
	for name, result := range results {
		if result != nil {
			facts[name] = *result
		}
	}
	return facts
}

// preflightRequests returns a request for each running host, in order to try some checks and some groups that are new or changed in
// after. It returns no requests if the groups need nothing that the current ones do not.
func preflightRequests(view, after *state.State, groups []state.Group, checks []state.Check) map[string]wiring.PreflightRequest {
	request := wiring.PreflightRequest{Checks: checks}
	hasNewAddress := false
	for _, g := range groups {
		for _, address := range g.Addresses {
			hasNewAddress = hasNewAddress || isNewAddress(view, address)
		}
		request.Scripts = slices.AppendSeq(request.Scripts, maps.Values(newScripts(view, after, &g)))
		if g.Service != "" {
			request.Units = append(request.Units, g.Service)
		}
	}
	request.Scripts = slices.Compact(slices.Sorted(slices.Values(request.Scripts))) // Many groups may share a script.
	requests := map[string]wiring.PreflightRequest{}
	if hasNewAddress || len(request.Scripts)+len(request.Units)+len(request.Checks) > 0 {
		for name := range view.Running() {
			if !view.Nodes[name].IsWitness() {
				requests[name] = request
			}
		}
	}
	return requests
}

// isNewAddress reports whether no current group has an address with the same prefix on the same interface.
func isNewAddress(view *state.State, address state.Address) bool {
	same := func(a state.Address) bool { return a.Prefix == address.Prefix && a.Interface == address.Interface }
	return !slices.ContainsFunc(view.Catalog().ByAddress[address.Prefix.Addr()], func(g *state.Group) bool {
		return slices.ContainsFunc(g.Addresses, same)
	})
}

// newScripts returns the paths of the scripts that a group or its checks run in after, but not yet in view, by their key.
func newScripts(view, after *state.State, g *state.Group) map[string]string {
	paths := scriptsOf(after, g)
	if current := view.Groups[g.Name]; current != nil {
		for _, old := range scriptsOf(view, current) {
			maps.DeleteFunc(paths, func(_, path string) bool { return path == old })
		}
	}
	return paths
}

func scriptsOf(view *state.State, g *state.Group) map[string]string {
	paths := map[string]string{}
	for key, script := range g.Scripts() {
		paths[key] = script.Path
	}
	for i, use := range g.Checks {
		if c := view.Checks[use.Name]; c != nil && c.Script != nil {
			paths[fmt.Sprintf("checks[%d]", i)] = c.Script.Path
		}
	}
	return paths
}

// review collects the problems of a proposed specification.
type review struct {
	view     *state.State  // the current state
	changed  []state.Group // the proposed groups that are new or changed
	hosts    hostFacts
	doc      spec.Document // collects the reasons to refuse
	warnings warnings
}

// preflight checks with the nodes that their hosts have what a specification needs. Otherwise one mistyped interface
// or address would take a working group down on all nodes at once. It judges only the groups that diff changes.
func (h handler) preflight(ctx context.Context, view *state.State, next spec.Spec, diff spec.Diff) (warnings, error) {
	assumptions := api.SimulateRequest{Spec: &next}
	after, err := stateAssuming(view, assumptions)
	if err != nil {
		return nil, err
	}
	r := review{view: view, changed: changedGroups(next, diff)}
	checks := r.checksToTry(after)
	requests := preflightRequests(view, after, r.changed, checks)
	for node, request := range requests {
		request.Checks = slices.DeleteFunc(slices.Clone(checks), func(c state.Check) bool {
			return !r.mayTry(after, &c, node, h.report(node).Holds)
		})
		requests[node] = request
	}
	r.hosts = h.queryHosts(ctx, view, requests)
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if _, responded := r.hosts[name]; len(requests) > 0 && !responded && !view.Nodes[name].IsWitness() {
			r.warnings.add("%s does not respond, so it is unknown whether it can hold the groups", name)
		}
	}

	r.warnOfUnfinished(checks, requests)

	fitness := h.fitnessIf(after, func(node string, report *health.Report) {
		applyAssumptions(after, node, report, assumptions, r.hosts)
	})
	holders := placement.HoldersOf(after)
	targets := placement.Targets(after, fitness.AtBest(after), after.Catalog().Names)
	conflictProbes := map[string]wiring.PreflightRequest{}
	for _, g := range r.changed {
		ranking := placement.Rank(after, fitness, &g, holders)
		r.checkCandidates(&g, ranking)
		r.checkService(after, &g)
		r.checkScripts(after, &g)
		r.checkUnit(&g)
		r.checkSubnets(&g)
		if holder := cmp.Or(targets[g.Name], after.Assignments[g.Name].Holder); holder != "" {
			r.planConflictProbes(&g, holder, conflictProbes)
		}
	}
	for _, result := range h.queryHosts(ctx, view, conflictProbes) {
		r.checkConflicts(result.Outside)
	}
	return r.warnings, r.doc.Err()
}

// changedGroups returns the groups that are new or changed, or that use a check that is.
func changedGroups(next spec.Spec, diff spec.Diff) (changed []state.Group) {
	lists := func(items []spec.ItemDiff, name string) bool {
		return slices.ContainsFunc(items, func(item spec.ItemDiff) bool { return item.Name == name })
	}
	usesChangedCheck := func(use state.CheckUse) bool { return lists(diff.Checks, use.Name) }
	for _, g := range next.Groups {
		if lists(diff.Groups, g.Name) || slices.ContainsFunc(g.Checks, usesChangedCheck) {
			changed = append(changed, g)
		}
	}
	return changed
}

// holderOf returns the current holder of a proposed group, or "" if it has none or is new.
func (r *review) holderOf(g *state.Group) string {
	if a := r.view.Assignments[g.Name]; a != nil {
		return a.Holder
	}
	return ""
}

// groupKey and addressKey return the positions in the specification to which a problem is attached.
func (r *review) groupKey(g *state.Group) string { return r.doc.Item("groups", 0, g.Name) }

func (r *review) addressKey(g *state.Group, i int) string {
	return fmt.Sprintf("%s.addresses[%d]", r.groupKey(g), i)
}

// checkCandidates refuses a group that no node could hold, and warns about each node that could not. A group that
// has no holder now is refused only for a missing interface, because everything else may be set up later.
func (r *review) checkCandidates(g *state.Group, ranking []placement.Candidate) {
	holder := r.holderOf(g)
	canHold := func(c placement.Candidate) bool { return c.Eligible || (c.Node == holder && c.MayKeep && !c.Pending) }
	if slices.ContainsFunc(ranking, canHold) {
		for _, c := range ranking {
			if c.AtFault && c.Why != "" {
				r.warnings.add("%s cannot hold %s: %s", c.Node, g.Name, c.Why)
			}
		}
		return
	}
	problem := fmt.Sprintf("no node could hold %s (%s)", g.Name, status.Exclusions(ranking))
	if key, remedy, found := r.missingInterface(g); found {
		r.doc.Add(key, problem, remedy)
	} else if holder != "" {
		r.doc.Add(r.groupKey(g), problem, "fix that first; "+forceHint)
	}
}

// missingInterface finds an interface of a group that is unusable on some host.
func (r *review) missingInterface(g *state.Group) (key, remedy string, found bool) {
	for i, address := range g.Addresses {
		for _, host := range r.hosts {
			if host.InterfaceProblem(address.Interface) == "" {
				continue
			}
			key = r.addressKey(g, i)
			if address.Interface == g.Interface {
				key = r.groupKey(g) + ".interface"
			}
			usable := r.usableInterfaces()
			if meant := spec.Nearest(address.Interface, usable); meant != "" {
				return key, fmt.Sprintf("did you mean `%s`? %s", meant, forceHint), true
			}
			return key, fmt.Sprintf("create %s on the hosts, or use an existing interface such as %s; %s",
				address.Interface, strings.Join(usable[:min(len(usable), 3)], ", "), forceHint), true
		}
	}
	return "", "", false
}

// usableInterfaces returns the sorted names of the interfaces that are usable on at least one host.
func (r *review) usableInterfaces() (names []string) {
	for _, host := range r.hosts {
		for name, problem := range host.Interfaces {
			if problem == "" && name != "lo" {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkScripts refuses a group with a new script that one of its nodes could not run.
func (r *review) checkScripts(after *state.State, g *state.Group) {
	for key, path := range newScripts(r.view, after, g) {
		r.refuseUnrunnable(g, key, func(host wiring.PreflightResult) string { return host.Scripts[path] })
	}
}

// checkUnit refuses a group with a new service that one of its nodes could not run. It also refuses to cut the tie between a service
// and all its addresses, because only their leases keep a second host from starting it while the first is still stopping it.
func (r *review) checkUnit(g *state.Group) {
	current := r.view.Catalog().ByService[g.Service]
	switch {
	case g.Service == "":
	case current == nil:
		r.refuseUnrunnable(g, "service", func(host wiring.PreflightResult) string { return host.Units[g.Service] })
	case !slices.ContainsFunc(g.IPs(), func(ip netip.Addr) bool { return r.view.GroupOf(ip) == current }):
		r.doc.Add(r.groupKey(g)+".service", g.Service+" would keep none of its addresses, so two hosts could run it for a moment",
			"add the new addresses to "+current.Name+" first, and remove the old ones afterwards; "+forceHint)
	}
}

// refuseUnrunnable reports the nodes of a group that have a problem with the program under one of its keys.
func (r *review) refuseUnrunnable(g *state.Group, key string, problemOf func(wiring.PreflightResult) string) {
	nodesByProblem := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(r.hosts)) {
		if problem := problemOf(r.hosts[node]); problem != "" && g.Allows(r.view.Nodes[node]) {
			nodesByProblem[problem] = append(nodesByProblem[problem], node)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(nodesByProblem)) {
		nodes := strings.Join(nodesByProblem[problem], ", ")
		r.doc.Add(r.groupKey(g)+"."+key, nodes+" cannot run it: "+problem, "fix that first; "+forceHint)
	}
}

// checkSubnets refuses a new address that does not fit the subnets of its interface, which is usually a typo. Routed
// groups and those that a cloud attaches need no subnet.
func (r *review) checkSubnets(g *state.Group) {
	if g.Routed || g.Attach != nil {
		return
	}
	for i, address := range g.Addresses {
		ip := address.Prefix.Addr()
		if ip.IsLinkLocalUnicast() || !isNewAddress(r.view, address) {
			continue
		}
		subnets := r.subnetsOf(g, address)
		containsIP := func(subnet netip.Prefix) bool { return subnet.Contains(ip) }
		if subnet, narrower := status.NarrowerSubnet(address.Prefix, subnets); narrower {
			r.doc.Add(r.addressKey(g, i),
				fmt.Sprintf("%s has a shorter prefix than the subnet of %s, %s",
					address.Prefix, address.Interface, subnet),
				fmt.Sprintf("write %s; %s", netip.PrefixFrom(ip, subnet.Bits()), forceHint))
			continue
		}
		if len(subnets) == 0 || slices.ContainsFunc(subnets, containsIP) || r.isInVirtualSubnet(address) {
			continue
		}
		problem := fmt.Sprintf("%s is outside the subnets of %s (%s)", ip, address.Interface, subnets[0])
		if ip.Is6() { // Several prefixes on one link are common in IPv6.
			r.warnings.add("group %s: %s", g.Name, problem)
		} else {
			r.doc.Add(r.addressKey(g, i), problem, "correct the address; if the link has a second subnet, "+forceHint)
		}
	}
}

// subnetsOf returns the subnets of an address's family that the group's nodes have on its interface.
func (r *review) subnetsOf(g *state.Group, address state.Address) (subnets []netip.Prefix) {
	for _, node := range slices.Sorted(maps.Keys(r.hosts)) {
		for _, subnet := range r.hosts[node].Subnets[address.Interface] {
			if subnet.Addr().Is4() == address.Prefix.Addr().Is4() && g.Allows(r.view.Nodes[node]) {
				subnets = append(subnets, subnet)
			}
		}
	}
	return subnets
}

// isInVirtualSubnet reports whether a current virtual IP on the same interface has a subnet that contains an address.
// The operator has then confirmed that subnet before.
func (r *review) isInVirtualSubnet(address state.Address) bool {
	for _, g := range r.view.Groups {
		for _, current := range g.Addresses {
			if current.Interface == address.Interface && current.Prefix.Contains(address.Prefix.Addr()) {
				return true
			}
		}
	}
	return false
}

// planConflictProbes adds the group's new addresses to those for which a node will probe the network.
func (r *review) planConflictProbes(g *state.Group, node string, requests map[string]wiring.PreflightRequest) {
	for _, address := range g.Addresses {
		ip := address.Prefix.Addr()
		if r.view.GroupOf(ip) != nil || !g.NeedsConflictProbe() {
			continue
		}
		if requests[node].Outside == nil {
			requests[node] = wiring.PreflightRequest{Outside: map[string][]netip.Addr{}}
		}
		byInterface := requests[node].Outside
		byInterface[address.Interface] = append(byInterface[address.Interface], ip)
	}
}

// checkConflicts refuses the addresses that hosts outside the cluster use. users maps them to those hosts' MAC
// addresses.
func (r *review) checkConflicts(users map[netip.Addr]string) {
	for _, g := range r.changed {
		for i, ip := range g.IPs() {
			if mac := users[ip]; mac != "" {
				r.doc.Add(r.addressKey(&g, i),
					fmt.Sprintf("%s is in use by the host %s, which does not belong to the cluster", ip, mac),
					"choose an unused address, or remove it from that host; "+forceHint)
			}
		}
	}
}
