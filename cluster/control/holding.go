package control

import (
	"maps"
	"net"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/control/hook"
	"vipd/cluster/control/placement"
	"vipd/cluster/control/serving"
	"vipd/cluster/control/tickle"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// fenceRemovalReportedFor is how long a node reports that another program has removed its fence. Restoring the fence
// takes milliseconds, but a program that removes it again and again must not flood the history.
const fenceRemovalReportedFor = 10 * time.Second

// addRouters creates the components that run VRRP.
func (c *Control) addRouters() {
	o := c.options
	c.Fallback = vrrprouter.NewFallback(vrrprouter.FallbackOptions{
		Self:         c.core.Self,
		Log:          o.Log,
		Replica:      c.core.Raft,
		Health:       c.Health,
		Gate:         c.core.Fallback,
		Lease:        c.core.Lease,
		LeaseChanged: c.core.Lease.Changes(),
		Suppressed:   c.Drills.IsSilent,
	})
	c.Routers = vrrprouter.NewManager(vrrprouter.Options{
		Node:          c.core.Self.Node,
		Clock:         o.Clock,
		Kernel:        o.Kernel,
		Log:           o.Log,
		Replica:       c.core.Raft,
		Health:        c.Health,
		Lease:         c.core.Lease,
		Permits:       c.core.Gate.Permits,
		HasAddress:    o.HasAddress,
		StatusChanged: &c.Outdated,
	})
}

// addHolder creates the components that claim and serve addresses.
func (c *Control) addHolder() {
	o := c.options
	c.Addresses = serving.NewReconciler(serving.Options{
		Self:            c.core.Self,
		Clock:           o.Clock,
		Log:             o.Log,
		Health:          c.Health,
		Lease:           c.core.Lease,
		RestartHold:     c.core.RestartHold,
		Gate:            c.core.Gate,
		Server:          c.core.Server,
		Host:            c.core.Host,
		Fallback:        c.Fallback,
		Routers:         c.Routers,
		Scripts:         hook.Handover{Node: c.core.Self.Node, Log: o.Log, Scripts: c.scripts()},
		Prepared:        c.core.Prepared,
		Systemd:         c.core.Systemd,
		Permits:         c.core.Units,
		Inherited:       c.core.Inherited,
		GuardedByAll:    c.core.Progress.GuardedByAll,
		MaxDowntime:     c.core.Renewals.MaxDowntime,
		LastLoss:        o.LastLoss,
		LinkHealth:      o.Links.Health,
		ForgetStreams:   o.Kernel.ForgetStreams,
		RunChecks:       c.Checks.Once,
		RunCheckOn:      checkPeers{c}.Retest,
		RecordTakeovers: func(takeovers []serving.Takeover) { c.observer.Takeovers(takeovers) },
		Triggers: []*loop.Topic{
			c.core.Raft.Commits(), c.core.Lease.Changes(), c.core.GateChanged, c.core.Refreshed,
			c.core.ProgressChanged.Later(), &c.Fallback.Changed,
		},
		StatusChanged: &c.Outdated,
	})
	c.takeovers = consensus.NewSyncer(consensus.SyncerOptions{
		Node:     c.core.Self.Node,
		Log:      o.Log,
		Replica:  c.core.Raft,
		Proposer: c.core.Log,
		Due:      c.Addresses.Unrecorded,
		Triggers: []*loop.Topic{c.Addresses.ActiveChanged().Later(), c.core.Lease.Changes()},
	})
	c.Conflicts = serving.NewConflictProbe(serving.ConflictProbeOptions{
		Log:           o.Log,
		Replica:       c.core.Raft,
		Gate:          c.core.Gate,
		GateChanged:   c.core.GateChanged,
		Probe:         o.Kernel.Probe,
		MemberMACs:    func() []net.HardwareAddr { return c.Health.Cluster().MACs() },
		MarkUsed:      c.core.Lease.MarkUsed,
		StatusChanged: &c.Outdated,
	})
}

func (c *Control) scripts() observedScripts {
	return observedScripts{Executor: c.core.Scripts, control: c}
}

// addHooks creates the components that follow the served groups.
func (c *Control) addHooks() {
	c.routes = hook.NewRoutes(hook.RoutesOptions{
		Node:           c.core.Self.Node,
		Log:            c.options.Log,
		Replica:        c.core.Raft,
		Holder:         c.Addresses,
		SetRoutes:      c.options.Kernel.SetRoutes,
		KeptForRestart: c.core.RestartHold.Kept,
		HostChanged:    &c.Addresses.HostChanged,
		StatusChanged:  &c.Outdated,
	})
	c.Notifier = hook.NewNotifier(hook.NotifierOptions{
		Node:     c.core.Self.Node,
		Log:      c.options.Log,
		Replica:  c.core.Raft,
		Holder:   c.Addresses,
		Scripts:  c.scripts(),
		Registry: c.options.Metrics,
		HasLease: c.core.Lease.HasLease,
		Fitness: func(view *state.State) placement.NodeHealth {
			standby := c.Health.Cluster().Own()
			standby.Holds = nil // The report may still list a group that the node has just given up.
			standby.Defers = nil
			return standby.Health(view)
		},
		Triggers:      []*loop.Topic{c.core.Lease.Changes(), &c.Health.HealthChanged},
		StatusChanged: &c.Outdated,
	})
	c.Attacher = hook.NewAttacher(hook.AttacherOptions{
		Node:          c.core.Self.Node,
		Log:           c.options.Log,
		Clock:         c.options.Clock,
		Replica:       c.core.Raft,
		Holder:        c.Addresses,
		Scripts:       c.scripts(),
		Resumed:       c.core.Adopted,
		StatusChanged: &c.Outdated,
	})
	c.scriptFiles = hook.NewScriptFiles(hook.ScriptFilesOptions{
		Node: c.core.Self.Node, Replica: c.core.Raft, MayRun: c.core.Scripts.MayRun, Digest: c.options.ScriptDigest,
		StatusChanged: &c.Outdated,
	})
	limitRouting := c.options.Kernel.LimitRouting
	if !c.core.Fence.Enforced() {
		limitRouting = func(time.Duration) error { return nil } // `fence: none` means no packet filter at all
	}
	c.routed = hook.NewRoutingFence(hook.RoutingFenceOptions{
		Log:            c.options.Log,
		Replica:        c.core.Raft,
		Holder:         c.Addresses,
		LimitRouting:   limitRouting,
		LeaseLeft:      func() time.Duration { return c.core.Gate.Deadline().Sub(c.options.Clock.Now()) },
		KeptForRestart: c.core.RestartHold.Kept,
	})
}

// addTickles creates the components that reset the clients' connections after a change of the holder.
func (c *Control) addTickles() {
	o := c.options
	c.Connections = tickle.NewPublisher(tickle.PublisherOptions{
		Log: o.Log, Health: c.Health, Holder: c.Addresses, Sockets: o.Kernel, Send: o.SendConnections,
	})
	c.Tickler = tickle.NewTickler(tickle.TicklerOptions{
		Log: o.Log, Replica: c.core.Raft, Holder: c.Addresses, OnHost: c.core.Server.OnHost, Tickle: o.Kernel.Tickle,
	})
}

// reportHolding adds the status of the routers, the addresses and the hooks to a report.
func (c *Control) reportHolding(report *health.Report) {
	routers := c.Routers.Status()
	report.Routers = routers.Routers
	report.NoOutsideMaster = routers.NoOutsideMaster
	report.Sources = routers.Sources
	report.OtherVRRP = routers.OtherProgram

	held := c.Addresses.Status()
	report.SpecIndex = held.SpecIndex
	report.Holds = held.Groups
	report.Released = held.Released
	report.Scripts = map[string]string{}
	for group, handover := range held.Handovers {
		if handover != serving.CleaningUp {
			report.Scripts[group] = string(handover)
		}
	}
	report.Networks = held.Networks
	report.Gateways = held.Gateways
	report.InUse = map[string]string{}
	for ip, mac := range c.Conflicts.InUse() {
		report.InUse[ip.String()] = c.Health.Cluster().HostOf(mac)
	}

	attach := c.Attacher.Status()
	report.AttachFailed = attach.Failures
	report.ServiceFailures = held.ServiceFailures
	report.FailsOnLoopback = held.FailsOnLoopback
	report.Flaps = slices.Concat(held.OnProbation, attach.OnProbation)
	report.ScriptDigests = c.scriptFiles.Digests()
	missing := c.scriptFiles.Problems()
	maps.DeleteFunc(missing, func(group, _ string) bool {
		// A node that has the group needs the script no more, and must not lose the group over it.
		return held.Groups == nil || held.Groups[group] != 0 || held.Handovers[group] != serving.NoHandover
	})
	report.GroupProblems = merge(routers.Obstacles, missing, held.Ineligible)
	report.Refused = merge(held.Refused, attach.Refused)
	unsteady := c.avoidedWhileUnsteady(held.Groups)
	report.Avoided = merge(unsteady, routers.Avoided, c.avoidedWhileBooting(), held.Avoided, c.Drills.Avoided())
	for _, group := range slices.Sorted(maps.Keys(merge(report.Refused, held.Avoided, unsteady))) {
		if held.Groups[group] == 0 {
			report.Untested = append(report.Untested, group)
		}
	}

	report.Conditions = append(report.Conditions, c.fenceConditions()...)
	// One cause often affects every group, so each list is cut to keep the report within a datagram.
	const maxConditions = 8
	for _, conditions := range [][]condition.Condition{
		routers.Conditions, held.Conditions, c.routes.Status(), c.Notifier.Status(),
	} {
		report.Conditions = append(report.Conditions, conditions[:min(len(conditions), maxConditions)]...)
	}
}

// avoidedWhileBooting keeps a host from preempting before its services have started. It may still take a group that no
// other node can hold.
func (c *Control) avoidedWhileBooting() map[string]string {
	if c.options.IsBooting == nil || !c.options.IsBooting() {
		return nil
	}
	avoided := map[string]string{}
	for group := range c.core.Raft.View().Groups {
		avoided[group] = "its host is still booting"
	}
	return avoided
}

// avoidedWhileUnsteady keeps the node from taking groups back through a cable that may still be bad. It remains a last resort.
func (c *Control) avoidedWhileUnsteady(holds map[string]uint64) map[string]string {
	cluster := c.Health.Cluster()
	view := cluster.State
	avoided := map[string]string{}
	for _, iface := range c.segmentProbe.Untested(cluster) {
		for _, ip := range view.Catalog().ByInterface[iface] {
			if group := view.GroupOf(ip).Name; holds[group] == 0 && cluster.HolderOf(group) != "" {
				avoided[group] = "it has not tested its link on " + iface + " yet"
			}
		}
	}
	for _, iface := range c.segmentProbe.Status().Unsteady {
		for _, ip := range view.Catalog().ByInterface[iface] {
			if group := view.GroupOf(ip).Name; holds[group] == 0 {
				avoided[group] = "its link on " + iface + " has only just returned"
			}
		}
	}
	return avoided
}

func (c *Control) fenceConditions() []condition.Condition {
	switch removedAt := c.core.Fence.Status().RemovedAt; {
	case c.options.RunsAsWitness || c.core.Raft.View().Nodes[c.core.Self.Node].IsWitness():
		return nil // A witness holds nothing, so its packet filter does not matter.
	case !c.core.Fence.Enforced():
		return []condition.Condition{condition.OfNode(condition.FenceDisabled, c.core.Self.Node, "")}
	case removedAt != 0 && c.options.Clock.Now().Sub(removedAt) < fenceRemovalReportedFor:
		return []condition.Condition{condition.OfNode(condition.FenceRemoved, c.core.Self.Node, "")}
	}
	return nil
}

func merge(all ...map[string]string) map[string]string {
	merged := map[string]string{}
	for _, reasons := range all {
		maps.Copy(merged, reasons)
	}
	return merged
}
