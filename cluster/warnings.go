package cluster

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/hold"
	"vipd/cluster/leader"
	"vipd/cluster/membership"
	"vipd/cluster/overview"
	"vipd/cluster/state"
	"vipd/cluster/trust"
	"vipd/storage"
)

// warnings are what an operator should act on, each with the remedy. What the rest of the status shows already is a problem
// of package overview.
type warnings []string

func (w *warnings) add(format string, args ...any) { *w = append(*w, fmt.Sprintf(format, args...)) }

func (m commandTarget) warnings(view *state.State) (w warnings) {
	m.addOwnWarnings(&w, view)
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		m.addWarningsOf(&w, view, view.Nodes[name])
	}
	w = append(w, m.otherVRRPWarnings(view)...)
	for _, gap := range m.Reports.UDPUnreachable(view).List() {
		w.add("packets from %s do not reach %s: check the network between them, in that direction", gap.From, gap.To)
	}
	w = append(w, m.unreachableWarnings(view, m.hears)...)
	networks := m.networks(view)
	for _, group := range view.Catalog().Names {
		if text := m.inUse(view, group); text != "" {
			w.add("group %s: %s", group, text)
		}
		if text := tooWide(view.Groups[group], networks); text != "" {
			w.add("group %s: %s", group, text)
		}
	}
	for _, name := range m.stragglers(view) {
		w.add("%s has a former secret of the cluster, so nobody talks to it; %s", name, trust.OutdatedNodeRemedy)
	}
	for _, name := range view.Voters.Names {
		if takes := m.Keeper.AnswersWithin(name); view.Nodes[name].IsWitness() && takes > view.Profile.Lease/2 {
			w.add("%s takes %v to answer, and promises last %v: when only one host is left, its addresses may be interrupted; take a machine that is nearer, or `vipctl profile wan`",
				name, takes.Round(time.Millisecond), view.Profile.Lease)
		}
	}
	if len(view.Voters.Names) == 2 {
		w.add("if %s dies, the other one stops answering as well, because a majority of two is both; any third machine cures that, such as a NAS or a small virtual server: "+
			"run `vipctl witness`, and there what it prints", strings.Join(view.Voters.Names, " or "))
	}
	return w
}

// addOwnWarnings adds what is wrong with this node.
func (m commandTarget) addOwnWarnings(w *warnings, view *state.State) {
	if !m.Options.Fence && !m.Options.Witness {
		w.add("this node runs with `fence: none`: if its daemon hangs, two nodes may answer for one address")
	}
	if m.Membership.Removed.Load() {
		w.add("this node was removed from the cluster; %s", membership.RemovedRemedy)
	}
	if m.Keeper.Replaced() {
		w.add("another process votes under this node's name: %s", hold.CopyRemedy)
	}
	if m.Keyring.Outdated() {
		w.add("the cluster's secret was rotated while this node was off, so the others do not talk to it; %s", trust.OutdatedRemedy)
	}
	if hangs := m.Stores.Hanging(); hangs != 0 {
		w.add("a write to the data directory has not returned for %v, so its disk hangs: this node keeps the addresses that it has, and can neither vote nor lead; repair the disk, or move its groups away and restart the host", hangs.Round(time.Second))
	}
	if alone := m.Fallback.Warning(); alone != "" {
		w.add("this node lost the majority: %s", alone)
	} else if !m.HasLease() {
		w.add("%s%s", overview.NoLease, m.whyNoLease(view))
	}
}

