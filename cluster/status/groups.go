package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/state"
)

// group is the verdict on one group.
type group struct {
	spec       *state.Group
	assignment *state.Assignment
	holder     string // empty if there is none, or if it is unknown
	state      api.GroupState
	conditions []condition.Condition // that led to state
	service    health.ServiceVerdict

	// ranking and otherNodes are set by cluster.rank.
	ranking    []placement.Candidate
	otherNodes int
	preferred  string // see [placement.Preferred]
}

// stateFor maps the conditions of a group to the state that each of them implies.
var stateFor = map[condition.Code]api.GroupState{
	condition.GroupDown:          api.GroupDown,
	condition.GroupUnreachable:   api.GroupUnreachable,
	condition.VirtualMACBlocked:  api.GroupUnreachable,
	condition.AddressInUse:       api.GroupUnreachable,
	condition.AttachFailed:       api.GroupUnreachable,
	condition.AttachInProgress:   api.GroupUnreachable,
	condition.FenceClosed:        api.GroupUnreachable,
	condition.ServiceFailing:     api.GroupDegraded,
	condition.ServiceUnreachable: api.GroupUnverified,
	condition.ServiceStarting:    api.GroupDegraded,
	condition.AddressConflict:    api.GroupUnverified,
	condition.GroupUnverified:    api.GroupUnverified,
	condition.AttachUnverified:   api.GroupUnverified,
	condition.PingsDropped:       api.GroupUnverified,
	condition.GroupNotProbed:     api.GroupUnverified,
}

// add records a condition of the group. The worst state that any condition implies becomes the group's state.
func (g *group) add(code condition.Code, detail string, since time.Time) {
	g.conditions = append(g.conditions, condition.OfGroup(code, g.spec.Name, g.holder, detail).StartedAt(since))
	bestFirst := api.GroupStates()
	if implied := stateFor[code]; slices.Index(bestFirst, implied) > slices.Index(bestFirst, g.state) {
		g.state = implied
	}
}

// judge decides who holds a group and whether clients are served.
func (c *cluster) judge(spec *state.Group) *group {
	g := &group{spec: spec, assignment: c.State.Assignments[spec.Name], state: api.GroupUnknown}
	if !c.hasQuorum() {
		if router := c.report(c.Local.Name).Routers[spec.Name]; router.WithoutLease && router.IsMaster() {
			g.holder = c.Local.Name
			g.state = api.GroupUnverified
			if report := c.report(g.holder); report.FailingCheck(c.State, spec) != "" {
				c.judgeService(g)
			}
		}
		return g
	}
	assigned := g.assignment.Holder
	g.holder = c.reportedHolder(g)
	switch {
	case g.holder != "":
		c.judgeHolder(g)
	case c.Local.CatchingUp:
		// The assignment may be outdated, so its holder's report proves nothing.
	case c.nodes[assigned] == api.Restarting:
		// The kernel keeps serving if only the daemon is gone, but not if the host has died.
		g.holder = assigned
	case c.isAliveButUnheard(assigned):
		g.holder = assigned
		g.state = api.GroupUnverified
		g.add(condition.GroupUnverified, c.Local.Name+" is receiving no reports from "+assigned, time.Time{})
	case slices.ContainsFunc(g.assignment.Next, c.isAliveButUnheard):
		// That successor may have taken over, and this node may be too far behind in the log to know.
	default:
		c.judgeOutage(g)
	}
	return g
}

// isAliveButUnheard reports whether a node has a lease although its reports do not reach the local node.
func (c *cluster) isAliveButUnheard(node string) bool {
	return c.nodes[node] == api.Alive && !c.isReporting(node)
}

