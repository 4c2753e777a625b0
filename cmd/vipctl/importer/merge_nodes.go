package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/vrrp"
)

// merger combines the configurations of several nodes into one specification.
type merger struct {
	problems
	nodes  []string
	groups []*group
	checks []*check
	report Report
	rest   []File
	// includedBy has the last line that has included each file.
	includedBy map[string]line
	// scriptUsers has the script_user of each node, in the order of nodes. It is "" for keepalived's default.
	scriptUsers []string
}

// group is the result of merging the instances of several nodes.
type group struct {
	state.Group
	members map[string]*instance // by node
	first   *instance
	node    string // the node of first
}

// add merges one node's configuration. Settings that VRRP peers can see must be identical on all nodes. Other
// differences are resolved with a warning.
func (m *merger) add(r *reader) {
	m.warnOfSharedIncludes(r)
	found := m.match(r.instances)
	for _, in := range r.instances {
		g := found[in]
		if g == nil {
			g = &group{Group: in.group, members: map[string]*instance{}, first: in, node: r.node}
			g.Name = m.freeName(in)
			m.groups = append(m.groups, g)
		} else if !m.mergeInstance(g, in) {
			continue
		}
		in.setVerdict(Translated, "becomes the group %s with a vrrp section", g.Name)
		g.members[r.node] = in
		m.addUses(g, in, r.node)
	}
	for _, k := range r.checks {
		switch {
		case k.omitted || m.checkOf(k) != nil:
		case k.hasLostUse:
			k.omit(Unsupported, "only an instance that is not imported tracks it")
		case k.isTracked:
			k.omit(NotNeeded, "keepalived ignores every reference to it")
		default:
			k.omit(NotNeeded, "nothing tracks it, so keepalived does not run it either")
			m.warn(k.line, "%s: %s; if a group should depend on it, list it in a track_%s block first",
				redact(k.line.text), k.Text, k.kind)
		}
	}
	m.nodes = append(m.nodes, r.node)
	m.report = append(m.report, r.report...)
	m.warnings = append(m.warnings, r.warnings...)
	m.scriptUsers = append(m.scriptUsers, r.globals.scriptUser)
	if r.rest != "" {
		m.rest = append(m.rest, File{Node: r.node, Text: r.rest})
	}
}

// warnOfSharedIncludes warns if the main files of two nodes include the same file. On their own hosts they would find two files.
func (m *merger) warnOfSharedIncludes(r *reader) {
	for _, name := range slices.Sorted(maps.Keys(r.included)) {
		l := r.included[name]
		if other, isShared := m.includedBy[name]; isShared && other.file != l.file {
			m.warn(l, "%s includes the same file, %s, so both nodes get its settings; if their hosts have different ones, "+
				"copy each host's files to a directory of its own and change the include lines", other.file, name)
		}
		m.includedBy[name] = l
	}
}

var notInName = regexp.MustCompile(`[^a-zA-Z0-9_.-]`)

// validName turns any word into a name that vipd accepts.
func validName(word string) string {
	name := notInName.ReplaceAllString(cmp.Or(word, "-"), "-")
	if strings.IndexByte("_.-", name[0]) >= 0 {
		name = "g" + name
	}
	return name[:min(len(name), 63)]
}

// unusedName returns name, with a number appended if isTaken reports that name as taken.
func unusedName(name string, isTaken func(string) bool) string {
	candidate := name
	for i := 2; isTaken(candidate); i++ {
		candidate = fmt.Sprintf("%.58s-%d", name, i)
	}
	return candidate
}

// freeName returns the instance's name, with the router ID appended if another group already has that name.
func (m *merger) freeName(in *instance) string {
	name := validName(in.name)
	if slices.ContainsFunc(m.groups, func(g *group) bool { return g.Name == name }) {
		return validName(fmt.Sprintf("%s-%d", in.name, in.id))
	}
	return name
}