func (m commandTarget) whyNoLease(view *state.State) string {
	if has, err := m.Options.Network.HasAddress(m.Options.Listen); err == nil && !has {
		return "this host does not have the address at which the others know it, " + m.Options.Listen.String()
	}
	led := m.Raft.HasLeader()
	back := m.Raft.RolledBack()
	switch {
	case back != nil:
		return back.Error() + "; it waits for answers of voters that are off: start them, or if they are lost for good, run `vipctl remove` on another member, " +
			"or without a leader `vipctl recover`"
	case m.Joiner.Status().Joining, led && view.Nodes[m.Self.Node] == nil:
		return "it is not a member of the cluster yet, or its state has not caught up"
	case led:
		return "it is waiting for a majority of the voters " + strings.Join(view.Voters.Names, ", ")
	}
	voters := m.Raft.VoterNames() // by Raft's own configuration
	majority := fmt.Sprintf("%d of the voters %s", len(voters)/2+1, strings.Join(voters, ", "))
	if m.Peers.Isolated.Load() {
		return fmt.Sprintf("no other member answers where it was last (%s), and it takes %s; start those that are off; if they have other addresses now, "+
			"run `vipctl token` on one of them, and here `vipctl join -`, which reads it; if they are lost for good, `vipctl recover` shows how to go on",
			m.Peers, majority)
	}
	return "no leader is known; it takes " + majority + "; if they are lost for good, `vipctl recover` shows how to go on"
}

// addWarningsOf adds what a node reports.
func (m commandTarget) addWarningsOf(w *warnings, view *state.State, n *state.Node) {
	said, _ := m.Reports.Of(n.Name)
	for _, s := range said.ForeignAddresses {
		more, silent := "", "silent while "+n.Name+" does not hold it"
		if s.Count > 1 {
			more = fmt.Sprintf(" (like %d more virtual addresses)", s.Count-1)
		}
		if said.Unfenced {
			silent = "answering, since " + n.Name + " runs with `fence: none`"
		}
		w.add("%s is on %s of %s, added by another program%s, and %s; remove it from that host's configuration, and from the interface: `%s`",
			s.First.Addr(), s.Interface, n.Name, more, silent, s.Removal())
	}
	for _, ip := range slices.Sorted(maps.Keys(said.Claimed)) {
		w.add("%s, which %s holds: take the address off that host; the switch's table of MAC addresses shows where a stranger is", said.Claimed[ip], n.Name)
	}
	for _, takes := range m.Reports.WriteTimes([]string{n.Name}) {
		if takes >= leader.SlowWrite {
			w.add("the disk of %s is slow: a write to its data directory takes %v; takeovers do not wait for it, but moves and other changes may; put the directory on a local disk that is not busy",
				n.Name, takes.Round(10*time.Millisecond))
		}
	}
	if said.Disk.NearlyFull {
		w.add("the disk of %s has less than %d MiB left for the data directory; a node with a full disk cannot vote, so free some space", n.Name, storage.LeastFree>>20)
	}
	if n.ExtendedLease != 0 {
		w.add("%s has a restart-hold of %v: until its end nobody would notice that it crashed", n.Name, n.ExtendedLease)
	}
	if !n.Live() {
		return // the rest may be over
	}
	if said.Disk.Hangs && n.Name != m.Self.Node { // of its own disk it knows more
		w.add("the disk of %s hangs, so it hears of no change and keeps what it has; repair the disk, or stop vipd there", n.Name)
	}
	groups := map[string][]string{} // by problem
	for _, group := range slices.Sorted(maps.Keys(said.GroupProblems)) {
		problem := said.GroupProblems[group]
		groups[problem] = append(groups[problem], group)
	}
	for _, problem := range slices.Sorted(maps.Keys(groups)) {
		w.add("%s cannot hold %s: %s", n.Name, strings.Join(groups[problem], ", "), problem)
	}
	for _, group := range slices.Sorted(maps.Keys(said.VRRPMismatches)) {
		w.add("group %s: %s", group, said.VRRPMismatches[group])
	}
	for _, group := range slices.Sorted(maps.Keys(said.Blackholed)) {
		if u := said.Blackholed[group]; !u.Everywhere && view.Assignments[group] != nil && view.Assignments[group].Holder != n.Name {
			w.add("%s gets %s only if no other node can hold it, since %s: when the network there passes the address, run `vipctl move %s %s`", n.Name, group, u.Why, group, n.Name)
		}
	}
	for _, name := range said.IsolatedOn {
		w.add("%s and the other nodes do not hear each other on its interface %s, though its link is up: look at the cable, the switch port and its VLAN", n.Name, name)
	}
}

