package health

import (
	"time"

	"vipd/cluster/core/promise"
	"vipd/vrrp"
)

// LastRouter is the last reported state of a group's virtual router on any node.
type LastRouter struct {
	Node  string
	Next  vrrp.Event      // the event with which a successor starts its router
	At    promise.Instant // when it was reported
	Ended bool            // the node stopped reporting it at At

	generation uint64
}

// LastRouter returns the last reported state of a group's virtual router. The next holder's router continues from it,
// either as master or with the rest of the wait for a missing master. LastRouter returns false if there is none.
func (r *Reports) LastRouter(group string) (LastRouter, bool) {
	view := r.raft.View()
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.routers[group]
	if _, master := last.Next.(vrrp.Inherit); master && !last.Ended && !view.Votes(r.self) {
		// A learner receives no renewals that would show the master alive between two reports.
		last.At = min(r.clock.Now(), last.At.Add(MaxReportAge/2))
	}
	return last, known
}

// ReportedRouters has the virtual routers in a node's last report, and the age of that report.
type ReportedRouters struct {
	Routers map[string]RouterStatus `json:"routers"` // by group
	Age     time.Duration           `json:"age"`
}

// ReportedRouters returns the virtual routers of all nodes, by node, for a process that has just started as node. The
// entry for node itself comes from the process before incarnation.
func (r *Reports) ReportedRouters(node, incarnation string) map[string]ReportedRouters {
	r.mu.Lock()
	defer r.mu.Unlock()
	routers := map[string]ReportedRouters{}
	for name, last := range r.reports {
		if name == node && last.Disk.Incarnation == incarnation {
			last = r.formerProcess[name]
		}
		if len(last.Routers) > 0 {
			routers[name] = ReportedRouters{last.Routers, r.clock.Now().Sub(last.at)}
		}
	}
	return routers
}

// Resume adopts a peer's ReportedRouters. Only the first call counts, even if routers is empty. This node starts no
// virtual router before that call, because it does not know whether the cluster was master a moment ago, perhaps on
// this host.
func (r *Reports) Resume(routers map[string]ReportedRouters) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.resumed {
		return
	}
	r.resumed = true
	for node, h := range routers {
		if _, known := r.reports[node]; known && node != r.self {
			continue
		}
		r.noteRouters(node, h.Routers, r.clock.Now())
		for group, last := range r.routers {
			if last.Node == node {
				last.Ended = true
				last.At = r.clock.Now().Add(-h.Age) // assumed until the node reports
				r.routers[group] = last
			}
		}
	}
	r.Changed.Notify()
}

// Resumed reports whether Resume was called.
func (r *Reports) Resumed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.resumed
}

// noteRouters records the virtual routers in a node's report. The caller holds mu.
func (r *Reports) noteRouters(node string, groups map[string]RouterStatus, now promise.Instant) {
	for group, last := range r.routers {
		if _, running := groups[group]; last.Node == node && !running && !last.Ended {
			last.Ended = true
			last.At = now
			r.routers[group] = last
		}
	}
	for group, s := range groups {
		if (s.WithoutLease && node != r.self) || s.Generation < r.routers[group].generation {
			continue // a router that another node runs without a lease has no successor
		}
		last := LastRouter{Node: node, Next: vrrp.Start{}, At: now, generation: s.Generation}
		switch {
		case s.IsMaster():
			last.Next = vrrp.Inherit{}
		case s.TakeoverIn != 0: // a relative time, so the clocks of two nodes are never compared
			last.Next = vrrp.Start{Wait: vrrp.Wait{Until: time.Now().Add(s.TakeoverIn), Missing: s.Missing}}
		}
		r.routers[group] = last
	}
}