// match pairs a node's instances with existing groups that are the same virtual router. Interface and instance names
// are local to a host, so they may differ. Instances that share a name and match only in part are paired too, so that
// mergeInstance can reject them.
func (m *merger) match(instances []*instance) map[*instance]*group {
	found := map[*instance]*group{}
	taken := map[*group]bool{}
	// The criteria are tried in this order.
	criteria := []func(a, b *instance) bool{
		func(a, b *instance) bool { return a.sameRouter(b) && a.sharesAddress(b) },
		func(a, b *instance) bool { return a.id == b.id && a.sharesAddress(b) },
		(*instance).sameRouter,
		func(a, b *instance) bool { return a.name == b.name && (a.id == b.id || a.sharesAddress(b)) },
	}
	for _, same := range criteria {
		for _, in := range instances {
			if found[in] != nil {
				continue
			}
			i := slices.IndexFunc(m.groups, func(g *group) bool { return !taken[g] && same(g.first, in) })
			if i >= 0 {
				found[in] = m.groups[i]
				taken[m.groups[i]] = true
			}
		}
	}
	return found
}

// mergeInstance merges another node's instance into g. It rejects the instance, and returns false, if external peers
// would see a different virtual router.
func (m *merger) mergeInstance(g *group, in *instance) (same bool) {
	public, rest := splitByVisibility(in.group)
	publicFirst, restFirst := splitByVisibility(g.first.group)
	where := fmt.Sprintf("%s:%d", g.first.File, g.first.Line)
	switch d := differences(publicFirst, public); {
	case d != "":
		m.reject(in.line, "vrrp_instance %s does not match the one at %s: %s. Both describe the same virtual router, "+
			"so correct one of the files and its host", in.name, where, d)
	case (len(in.unicast) > 0) != (len(g.first.unicast) > 0):
		m.reject(in.line, "vrrp_instance %s does not match the one at %s: only one of them uses unicast", in.name, where)
	default:
		same = true
	}
	g.Together = cmp.Or(g.Together, in.group.Together)
	if one, other := g.first.group.Interface, in.group.Interface; one != other && one != "" && other != "" {
		m.warn(in.line, "the interface is %s here, but %s at %s. Add that name on this host with "+
			"`ip link property add dev %s altname %s`, and make it persistent with `AlternativeName=%s` "+
			"in the interface's .link file (systemd.link). If the name is taken, rename the interfaces instead",
			other, one, where, other, one, one)
		rest = renamed(rest, other, one)
	}
	if d := differences(restFirst, rest); d != "" {
		m.warn(in.line, "vrrp_instance %s differs from %s: %s. A group has the same settings on all nodes; "+
			"review them in the specification", in.name, where, d)
	}
	for keyword, b := range in.notify {
		if a := g.first.notify[keyword]; a != nil {
			maps.Copy(a.commands, b.commands)
		} else {
			g.first.notify[keyword] = b
		}
	}
	g.first.prerequisites = append(g.first.prerequisites, in.prerequisites...)
	return same
}

// renamed returns a copy of g with one interface renamed.
func renamed(g state.Group, from, to string) state.Group {
	g.Interface = to
	g.Addresses = slices.Clone(g.Addresses)
	for i := range g.Addresses {
		if g.Addresses[i].Interface == from {
			g.Addresses[i].Interface = to
		}
	}
	g.Routes = slices.Clone(g.Routes)
	for i := range g.Routes {
		hops := slices.Clone(g.Routes[i].Hops)
		for j := range hops {
			if hops[j].Interface == from {
				hops[j].Interface = to
			}
		}
		g.Routes[i].Hops = hops
	}
	return g
}