// otherVRRPWarnings names members on whose hosts another program speaks VRRP.
func (m commandTarget) otherVRRPWarnings(view *state.State) (w warnings) {
	for _, node := range slices.Sorted(maps.Keys(view.Running())) {
		if said, _ := m.Reports.Of(node); said.OtherVRRP {
			w.add("another program speaks VRRP on %s, and vipd keeps it from answering for the groups' addresses: run `systemctl disable --now keepalived` there, "+
				"also before `vrrp` is removed from the last group; or `vipctl leave`, if the host is to return to keepalived", node)
		}
	}
	return w
}

// unreachableWarnings names nodes to which others cannot open a TCP connection, though they are heard.
func (m commandTarget) unreachableWarnings(view *state.State, hears func(view *state.State, node string) bool) (w warnings) {
	for _, gap := range m.Reports.TCPUnreachable(view).List() {
		if hears(view, gap.From) {
			w.add("%s cannot connect to %s at %s (TCP), though it is alive: when the next node dies there may be no leader, who places groups anew; let the port through, `vipctl doctor` on both hosts looks for what is in the way",
				gap.To, gap.From, view.Nodes[gap.From].Address)
		}
	}
	return w
}

// hears reports whether a node renews its lease. A voter knows that itself. Another member goes by the log, and by reports that came later.
func (m commandTarget) hears(view *state.State, node string) bool {
	lease := view.Profile.Lease
	switch {
	case node == m.Self.Node:
		return true
	case m.Keeper.VoterLongerThan(lease):
		return m.Keeper.SilentFor(node) < lease
	}
	return view.Nodes[node].Live() || m.Reports.HeardWithin(node, time.Since(view.LostAt(node)))
}

// inUse says which other host has a new address of a group, by the report of the group's holder; "" if none has.
func (m commandTarget) inUse(view *state.State, group string) string {
	said, _ := m.Reports.Of(view.Assignments[group].Holder)
	if len(said.InUse) == 0 {
		return ""
	}
	for _, ip := range view.Groups[group].IPs() {
		by := said.InUse[ip.String()]
		switch {
		case view.Nodes[by] != nil:
			return fmt.Sprintf("%s is in use on %s, which answers for it although vipd did not put it there: take it off the program or container that has it", ip, by)
		case by != "":
			return fmt.Sprintf("%s is in use by the host %s, which is none of this cluster's: find it by the switch's table of MAC addresses, and take the address off there; "+
				"or set `probe: false` for the group, if the network answers for every address", ip, by)
		}
	}
	return ""
}

// hostNetworks are the networks of a node's own addresses.
type hostNetworks struct {
	node        string
	byInterface map[string][]netip.Prefix
}

// networks returns those of the nodes, by name. Of nodes with the same networks it has only the first.
func (m commandTarget) networks(view *state.State) (all []hostNetworks) {
	for _, node := range slices.Sorted(maps.Keys(view.Nodes)) {
		said, _ := m.Reports.Of(node)
		if !slices.ContainsFunc(all, func(of hostNetworks) bool { return maps.EqualFunc(of.byInterface, said.Networks, slices.Equal) }) {
			all = append(all, hostNetworks{node, said.Networks})
		}
	}
	return all
}

// tooWide says which address of a group has a prefix length that makes its holder look for other networks' hosts among its neighbours;
// "" if none has.
func tooWide(g *state.Group, networks []hostNetworks) string {
	for _, of := range networks {
		for _, a := range g.Addresses {
			if own := networkWithin(a.Prefix, of.byInterface[a.Interface]); own.IsValid() {
				return fmt.Sprintf("%s is wider than the network of %s on %s, which is %s: the holder looks for all hosts of %s there, so clients in other networks may get no answer; write %s",
					a.Prefix, a.Interface, of.node, own, a.Prefix.Masked(), netip.PrefixFrom(a.Prefix.Addr(), own.Bits()))
			}
		}
	}
	return ""
}

// networkWithin returns the network of a host's own that an address belongs to, if the address's prefix covers more than that; else the
// zero Prefix.
func networkWithin(address netip.Prefix, own []netip.Prefix) (network netip.Prefix) {
	for _, p := range own {
		switch {
		case !p.Contains(address.Addr()):
		case p.Bits() <= address.Bits():
			return netip.Prefix{}
		case !network.IsValid() || p.Bits() < network.Bits():
			network = p
		}
	}
	return network
}
