package vrrprouter

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/vrrp"
)

// queryTimeout is how long a process that has just started waits for the voters to say which routers were running.
const queryTimeout = 500 * time.Millisecond

// ReportedRouters has the virtual routers in a node's last report, and the age of that report.
type ReportedRouters struct {
	Routers map[string]health.RouterStatus `json:"routers"` // by group
	Age     time.Duration                  `json:"age"`
}

// PredecessorsOptions configure [Predecessors].
type PredecessorsOptions struct {
	Self    state.Identity
	Clock   platform.Clock
	Replica consensus.Replica
	// Query calls [Predecessors.Reported] on another member.
	Query func(ctx context.Context, peer *state.Node, asker state.Process) (map[string]ReportedRouters, error)
}

// Predecessors remembers the last reported state of each group's virtual router, on whichever node that ran. The next
// holder's router continues from it, either as master or with the rest of the wait for a missing master. It is safe for
// concurrent use.
type Predecessors struct {
	// Resumed is notified when this process has learned what was running before its start.
	Resumed loop.Topic

	opts PredecessorsOptions

	mu      sync.Mutex
	byGroup map[string]predecessor
	newest  map[string]routerReport // by node
	former  map[string]routerReport // by node: the last report of its previous process
	resumed bool
}

// predecessor is the last reported state of a group's virtual router.
type predecessor struct {
	node       string
	next       vrrp.Event      // the event with which a successor starts its router
	at         promise.Instant // when it was reported
	ended      bool            // the node stopped reporting it at that time
	generation uint64
	hadLease   bool
}

type routerReport struct {
	incarnation string
	routers     map[string]health.RouterStatus
	at          promise.Instant
}

// NewPredecessors returns Predecessors that know of no router. The caller passes all reports to Observe.
func NewPredecessors(opts PredecessorsOptions) *Predecessors {
	return &Predecessors{
		opts:    opts,
		byGroup: map[string]predecessor{},
		newest:  map[string]routerReport{},
		former:  map[string]routerReport{},
	}
}

// Run asks the voters which routers were running before this process started, and returns. No router starts before that,
// because the cluster may have been master a moment ago, perhaps on this host.
func (p *Predecessors) Run(ctx context.Context) error {
	replica := p.opts.Replica
	isKnown := func() (bool, error) {
		view := replica.View()
		return len(view.Catalog().VRRP) > 0 || p.opts.Self.IsRegisteredIn(view), nil
	}
	if loop.Await(ctx, isKnown, replica.Commits()) == nil && len(replica.View().Catalog().VRRP) > 0 {
		p.queryVoters(ctx, replica.View())
	}
	p.Resume(nil)
	return nil
}

func (p *Predecessors) queryVoters(ctx context.Context, view *state.State) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	self := p.opts.Self
	voters := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool {
		return name == self.Node || view.Nodes[name] == nil
	})
	var queries sync.WaitGroup
	for _, voter := range voters {
		queries.Go(func() {
			asker := state.Process{Node: self.Node, Incarnation: self.Incarnation}
			if routers, err := p.opts.Query(ctx, view.Nodes[voter], asker); err == nil {
				p.Resume(routers)
				cancel()
			}
		})
	}
	queries.Wait()
}

// Observe records the virtual routers in a node's report.
func (p *Predecessors) Observe(node string, report health.Report) {
	now := p.opts.Clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := p.newest[node]; last.incarnation != report.Incarnation {
		p.former[node] = last
	}
	p.newest[node] = routerReport{incarnation: report.Incarnation, routers: report.Routers, at: now}
	p.note(node, report.Routers, now)
}

// Reported returns the virtual routers of all nodes, by node, for a process that has just started. The entry for that
// process's own node comes from its predecessor.
func (p *Predecessors) Reported(asker state.Process) map[string]ReportedRouters {
	now := p.opts.Clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	routers := map[string]ReportedRouters{}
	for node, last := range p.newest {
		if node == asker.Node && last.incarnation == asker.Incarnation {
			last = p.former[node]
		}
		if len(last.routers) > 0 {
			routers[node] = ReportedRouters{last.routers, now.Sub(last.at)}
		}
	}
	return routers
}

// Resume adopts what a peer has reported. Only the first call counts, even if routers is empty.
func (p *Predecessors) Resume(routers map[string]ReportedRouters) {
	now := p.opts.Clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed {
		return
	}
	p.resumed = true
	for node, reported := range routers {
		if _, known := p.newest[node]; known && node != p.opts.Self.Node {
			continue
		}
		reportedAt := now.Add(-reported.Age)
		// In the fallback, a router succeeds another one under the same generation.
		isSucceeded := func(group string, s health.RouterStatus) bool {
			last, known := p.byGroup[group]
			return known && last.generation == s.Generation && last.at > reportedAt
		}
		current := maps.Clone(reported.Routers)
		maps.DeleteFunc(current, isSucceeded)
		p.note(node, current, now)
		for group, last := range p.byGroup {
			if last.node == node {
				last.ended = true
				last.at = reportedAt // assumed until the node reports
				p.byGroup[group] = last
			}
		}
	}
	p.Resumed.Notify()
}

func (p *Predecessors) hasResumed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.resumed
}

// of returns the last reported state of a group's virtual router. It returns false if there is none.
func (p *Predecessors) of(group string) (predecessor, bool) {
	isVoter := p.opts.Replica.View().Votes(p.opts.Self.Node)
	p.mu.Lock()
	defer p.mu.Unlock()
	last, known := p.byGroup[group]
	if _, master := last.next.(vrrp.Inherit); master && !last.ended && !isVoter {
		// A learner receives no renewals that would show the master alive between two reports.
		last.at = min(p.opts.Clock.Now(), last.at.Add(health.MaxReportAge/2))
	}
	return last, known
}

// isNextPredecessor reports whether a reported router replaces the recorded one.
//
// Normally only the holder runs a router, so the newest report counts. In the fallback, every node runs one without a lease.
// Such a router counts only if it is MASTER or on this node, and if no better one has been reported recently.
func (p *Predecessors) isNextPredecessor(node string, s health.RouterStatus, last predecessor, now promise.Instant) bool {
	if s.Generation < last.generation {
		return false
	}
	if !s.WithoutLease {
		return true
	}
	_, wasMaster := last.next.(vrrp.Inherit)
	isBetter := last.hadLease || (wasMaster && !s.IsMaster())
	isOverruled := isBetter && last.node != node && now.Sub(last.at) < health.MaxReportAge
	return (s.IsMaster() || node == p.opts.Self.Node) && !isOverruled
}

// note records the virtual routers of a node. The caller holds mu.
func (p *Predecessors) note(node string, groups map[string]health.RouterStatus, now promise.Instant) {
	for group, last := range p.byGroup {
		if _, running := groups[group]; last.node == node && !running && !last.ended {
			last.ended = true
			last.at = now
			p.byGroup[group] = last
		}
	}
	for group, s := range groups {
		if !p.isNextPredecessor(node, s, p.byGroup[group], now) {
			continue
		}
		last := predecessor{node: node, next: vrrp.Start{}, at: now, generation: s.Generation, hadLease: !s.WithoutLease}
		switch {
		case s.IsMaster():
			last.next = vrrp.Inherit{}
		case s.TakeoverIn != 0: // a relative time, so the clocks of two nodes are never compared
			last.next = vrrp.Start{Wait: vrrp.Wait{Until: time.Now().Add(s.TakeoverIn), Missing: s.Missing}}
		}
		p.byGroup[group] = last
	}
}