// splitByVisibility splits a group into the settings that VRRP peers must agree on and the rest.
func splitByVisibility(g state.Group) (public, rest state.Group) {
	rest = g
	rest.Name = ""
	rest.Addresses = slices.SortedFunc(slices.Values(g.Addresses),
		func(a, b state.Address) int { return a.Prefix.Addr().Compare(b.Prefix.Addr()) })
	rest.VRRP = &state.VRRP{VirtualMAC: g.VRRP.VirtualMAC, VirtualMACName: g.VRRP.VirtualMACName}

	for _, ip := range slices.SortedFunc(slices.Values(g.Advertised()), netip.Addr.Compare) {
		withoutSubnet := netip.PrefixFrom(ip, ip.BitLen()) // adverts have no prefix length
		public.Addresses = append(public.Addresses, state.Address{Prefix: withoutSubnet})
	}
	public.VRRP = new(*g.VRRP)
	public.VRRP.VirtualMAC = false
	public.VRRP.VirtualMACName = ""
	public.VRRP.Excluded = nil
	if g.VRRP.Version == vrrp.V3 { // A backup adopts the master's interval (RFC 9568 section 6.4.2).
		rest.VRRP.AdvertInt = g.VRRP.AdvertInt
		public.VRRP.AdvertInt = 0
	}
	return public, rest
}

// differences describes how b differs from a. It returns "" if they are equal.
func differences(a, b state.Group) string {
	d := spec.Compare(spec.Spec{Groups: []state.Group{a}}, spec.Spec{Groups: []state.Group{b}})
	if !d.Changed {
		return ""
	}
	return strings.Join(d.Groups[0].Changes, ", ")
}

