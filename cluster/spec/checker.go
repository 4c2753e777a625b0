package spec

import (
	"fmt"
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
)

// checker enforces the rules that relate several values.
type checker struct {
	doc       *Document
	seen      map[string]string       // for each thing that must be unique, the key of its first use
	known     map[string]*state.Check // the checks that are defined, by name
	strict    map[string]bool         // whether each `apart` set is strict
	links     map[netip.Addr]string   // the `together` set of each link-local address
	addresses int                     // addresses so far
	services  int                     // groups with a service so far
	routes    int                     // routes and rules so far
}

// once reports a problem if the thing that what describes, such as a group name or an address, has been seen before.
func (c *checker) once(key, what, remedy string) {
	if first, again := c.seen[what]; again {
		c.doc.Add(key, fmt.Sprintf("%s is also %s", what, c.doc.Where(first)), remedy)
		return
	}
	c.seen[what] = key
}

// check validates s and adds all problems to doc.
func check(s *Spec, doc *Document) {
	if len(s.Groups) > MaxGroups {
		doc.Add("groups", fmt.Sprintf("there are %d groups", len(s.Groups)),
			fmt.Sprintf("use at most %d; addresses that move together can share a group", MaxGroups))
		return
	}
	if len(s.Checks) > maxChecks {
		doc.Add("checks", fmt.Sprintf("there are %d checks", len(s.Checks)),
			fmt.Sprintf("use at most %d; several groups can share a check", maxChecks))
		return
	}
	rules.Check(doc, s)
	c := checker{
		doc:    doc,
		seen:   map[string]string{},
		known:  map[string]*state.Check{},
		strict: map[string]bool{},
		links:  map[netip.Addr]string{},
	}
	for i := range s.Checks {
		c.check(doc.Item("checks", i, s.Checks[i].Name), &s.Checks[i])
	}
	for i := range s.Groups {
		c.group(doc.Item("groups", i, s.Groups[i].Name), &s.Groups[i])
	}
	if c.addresses > MaxAddresses {
		doc.Add("groups", fmt.Sprintf("there are %d addresses", c.addresses), fmt.Sprintf("use at most %d", MaxAddresses))
	}
	if len(s.Checks)+c.services > maxChecks {
		doc.Add("groups", fmt.Sprintf("there are %d checks and %d services", len(s.Checks), c.services),
			fmt.Sprintf("use at most %d together", maxChecks))
	}
	if c.routes > maxRoutes {
		doc.Add("groups", fmt.Sprintf("there are %d routes and rules", c.routes),
			fmt.Sprintf("use at most %d", maxRoutes))
	}
}

func (c *checker) group(path string, g *state.Group) {
	c.once(path+".name", "group "+g.Name, "rename one of them")
	c.addresses += len(g.Addresses)
	for i, a := range g.Addresses {
		c.address(fmt.Sprintf("%s.addresses[%d]", path, i), a)
		if a.Interface == "" {
			c.doc.Add(path+".interface", fmt.Sprintf("no interface is named for %s", a.Prefix),
				"add `interface: eth0` to the group or to the address")
		}
	}
	c.linkLocal(path, g)
	c.groupChecks(path, g)
	c.placement(path, g)
	if g.FallsBack() && g.VRRP == nil {
		c.doc.Add(path+".on_quorum_loss", "all 255 virtual router IDs are in use",
			"choose one for this group with `vrrp: {virtual_router_id: 51}`, or write `on_quorum_loss: release`")
	}
	if g.VRRP != nil {
		c.vrrp(path+".vrrp", g)
	}
	if g.Routed {
		c.routed(path, g)
	}
	c.routesAndRules(path, g)
	if g.Notify != nil {
		c.notify(path+".notify", g.Notify)
	}
	if g.Attach != nil {
		c.script(path+".attach", g.Attach.Script())
	}
	c.handover(path, g)
}

// handover validates the keys that say what happens when a group arrives on a node and leaves it.
func (c *checker) handover(path string, g *state.Group) {
	if g.Prepare != nil {
		c.script(path+".prepare", g.Prepare.Script())
	} else if g.WaitForToken {
		c.doc.Add(path+".wait_for_token", "the group has no prepare script that could wait", "add `prepare`, or remove this key")
	}
	if g.Release != nil {
		c.script(path+".release", g.Release.Script())
	} else if g.SkipLateRelease {
		c.doc.Add(path+".skip_late_release", "the group has no release script to skip", "add `release`, or remove this key")
	}
	if g.Service != "" && !c.doc.Failed(path+".service") {
		c.services++
		c.doc.AddError(path+".service", CheckService(g.Service))
		c.once(path+".service", "service "+g.Service, "put all addresses of the service into one group")
	}
	if !g.FallsBack() {
		return
	}
	const remedy = "remove this key or `on_quorum_loss: vrrp`; two hosts need a witness instead"
	if g.Service != "" {
		c.doc.Add(path+".service", "without a quorum, the service could run on two hosts", remedy)
	}
	if g.Failback == state.FailbackManual {
		c.doc.Add(path+".failback", "without a quorum, no host can know whether it is stale", remedy)
	}
	if g.WaitForToken {
		c.doc.Add(path+".wait_for_token", "without a quorum, there is no fencing token", remedy)
	}
}