// reportedHolder returns the node whose current report says that it has a group, or "" if there is none. That need
// not be the assigned node: a successor takes over before the log says so, and without a leader the log never does.
func (c *cluster) reportedHolder(g *group) string {
	name := g.spec.Name
	has := func(node string) bool {
		report := c.report(node)
		_, runsRouter := report.Routers[name]
		waitsForScript := report.Scripts[name] != "" // a virtual router is already MASTER during the prepare script
		hasGroup := report.Holds[name] != 0 || runsRouter && !waitsForScript
		mayHaveLease := c.nodes[node] != api.NoLease || c.servesDuringDrill(node)
		return hasGroup && c.isReporting(node) && mayHaveLease
	}
	// After the fallback, the assigned node may run a router that is only the backup of another member's.
	serves := func(node string) bool { return has(node) && c.report(node).Holds[name] != 0 }
	// A daemon that dies hands over long before its last report has expired. A successor knows better, because it has the grant.
	if own := c.report(c.Local.Name); g.spec.VRRP == nil && c.Local.Lease > 0 {
		if own.Holds[name] >= g.assignment.Generation && serves(c.Local.Name) {
			return c.Local.Name
		}
		if own.Scripts[name] == health.Preparing {
			return ""
		}
	}
	for _, matches := range []func(string) bool{serves, has} {
		if matches(g.assignment.Holder) {
			return g.assignment.Holder
		}
		if i := slices.IndexFunc(c.involved[name], matches); i >= 0 {
			return c.involved[name][i]
		}
	}
	return ""
}

// judgeOutage explains why no node has a group.
func (c *cluster) judgeOutage(g *group) {
	g.state = api.GroupDown
	assigned := g.assignment.Holder
	script := c.runningScript(g.spec.Name)
	switch conflict := AddressInUse(c.State, g.spec, c.report(assigned)); {
	case script != "":
		g.add(condition.GroupDown, "waiting for "+script, time.Time{})
	case assigned == "":
		g.add(condition.GroupDown, "", g.assignment.Since)
	case c.nodes[assigned] != api.Alive:
		detail := fmt.Sprintf("its holder %s is in the state %q, and no node has taken over", assigned, c.nodes[assigned])
		g.add(condition.GroupDown, detail, time.Time{})
	case conflict != "":
		g.add(condition.AddressInUse, conflict, time.Time{})
	case c.report(assigned).StartupWait:
		detail := assigned + " is waiting until earlier leases have expired, which takes up to a minute after `vipctl recover`"
		g.add(condition.GroupDown, detail, time.Time{})
	default:
		g.add(condition.GroupDown, assigned+" has not added the addresses yet", time.Time{})
	}
}

// runningScript describes the script, or whatever else, that a group is waiting for. It returns "" if there is none.
func (c *cluster) runningScript(group string) string {
	for _, node := range c.involved[group] {
		switch script := c.report(node).Scripts[group]; {
		case script == "" || !c.isReporting(node):
		case script == health.AwaitingLog:
			return "the log to record that " + node + " takes it"
		case c.report(node).IsChangingUnit(group):
			return fmt.Sprintf("its service to %s on %s", script, node)
		default:
			return fmt.Sprintf("its %s script on %s", script, node)
		}
	}
	return ""
}

// AddressInUse describes the first address of a group that the reporting node is not adding because another host
// already uses it. It returns "" if there is no such address.
func AddressInUse(view *state.State, g *state.Group, report *health.Report) string {
	if len(report.InUse) == 0 {
		return ""
	}
	for _, ip := range g.IPs() {
		switch user := report.InUse[ip.String()]; {
		case view.Nodes[user] != nil:
			return fmt.Sprintf("%s is in use by another program or a container on %s", ip, user)
		case user != "":
			return fmt.Sprintf("%s is in use by %s, which is not a member of the cluster", ip, user)
		}
	}
	return ""
}