// setUnicastPeers sets the group's peers to every host that any node's keepalived talked to. That includes the nodes
// themselves, which run keepalived during the migration.
func (m *merger) setUnicastPeers(g *group) {
	var peers []netip.Addr
	for _, in := range g.members {
		peers = append(peers, in.unicast...)
		if in.source.IsValid() {
			peers = append(peers, in.source)
		}
	}
	if len(peers) == 0 {
		return
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	g.VRRP.UnicastPeers = slices.Compact(peers)
	block := g.first.byKeyword["unicast_peer"]
	if len(g.members) == 1 && !g.first.source.IsValid() {
		g.first.requires(block, "add `unicast_src_ip` with this host's address and import the file again, "+
			"or import the files of all hosts: vipd sends adverts only to `unicast_peers`, which lacks this host")
	}
	m.warn(block.line, "keepalived sends adverts only to %v, so no other node can hold the group until all of them "+
		"run vipd; to allow one, add its address to unicast_peer on every keepalived host, and then to `unicast_peers`",
		g.VRRP.UnicastPeers)
}

// setPriorities sets the nodes' priorities. A node without a file gets the lowest one. A node whose file lacks the
// instance never holds the group.
func (m *merger) setPriorities(g *group) {
	g.Priority = vrrp.PriorityOwner - 1
	g.Priorities = map[string]int{}
	ranks := g.ranks()
	for _, node := range m.nodes {
		in := g.members[node]
		if in == nil {
			g.Priorities[node] = 0
			g.first.addNote("not on %s", node)
			continue
		}
		priority := ranks[in.priority]
		if in.priority != priority && in.priority != vrrp.PriorityOwner {
			in.decide(Translated, fmt.Sprintf("%d, so that the node with 255 is preferred", priority), "priority")
		}
		g.Priority = min(g.Priority, priority)
		if node != "" {
			g.Priorities[node] = priority
		}
	}
}

// ranks maps keepalived's priorities to the cluster's. Two routers with the owner's priority, 255, would both be
// master, so only keepalived keeps it. Lower priorities are shifted down as needed to preserve the order.
func (g *group) ranks() map[int]int {
	var all []int
	for _, in := range g.members {
		all = append(all, in.priority)
	}
	slices.Sort(all)
	ranks := map[int]int{}
	highest := vrrp.PriorityOwner - 1
	for _, p := range slices.Backward(slices.Compact(all)) {
		ranks[p] = min(p, highest)
		highest = ranks[p] - 1
	}
	return ranks
}

// adoptPreemption takes the preemption settings from the node with the highest priority, because that is the node that
// would preempt. Among several such nodes, the most cautious settings win.
func (g *group) adoptPreemption() {
	highest := 0
	for _, in := range g.members {
		highest = max(highest, in.priority)
	}
	g.Preempt = true
	g.PreemptDelay = 0
	for _, in := range g.members {
		if in.priority == highest {
			g.Preempt = g.Preempt && in.group.Preempt
			g.PreemptDelay = max(g.PreemptDelay, in.group.PreemptDelay)
		}
	}
	if !g.Preempt {
		g.PreemptDelay = 0
	}
}

// complete fills in the settings that depend on all nodes and groups.
func (m *merger) complete() {
	all := make([]state.Group, len(m.groups))
	for i, g := range m.groups {
		all[i] = g.Group
	}
	spec.JoinLinks(all)
	for i, g := range m.groups {
		g.Together = all[i].Together
	}
	m.skipUntrackedScripts()
	m.separateWrappers()
	for _, g := range m.groups {
		g.adoptPreemption()
		m.setPriorities(g)
		m.setUnicastPeers(g)
		m.warnOfPartialChecks(g)
		m.warnOfNotifyScripts(g)
		g.skipMissingNotifyScripts()
		g.Notify = g.first.notify.state()
		for _, c := range m.checks {
			if c.differs != nil && g.hasCheck(c) {
				g.first.requires(c.differs, "%s", c.differs.Text)
			}
		}
	}
}

// result returns the groups that can be applied, and the drafts.
func (m *merger) result() (s spec.Spec, drafts []Draft) {
	for _, g := range m.groups {
		if len(g.Checks) > 0 {
			g.OnSharedFailure = state.SharedFailureRelease // The group must behave as in keepalived after `vrrp` is removed, too.
		}
		if prerequisites := m.prerequisites(g); len(prerequisites) > 0 {
			drafts = append(drafts, Draft{Group: g.Group, Prerequisites: prerequisites})
		} else {
			s.Groups = append(s.Groups, g.Group)
		}
	}
	for _, c := range m.checks {
		s.Checks = append(s.Checks, c.state)
	}
	return s.Normal(), drafts
}

// prerequisites returns those of g and of every group in its `together` set.
func (m *merger) prerequisites(g *group) (list spec.Errors) {
	for _, other := range m.groups {
		inSameSet := g.Together != "" && other.Together == g.Together
		if other == g || inSameSet {
			list = append(list, other.first.prerequisites...)
		}
	}
	return list
}

// skipMissingNotifyScripts gives a no-op to each node whose file lacks a notify script that another node has. Such a
// node would otherwise run the other node's script.
func (g *group) skipMissingNotifyScripts() {
	for _, script := range g.first.notify {
		for node := range g.members {
			if script.commands[node] == nil {
				script.commands[node] = noOp
			}
		}
	}
}

// warnOfShorterTimeout warns if the default lease tolerates less downtime than keepalived did. A VRRP backup waits for
// more than three advertisement intervals (RFC 9568 section 6.1).
func (m *merger) warnOfShorterTimeout() {
	var tolerated time.Duration
	for _, g := range m.groups {
		tolerated = max(tolerated, 3*g.VRRP.AdvertInt)
	}
	if tolerated <= state.LAN.Lease {
		return
	}
	remedy := fmt.Sprintf("vipctl profile --lease %v", spec.Duration(min(tolerated, state.MaxLease)))
	if tolerated == state.WAN.Lease {
		remedy = "vipctl profile wan"
	}
	m.warn(line{}, "keepalived fails over after more than %v without adverts, but vipd after %v by default, so a short "+
		"interruption can now move the addresses and trigger notify hooks; to keep the longer timeout, run `%s`",
		spec.Duration(tolerated), spec.Duration(state.LAN.Lease), remedy)
}
