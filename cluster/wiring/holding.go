package wiring

import (
	"maps"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/control/hook"
	"vipd/cluster/control/serving"
	"vipd/cluster/control/vrrprouter"
	"vipd/cluster/loop"
)

// fenceRemovalReportedFor is how long a node reports that another program has removed its fence. Restoring the fence
// takes milliseconds, but a program that removes it again and again must not flood the history.
const fenceRemovalReportedFor = 10 * time.Second

// openRouters creates the components that run VRRP.
func (m *Member) openRouters() {
	m.Fallback = vrrprouter.NewFallback(vrrprouter.FallbackOptions{
		Self:         m.Self,
		Clock:        m.Clock,
		Log:          m.Log,
		Replica:      m.Raft,
		Reports:      m.Reports,
		Gate:         m.Gate,
		Lease:        m.Lease,
		LeaseChanged: m.Lease.Changes(),
		Suppressed:   m.Drills.Suppressing,
	})
	m.Routers = vrrprouter.NewManager(vrrprouter.Options{
		Node:          m.Self.Node,
		Clock:         m.Clock,
		Log:           m.Log,
		Replica:       m.Raft,
		Reports:       m.Reports,
		Lease:         m.Lease,
		Permits:       m.Gate.Permits,
		HasAddress:    m.Options.Network.HasAddress,
		StatusChanged: &m.Reports.Outdated,
	})
}

// openHolder creates the components that claim and serve addresses.
func (m *Member) openHolder() {
	kernel := m.Options.Kernel
	links := m.Options.Links
	m.announcer = serving.OpenAnnouncer(kernel, m.Gate, m.Raft, m.metrics)
	m.opened = append(m.opened, m.announcer.Close)
	handover := hook.Handover{
		Node:       m.Self.Node,
		Log:        m.Log,
		Scripts:    m.scripts,
		InFallback: func(group string) bool { return m.Fallback.Priorities()[group] != 0 },
	}
	m.addresses = serving.NewReconciler(serving.Options{
		Self:             m.Self,
		Clock:            m.Clock,
		Log:              m.Log,
		Fatal:            m.fatal,
		Replica:          m.Raft,
		Reports:          m.Reports,
		Host:             m.host,
		Lease:            m.Lease,
		Fallback:         m.Fallback,
		Routers:          m.Routers,
		Announcer:        m.announcer,
		Scripts:          handover,
		LinkHealth:       links.Health,
		ResetConnections: kernel.ResetConnections,
		RecordTakeovers:  m.Recorder.RecordTakeovers,
		Triggers:         []*loop.Topic{m.Lease.Changes(), &m.Fallback.Changed},
		StatusChanged:    &m.Reports.Outdated,
	})
	links.OnChange(m.addresses.LinksChanged)
	m.opened = append(m.opened, func() error {
		links.OnChange(func([]string) {})
		return nil
	})
	m.conflicts = serving.NewConflictProbe(serving.ConflictProbeOptions{
		Log:           m.Log,
		Replica:       m.Raft,
		Gate:          m.Gate,
		Probe:         kernel.Probe,
		MemberMACs:    m.Reports.MACs,
		MarkUsed:      m.Lease.MarkUsed,
		StatusChanged: &m.Reports.Outdated,
	})
}

// openHooks creates the components that follow the served groups.
func (m *Member) openHooks() {
	m.routes = hook.NewRoutes(hook.RoutesOptions{
		Node:           m.Self.Node,
		Log:            m.Log,
		Replica:        m.Raft,
		Holder:         m.addresses,
		SetRoutes:      m.Options.Kernel.SetRoutes,
		KeptForRestart: m.Gate.Kept,
		HostChanged:    &m.addresses.HostChanged,
		StatusChanged:  &m.Reports.Outdated,
	})
	m.Notify = hook.NewNotifier(hook.NotifierOptions{
		Node:          m.Self.Node,
		Log:           m.Log,
		Replica:       m.Raft,
		Holder:        m.addresses,
		Scripts:       m.scripts,
		Registry:      m.metrics,
		HasLease:      m.Lease.HasLease,
		Fitness:       m.Reports.OwnHealth,
		Triggers:      []*loop.Topic{m.Lease.Changes(), &m.Reports.HealthChanged},
		StatusChanged: &m.Reports.Outdated,
	})
	m.attacher = hook.NewAttacher(hook.AttacherOptions{
		Node:          m.Self.Node,
		Log:           m.Log,
		Replica:       m.Raft,
		Holder:        m.addresses,
		Scripts:       m.scripts,
		Resumed:       m.host.Adopted != nil,
		StatusChanged: &m.Reports.Outdated,
	})
	limitRouting := m.Options.Kernel.LimitRouting
	if !m.Gate.Enforced() {
		limitRouting = func(time.Duration) error { return nil } // `fence: none` means no packet filter at all
	}
	m.routed = hook.NewRoutingFence(hook.RoutingFenceOptions{
		Log:            m.Log,
		Replica:        m.Raft,
		Holder:         m.addresses,
		LimitRouting:   limitRouting,
		LeaseLeft:      func() time.Duration { return m.Gate.Deadline().Sub(m.Clock.Now()) },
		KeptForRestart: m.Gate.Kept,
	})
}

// reportHolding adds the status of the routers, the addresses and the hooks to a report.
func (m *Member) reportHolding(report *health.Report) {
	routers := m.Routers.Status()
	report.Routers = routers.Routers
	report.Sources = routers.Sources
	report.OtherVRRP = routers.OtherProgram

	held := m.addresses.Status()
	report.Guarded = held.GuardedIndex
	report.Holds = held.Groups
	report.Scripts = map[string]string{}
	for group, handover := range held.Handovers {
		report.Scripts[group] = handover.Script()
	}
	report.Networks = held.Networks
	report.Gateways = held.Gateways
	report.InUse = map[string]string{}
	for ip, mac := range m.conflicts.InUse() {
		report.InUse[ip.String()] = m.Reports.HostOf(mac)
	}

	attach := m.attacher.Status()
	report.AttachFailed = map[string]health.AttachFailure{}
	for group, failure := range attach.Failures {
		failure.For = time.Since(failure.Since)
		report.AttachFailed[group] = failure
	}
	report.GroupProblems = merge(routers.Obstacles, held.Ineligible)
	report.Refused = merge(held.Refused, attach.Refused)
	report.Avoided = merge(held.Avoided, attach.Avoided)

	report.Conditions = append(report.Conditions, m.fenceConditions()...)
	// One cause often affects every group, so each list is cut to keep the report within a datagram.
	const maxConditions = 8
	for _, conditions := range [][]condition.Condition{
		routers.Conditions, held.Conditions, m.routes.Status(), m.Notify.Status(),
	} {
		report.Conditions = append(report.Conditions, conditions[:min(len(conditions), maxConditions)]...)
	}
}

func (m *Member) fenceConditions() []condition.Condition {
	switch {
	case m.Keyring.IsWitness() || m.View().Nodes[m.Self.Node].IsWitness():
		return nil // A witness holds nothing, so its packet filter does not matter.
	case !m.Gate.Enforced():
		return []condition.Condition{condition.OfNode(condition.FenceDisabled, m.Self.Node, "")}
	case m.Gate.RemovedWithin(fenceRemovalReportedFor):
		return []condition.Condition{condition.OfNode(condition.FenceRemoved, m.Self.Node, "")}
	}
	return nil
}

func merge(a, b map[string]string) map[string]string {
	merged := make(map[string]string, len(a)+len(b))
	maps.Copy(merged, a)
	maps.Copy(merged, b)
	return merged
}
