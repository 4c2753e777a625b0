package health

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/bond"
	"vipd/cluster/control/check"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/vip"
)

// Sender sends a report to all other members, or to some of them. The datagram may get lost.
type Sender interface {
	SendReport(wire.Report)
	SendReportTo(nodes []string, report wire.Report)
}

// Host lists the network interfaces by name, like [vip.Host].
type Host interface {
	Interfaces() (map[string]vip.Interface, error)
}

// Links monitors the links below the interfaces, like [bond.Monitor].
type Links interface {
	SetUses(uses map[string][]netip.Addr)
	Health(name string) bond.Health
}

// ReporterOptions configure a Reporter.
type ReporterOptions struct {
	Self    state.Identity
	Replica consensus.Replica
	Store   *Store
	Peers   Sender
	Host    Host
	Links   Links
	// Serves reports whether the fence passes a virtual IP, or will once a pending transaction has completed.
	Serves func(netip.Addr) bool
	// Compose returns a report with the status of the node's components. The Reporter adds the rest.
	Compose func() Report
	// Triggers are notified when the result of Compose may have changed.
	Triggers []*loop.Topic
}

// Reporter publishes this node's report. At every cluster size, it sends each change to all members at once, and repeats
// the report every second in case a datagram was lost. A member that has just started also gets the report at once.
type Reporter struct {
	opts     ReporterOptions
	wake     chan struct{}
	outdated chan struct{}
	stopping atomic.Bool

	// The following are used only by Run.
	basis        Cluster // from which the last report was composed
	last         wire.Report
	repeatAt     time.Time // the next tick
	recheckAt    time.Time // zero unless the last report changes by itself before the next tick
	shared       sharedFaults
	flaps        placement.Flaps
	ipv6         ipv6Switches
	uplinkLostAt map[string]time.Time // by interface
	blackholes   blackholes
	probeGaps    probeGaps
	conditions   probeConditions
}

// NewReporter returns a Reporter that sends nothing until Run is called.
func NewReporter(opts ReporterOptions) *Reporter {
	causes := append([]*loop.Topic{&opts.Store.ProbesChanged, &opts.Store.PeerStarted}, opts.Triggers...)
	outdated := loop.Subscribe(causes...) // subscribed first, so that it is signaled by the time wake is
	wake := loop.Subscribe(append(causes, opts.Replica.Commits().Later())...)
	return &Reporter{opts: opts, wake: wake, outdated: outdated, blackholes: blackholes{}, probeGaps: probeGaps{}}
}

// SetStopping reports that this node should hold nothing because its daemon is stopping, or takes that back.
func (r *Reporter) SetStopping(stopping bool) {
	r.stopping.Store(stopping)
	loop.Wake(r.outdated, r.wake)
}

// Run publishes reports until ctx ends.
func (r *Reporter) Run(ctx context.Context) error {
	pace := loop.Pace{Limit: loop.Tick}
	loop.Run(ctx, r.wake, func() time.Duration {
		if loop.Woken(r.outdated) || r.isOutdatedBy(r.opts.Replica.View()) || r.isRepetitionDue() || r.isRecheckDue() {
			began := time.Now()
			r.report()
			// A report that seems slow may have been interrupted by a stall, after which the peers need the next one promptly.
			pace.Rest(ctx, began, r.basis.State.Profile.Renew)
		}
		if !r.recheckAt.IsZero() {
			return min(time.Until(r.recheckAt), time.Until(r.repeatAt))
		}
		return time.Until(r.repeatAt)
	})
	return nil
}

// newPeers returns the peers that may have missed the last report: those that have restarted since, and those that have only
// just appeared in the state. A new process can acquire a group long before the next tick, and needs its peers' MAC
// addresses to tell their conflict probes from those of other hosts.
func (r *Reporter) newPeers(cluster Cluster) (peers []string) {
	for node := range cluster.State.Nodes {
		wasMember := r.basis.State != nil && r.basis.State.Nodes[node] != nil
		hasRestarted := cluster.Report(node).Incarnation != r.basis.Report(node).Incarnation
		if node != cluster.Self && (!wasMember || hasRestarted) {
			peers = append(peers, node)
		}
	}
	return peers
}