// judgeHolder decides the state of a group whose holder is reporting.
func (c *cluster) judgeHolder(g *group) {
	name := g.spec.Name
	report := c.report(g.holder)
	if router, runs := report.Routers[name]; runs && !router.IsMaster() {
		g.state = api.GroupBackup
		// A report with very many routers omits Master and Since.
		if router.Missing || (!router.Master.IsValid() && !router.Since.IsZero()) {
			g.add(condition.GroupDown, "its virtual router on "+g.holder+" is waiting to become master", router.Since)
		}
		return
	}
	g.state = api.GroupServing
	if fence := c.Local.Fence; g.holder == c.Local.Name && fence != nil && fence.Enforced && !fence.Open {
		g.add(condition.FenceClosed, "", time.Time{})
	}
	if conflict := AddressInUse(c.State, g.spec, report); conflict != "" {
		g.add(condition.AddressInUse, conflict, time.Time{})
	}
	for _, reported := range report.Conditions {
		if _, affectsState := stateFor[reported.Code]; affectsState && reported.Subject == name {
			g.add(reported.Code, reported.Detail, reported.Since)
		}
	}
	c.judgeService(g)
	switch attach := report.AttachFailed[name]; {
	case attach.IsMoving:
		g.add(condition.AttachInProgress, "", attach.Since)
	case attach.Why != "" && attach.Unsure:
		g.add(condition.AttachUnverified, attach.Why, attach.Since)
	case attach.Why != "":
		g.add(condition.AttachFailed, attach.Why, attach.Since)
	}
	c.judgeReachability(g)
}

// judgeService applies the group's checks on the holder, and those that other hosts run as its clients.
func (c *cluster) judgeService(g *group) {
	report := c.report(g.holder)
	if len(c.State.ServiceChecks(g.spec)) > 0 {
		g.service = health.ServiceVerdictOf(c.State, g.spec, g.holder, c.currentReports())
	}
	for _, use := range g.spec.Checks {
		if ip := report.Checks[use.Name].Reaches; c.State.GroupOf(ip) == g.spec && !c.State.TestsService(use.Name) {
			g.add(condition.CheckTestsVIP, fmt.Sprintf("the host name in %s leads to %s", use.Name, ip), time.Time{})
		}
	}
	service := g.service
	switch failing := cmp.Or(report.FailingCheck(c.State, g.spec), report.MissingRole(c.State, g.spec)); {
	case failing != "":
		g.add(condition.ServiceFailing, describeCheck(failing, report), report.Checks[failing].Since)
	case service.Own.State == check.Failing:
		g.add(condition.ServiceFailing, describeCheck(service.Check, report), service.Own.Since)
	case report.IsChangingUnit(g.spec.Name) && report.Scripts[g.spec.Name] != health.CheckingUnit:
		g.add(condition.GroupDown, fmt.Sprintf("waiting for its service to %s on %s", report.Scripts[g.spec.Name], g.holder), time.Time{})
	case service.Own.State == check.Starting:
		g.add(condition.ServiceStarting, service.DescribeOwn(), service.Own.Since)
	case service.IsUnreachable():
		g.add(condition.ServiceUnreachable, service.DescribeClients(), service.Client.Since)
	case service.Own.State == check.OK && len(service.FailedClients) > 0:
		g.add(condition.GroupPartlyReachable, service.DescribeClients(), service.Client.Since)
	}
}

func describeCheck(name string, report *health.Report) string {
	if text := strings.TrimSpace(report.Checks[name].Text); text != "" {
		return fmt.Sprintf("%s (%s)", name, text)
	}
	return name
}

// candidate returns the entry of a node in the group's ranking. The ranking leaves out only nodes without a problem.
func (g *group) candidate(node string) placement.Candidate {
	for _, candidate := range g.ranking {
		if candidate.Node == node {
			return candidate
		}
	}
	return placement.Candidate{Node: node, Eligible: true, MayKeep: true}
}

// rank ranks the nodes for some groups. limit is passed to [placement.RankBest].
func (c *cluster) rank(names []string, limit int) {
	holders := placement.HoldersOf(c.State)
	for _, name := range names {
		g := c.groups[name]
		g.ranking, g.otherNodes = placement.RankBest(c.State, c.Fitness, g.spec, holders, limit)
		g.preferred = placement.Preferred(c.State, c.Fitness, g.spec, holders)
		for i, problem := range g.conditions {
			if problem.Code == condition.GroupDown && problem.Detail == "" {
				g.conditions[i].Detail = c.whyUnassigned(g)
			}
		}
	}
}

