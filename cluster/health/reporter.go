package health

import (
	"bytes"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/bond"
	"vipd/cluster/check"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vip"
)

// Reporter sends this node's reports. Each part of the node that has something to report adds it.
type Reporter struct {
	Base
	host       machine.Addresses
	links      Links
	components func() Report
	wake       chan struct{}
	outdated   chan struct{} // receives when a part has something else to report
	last       promise.ReportMessage
	sentAt     time.Time
	view       *state.State    // from which the last report was composed
	flaps      placement.Flaps // of this node; used by Run only
	unreached  unreachedGroups // used by Run only

	mu       sync.Mutex
	stopping bool
}

// Links are this host's links, like [bond.Monitor].
type Links interface {
	SetUses(uses map[string][]netip.Addr)
	Health(name string) bond.Health
	Status(name string) (bond.Status, error)
}

// NewReporter returns a Reporter for these parts. It starts nothing.
func NewReporter(b Base, host machine.Addresses, links Links, components func() Report) *Reporter {
	outdated := loop.Subscribe(&b.Reports.Outdated) // first, so that it knows when wake receives
	wake := loop.Subscribe(&b.Reports.Outdated, b.Raft.Commits().Later())
	return &Reporter{Base: b, host: host, links: links, components: components, unreached: unreachedGroups{}, outdated: outdated, wake: wake}
}

// restAfterReport is how long the Reporter rests after a report, in multiples of the time that the report took. That is
// mostly a millisecond. On an overloaded machine a report takes much longer, and many things change. Without a rest, the node
// would only report them, and have no time to mend them.
const restAfterReport = 5

// Run reports until ctx ends.
func (r *Reporter) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration {
		if loop.Woken(r.outdated) || r.isOutdatedBy(r.Raft.View()) || r.isRepetitionDue() {
			began := time.Now()
			r.report()
			loop.Sleep(ctx, min(restAfterReport*time.Since(began), loop.Tick/2))
		}
		return loop.UntilTick() // a report may get lost, and a new leader needs all of them
	})
	return nil
}

// isOutdatedBy reports whether a state has news for the report, or the leader waits to hear that this node has it.
func (r *Reporter) isOutdatedBy(view *state.State) bool {
	switch me := view.Nodes[r.Self.Node]; {
	case view == r.view:
		return false
	case r.view == nil || me == nil || me.Leaving || view.Trust.Rotation != r.view.Trust.Rotation:
		return true
	}
	return !view.SharesPlacementInputs(r.view) || view.Voters.Index != r.view.Voters.Index
}

func (r *Reporter) isRepetitionDue() bool { return time.Since(r.sentAt) >= loop.Tick*3/4 }

// SetStopping reports at once that this node should hold nothing because its daemon stops, or that it does not stop after all.
func (r *Reporter) SetStopping(is bool) {
	r.mu.Lock()
	r.stopping = is
	r.mu.Unlock()
	r.Reports.Outdated.Notify()
}

func (r *Reporter) report() {
	view := r.Raft.View()
	r.view = view
	a := r.compose(view)
	a.Blackholed = r.unreached.update(view, r.Self.Node, r.Reports.recentIfInDoubt(), r.Clock.Now())
	a.Flaps = r.flaps.Update(view, r.Self.Node, sync.OnceValue(func() placement.NodeHealth { return a.Health(view) }), time.Duration(r.Clock.Now()))
	changed := false
	if body := a.encode(); bytes.Equal(body, r.last.Body) {
		r.Reports.refresh(r.Self.Node, r.Self.Incarnation, r.last.Seq)
	} else {
		r.last = promise.ReportMessage{Node: r.Self.Node, Incarnation: r.Self.Incarnation, Seq: r.last.Seq + 1, Body: body}
		changed = r.Reports.store(r.Self.Node, r.Self.Incarnation, r.last.Seq, a)
	}
	if changed || r.isRepetitionDue() {
		r.sentAt = time.Now()
		peers := slices.Sorted(maps.Keys(view.Nodes))
		r.Peers.SendTo(slices.DeleteFunc(peers, func(name string) bool { return name == r.Self.Node }), r.last)
	}
}

func (r *Reporter) compose(view *state.State) Report {
	a := r.components()
	a.Applied = view.Index
	a.Paused = view.Paused != nil
	a.CommandVersion = state.CommandVersion
	a.Disk.DataDirID = r.Self.DataDirID
	a.Disk.Incarnation = r.Self.Incarnation
	a.Disk.End = r.Raft.LastPersisted()
	a.Interfaces = map[string]string{}
	a.Ports = map[string]string{}
	a.NoTraffic = map[string]int{}
	a.Degraded = map[string]DegradedLink{}
	r.mu.Lock()
	if a.Stopping = r.stopping; a.Stopping {
		a.Unfit = "it stopped serving"
	}
	r.mu.Unlock()
	found, err := r.host.Interfaces()
	if err != nil {
		a.Unfit = "it cannot read its interfaces: " + err.Error()
		return a
	}
	uses := view.Catalog().ByInterface
	for name, ips := range uses {
		a.Interfaces[name] = check.InterfaceProblem(found, name)
		if a.Interfaces[name] == "" && !found[name].IPv6 && slices.ContainsFunc(ips, netip.Addr.Is6) {
			a.NoIPv6 = append(a.NoIPv6, name)
		}
		if master := masterOf(found, name); master != "" {
			a.Ports[name] = master
		}
	}
	slices.Sort(a.NoIPv6)
	a.MACs = hardwareAddresses(found, a.Interfaces)
	r.addLinks(&a, uses)
	return a
}

// masterOf returns the bridge or bond that an interface is a port of; "" if it is none.
func masterOf(links map[string]vip.Interface, name string) string {
	if master := links[name].Master; master != 0 {
		for _, l := range links {
			if l.Index == master {
				return l.Name
			}
		}
	}
	return ""
}

// addLinks adds the state of the links below interfaces that seem usable.
func (r *Reporter) addLinks(a *Report, uses map[string][]netip.Addr) {
	r.links.SetUses(uses)
	for name, problem := range a.Interfaces {
		if problem != "" {
			continue
		}
		s := r.links.Health(name)
		if s.NoTraffic > 0 {
			a.NoTraffic[name] = int(s.NoTraffic.Seconds())
		}
		switch {
		case s.Unfit:
			a.Interfaces[name] = s.Reason
		case s.Missing > 0:
			a.Degraded[name] = DegradedLink{Link: s.Link, Missing: s.Missing, Why: s.Reason}
		}
	}
}