// isOutdatedBy reports whether a new state affects the report, or the leader waits to learn that this node has it.
func (r *Reporter) isOutdatedBy(view *state.State) bool {
	switch me := view.Nodes[r.opts.Self.Node]; {
	case view == r.basis.State:
		return false
	case r.basis.State == nil || me == nil || me.Leaving:
		return true
	}
	return !view.SharesPlacementInputs(r.basis.State) || view.Voters.Index != r.basis.State.Voters.Index
}

func (r *Reporter) isRepetitionDue() bool { return !time.Now().Before(r.repeatAt) }

func (r *Reporter) isRecheckDue() bool {
	return !r.recheckAt.IsZero() && !time.Now().Before(r.recheckAt)
}

// report composes a report, stores it for the local components, and sends it if that is due.
func (r *Reporter) report() {
	self := r.opts.Self
	cluster := r.opts.Store.Cluster()
	newPeers := r.newPeers(cluster)
	r.basis = cluster
	report := r.compose(cluster)
	concerned := slices.Compact(slices.Sorted(slices.Values(append(newPeers, report.withOtherHellos(cluster.Own())...))))

	changed := false
	if body := report.encode(); bytes.Equal(body, r.last.Body) {
		r.opts.Store.refresh(self.Node, self.Incarnation, r.last.Seq)
	} else {
		r.last = wire.Report{Node: self.Node, Incarnation: self.Incarnation, Seq: r.last.Seq + 1, Body: body}
		changed = r.opts.Store.put(self.Node, r.last.Seq, report)
	}
	isDue := r.isRepetitionDue()
	if isDue {
		r.repeatAt = time.Now().Add(loop.UntilTick())
	}
	datagrams := []wire.Report{r.last}
	if cluster.State.Version >= state.ComparisonVersion {
		datagrams = split(r.last)
	}
	for _, datagram := range datagrams {
		switch {
		case changed || isDue:
			r.opts.Peers.SendReport(datagram)
		case len(concerned) > 0:
			r.opts.Peers.SendReportTo(concerned, datagram)
		}
	}
}

func (r *Reporter) compose(cluster Cluster) Report {
	view := cluster.State
	self := r.opts.Self
	report := r.opts.Compose()
	report.Applied = view.Index
	report.KnownLosses = newestLoss(view, self.Node) + 1
	report.Paused = view.Paused != nil
	report.Incarnation = self.Incarnation
	if r.stopping.Load() {
		report.Stopping = true
		report.Unfit = "it stopped serving"
	}
	if err := r.addInterfaces(&report, view.Catalog().ByInterface); err != nil {
		report.Unfit = "it cannot read its interfaces: " + err.Error()
	}

	r.recheckAt = time.Time{}
	if isTemporary := r.shared.update(cluster, &report); isTemporary {
		r.recheckAt = time.Now().Add(recheckInterval)
	}

	report.Blackholed = r.blackholed(cluster, report)
	fitness := sync.OnceValue(func() placement.NodeHealth { return report.Health(view) })
	flaps := r.flaps.Update(view, self.Node, fitness, time.Duration(cluster.Now))
	report.Flaps = slices.Compact(slices.Sorted(slices.Values(slices.Concat(report.Flaps, flaps, r.blackholes.waiting(view, cluster.Now)))))
	return report
}

// newestLoss returns the highest generation of an assignment that a node has lost, or 0.
func newestLoss(view *state.State, node string) (generation uint64) {
	for _, a := range view.Assignments {
		generation = max(generation, a.LastLoss(node).Generation)
	}
	return generation
}