// whyUnassigned says why a ranked group is assigned to no node.
func (c *cluster) whyUnassigned(g *group) string {
	if len(g.ranking) > 0 && g.ranking[0].Eligible {
		if c.State.Paused != nil {
			return g.ranking[0].Node + " could take over, but " + FailoverPaused
		}
		return g.ranking[0].Node + " could take over, but no leader has assigned the group yet"
	}
	isWitness := func(candidate placement.Candidate) bool { return c.State.Nodes[candidate.Node].IsWitness() }
	return Exclusions(slices.DeleteFunc(slices.Clone(g.ranking), isWitness))
}

// Exclusions says why the ineligible nodes of a ranking are ineligible. Nodes with the same reason are listed
// together.
func Exclusions(ranking []placement.Candidate) string {
	nodesByReason := map[string][]string{}
	for _, candidate := range ranking {
		if !candidate.Eligible {
			nodesByReason[candidate.Why] = append(nodesByReason[candidate.Why], candidate.Node)
		}
	}
	var reasons []string
	for reason, nodes := range nodesByReason {
		slices.Sort(nodes)
		reasons = append(reasons, condition.Enumerate(nodes)+": "+reason)
	}
	slices.Sort(reasons)
	return strings.Join(reasons, "; ")
}

func (c *cluster) groupStatus(g *group) api.GroupStatus {
	a := g.assignment
	status := api.GroupStatus{
		Name:          g.spec.Name,
		State:         g.state,
		Holder:        g.holder,
		Assigned:      a.Holder,
		Since:         a.Since,
		Reason:        a.Reason.String(),
		Why:           a.Reason,
		Generation:    a.Generation,
		Next:          []string{},
		Addresses:     []string{},
		Pinned:        a.Pinned,
		Stale:         a.Stale,
		ServiceChecks: append([]string{}, c.State.ServiceChecks(g.spec)...),
		Preferred:     g.preferred,
		Nodes:         g.ranking,
		OtherNodes:    g.otherNodes,
	}
	status.DownSince = c.downSince(g)
	if c.canJudge() {
		status.Standbys = c.standbys(g)
	}
	if g.holder != "" && c.State.Paused == nil {
		afterCrash := c.afterCrashOf(g.holder)
		for _, node := range a.Next {
			if node != g.holder && afterCrash.mayServe(node, g) {
				status.Next = append(status.Next, node)
			}
		}
	}
	for _, address := range g.spec.Addresses {
		status.Addresses = append(status.Addresses, address.Prefix.String())
	}
	if g.spec.VRRP != nil {
		status.VRRP = c.vrrpStatus(g)
	}
	return status
}

// downSince returns the start of the oldest condition that keeps clients from a group, or the zero time.
func (c *cluster) downSince(g *group) (oldest time.Time) {
	for _, problem := range g.conditions {
		implied := stateFor[problem.Code]
		isOutage := implied != "" && !implied.Up()
		if since := c.startOf(problem); isOutage && (oldest.IsZero() || since.Before(oldest)) {
			oldest = since
		}
	}
	return oldest
}

func (c *cluster) vrrpStatus(g *group) *api.VRRPStatus {
	reported := c.report(g.holder).Routers[g.spec.Name]
	if own := c.report(c.Local.Name).Routers[g.spec.Name]; own.WithoutLease {
		reported = own
	}
	status := &api.VRRPStatus{
		RouterID:  g.spec.VRRP.RouterID,
		Version:   g.spec.VRRP.Version,
		Interface: g.spec.Interface,
		State:     reported.State,
		Fallback:  reported.WithoutLease,
		Since:     reported.Since,
		Priority:  reported.Priority,
		Sent:      reported.Sent,
		Unsent:    reported.Unsent,
		Received:  reported.Received,
		Dropped:   map[string]uint64{},
	}
	maps.Copy(status.Dropped, reported.Dropped)
	if reported.Master.IsValid() {
		status.Master = reported.Master.String()
	}
	if status.Priority == 0 {
		status.Priority = vrrprouter.AdvertPriority(c.State, g.spec, 0)
	}
	return status
}