// routed validates a group that a routing protocol announces.
func (c *checker) routed(path string, g *state.Group) {
	for i, a := range g.Addresses {
		if !a.Prefix.IsSingleIP() {
			c.doc.Add(fmt.Sprintf("%s.addresses[%d]", path, i),
				fmt.Sprintf("%s is a subnet, but a routed group needs host routes", a.Prefix),
				fmt.Sprintf("write %s/%d", a.Prefix.Addr(), a.Prefix.Addr().BitLen()))
		}
	}
	if g.VRRP != nil {
		c.doc.Add(path+".vrrp", "VRRP requires a shared subnet, which a routed group lacks", "remove `vrrp` or `routed`")
	}
	if g.Probe {
		c.doc.Add(path+".probe", "a routed address cannot be probed with ARP", "remove `probe` or `routed`")
	}
}

// placement validates the keys that restrict where a group may run.
func (c *checker) placement(path string, g *state.Group) {
	c.apart(path+".apart", g)
	if g.Nodes != nil && len(g.Nodes) == 0 {
		c.doc.Add(path+".nodes", "the list is empty, so no node could hold the group",
			"list at least one node, or remove the key")
	}
	for node, priority := range g.Priorities {
		key := JoinKeys(path+".priorities", node)
		c.doc.AddError(key, NodeName.Check(node))
		if len(g.Nodes) > 0 && priority > 0 && !slices.Contains(g.Nodes, node) {
			c.doc.Add(key, fmt.Sprintf("%s is not under `nodes`, so it never holds the group", Quoted(node)),
				"add it there, or remove it here")
		}
	}
	for label, value := range g.Selector {
		key := JoinKeys(path+".selector", label)
		c.doc.AddError(key, Label.Check(label))
		c.doc.AddError(key, Label.Check(value))
	}
	if g.Balance && !g.Preempt {
		c.doc.Add(path+".balance", "balancing requires preemption, but `preempt` is false", "remove one of the two")
	}
}

// apart validates a group's anti-affinity set.
func (c *checker) apart(key string, g *state.Group) {
	set := g.Apart.Set
	if set == "" {
		if g.Apart.Strict {
			c.doc.Add(key, "the set has no name",
				"write `{set: NAME, strict: true}`, with the same name in all of its groups")
		}
		return
	}
	if strict, known := c.strict[set]; known && strict != g.Apart.Strict {
		c.doc.Add(key, fmt.Sprintf("set %s is strict in one group and not in another", set),
			"write the same in all groups of the set")
	}
	c.strict[set] = g.Apart.Strict
	if g.Together != "" {
		c.once(key, fmt.Sprintf("a group with `apart: %s` and `together: %s`", set, g.Together),
			"two groups cannot be both apart and together")
	}
}

// routesAndRules validates a group's routes and policy rules. They must be unique across groups, because two groups on
// one host would otherwise delete each other's.
func (c *checker) routesAndRules(path string, g *state.Group) {
	const remedy = "keep one, or give one another metric or table"
	c.routes += len(g.Routes) + len(g.Rules)
	for i, r := range g.Routes {
		key := fmt.Sprintf("%s.routes[%d]", path, i)
		c.doc.AddError(key, r.Validate())
		if len(r.Hops) > maxHops && c.doc.Has(key) { // Earlier releases have stored more, which must remain valid.
			c.doc.Add(key, fmt.Sprintf("the route has %d next hops", len(r.Hops)), fmt.Sprintf("use at most %d", maxHops))
		}
		for _, h := range r.Hops {
			if h.Interface != "" {
				c.doc.AddError(key, InterfaceName.Check(h.Interface))
			}
		}
		c.once(key, fmt.Sprintf("a route to %s in table %d with metric %d", r.To, r.Table, r.Metric), remedy)
	}
	for i, r := range g.Rules {
		key := fmt.Sprintf("%s.rules[%d]", path, i)
		c.doc.AddError(key, r.Validate())
		if r.Interface != "" {
			c.doc.AddError(key, InterfaceName.Check(r.Interface))
		}
		c.once(key, "the rule "+r.String(), remedy)
	}
}

// notifyScript points to one script field of a state.Notify, so that the caller can replace it.
type notifyScript struct {
	key    string
	script **state.ScriptCheck
}

func scriptsOf(n *state.Notify) []notifyScript {
	return []notifyScript{
		{"master", &n.Master}, {"backup", &n.Backup}, {"fault", &n.Fault}, {"stop", &n.Stop}, {"any", &n.Any},
	}
}

func (c *checker) notify(path string, n *state.Notify) {
	for key, s := range n.Scripts() {
		c.script(path+"."+key, s)
	}
	if *n == (state.Notify{Timeout: n.Timeout}) {
		c.doc.Add(path, "no script is configured",
			"add one of `master`, `backup`, `fault`, `stop` and `any`, as in `any: /etc/vipd/scripts/notify`")
	}
}