// addInterfaces describes the interfaces that groups use. used has the virtual IPs on each.
func (r *Reporter) addInterfaces(report *Report, used map[string][]netip.Addr) error {
	links, err := r.opts.Host.Interfaces()
	if err != nil {
		return err
	}
	r.opts.Links.SetUses(used)
	report.MACs = hostMACs(links, used)
	report.Interfaces = map[string]string{}
	report.InterfaceMACs = map[string]string{}
	report.Ports = map[string]string{}
	report.NoUplink = map[string]string{}
	report.NoTraffic = map[string]int{}
	report.Degraded = map[string]DegradedLink{}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		link := links[name]
		if isEthernet(link.MAC) {
			report.InterfaceMACs[name] = link.MAC.String()
		}
		if master := masterOf(links, link); master != "" {
			report.Ports[name] = master
		}
		report.Interfaces[name] = check.InterfaceProblem(links, name)
		if report.Interfaces[name] != "" {
			continue
		}
		if r.ipv6.isOff(name, link.IPv6, time.Now()) && slices.ContainsFunc(used[name], netip.Addr.Is6) {
			report.NoIPv6 = append(report.NoIPv6, name)
		}

		below := r.opts.Links.Health(name)
		if below.NoTraffic > 0 {
			report.NoTraffic[name] = int(below.NoTraffic.Seconds())
		}
		switch {
		case below.Unfit:
			report.Interfaces[name] = below.Reason
		case below.NoUplink:
			report.NoUplink[name] = below.Reason
		case below.Missing > 0:
			report.Degraded[name] = DegradedLink{Link: below.Link, Missing: below.Missing, Why: below.Reason}
		}
	}
	r.isolateWithoutUplink(report, time.Now())
	return nil
}

// isolateWithoutUplink reports the interfaces without an uplink as isolated, before the hellos show it. Unlike an unusable
// interface, that leaves the node as a last resort, so its guests keep the addresses while all uplinks are down.
func (r *Reporter) isolateWithoutUplink(report *Report, now time.Time) {
	lostAt := map[string]time.Time{}
	isolatedOn := map[string]time.Duration{}
	maps.Copy(isolatedOn, report.IsolatedOn)
	for name := range report.NoUplink {
		lostAt[name] = cmp.Or(r.uplinkLostAt[name], now)
		isolatedOn[name] = max(isolatedOn[name], now.Sub(lostAt[name]), 1)
	}
	r.uplinkLostAt = lostAt
	report.IsolatedOn = isolatedOn
}

// masterOf returns the name of the bridge or bond that port belongs to, or "".
func masterOf(links map[string]vip.Interface, port vip.Interface) string {
	for _, link := range links {
		if port.Master != 0 && link.Index == port.Master {
			return link.Name
		}
	}
	return ""
}

// blackholed returns the groups that are or were unreachable on this node. own is the report that is being composed.
func (r *Reporter) blackholed(cluster Cluster, own Report) map[string]Blackhole {
	view := cluster.State
	self := cluster.Self
	now := cluster.Now
	reports := cluster.Current()
	r.probeGaps.update(view, self, reports, now)
	r.conditions.update(cluster, own, r.servedGroups(view, own), reports)
	reports[self] = own // The stored report may still list a group that the node has just released.
	entries := r.blackholes.update(view, self, r.conditions.withoutStaleFailures(cluster, reports), now)
	for name, entry := range entries {
		if entry.For > 0 {
			entry.For = r.probeGaps.extend(view.Groups[name], entry.For, now)
			entries[name] = entry
		}
	}
	return entries
}

// servedGroups returns the held groups that have at least one address passing the fence. own.Holds can be stale, because
// the reconciler may be waiting for a firewall reload.
func (r *Reporter) servedGroups(view *state.State, own Report) (served []string) {
	isServed := func(a state.Address) bool { return r.opts.Serves(a.Prefix.Addr()) }
	for name := range own.Holds {
		if g := view.Groups[name]; g != nil && slices.ContainsFunc(g.Addresses, isServed) {
			served = append(served, name)
		}
	}
	return served
}
