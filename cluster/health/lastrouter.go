package health

import (
	"time"

	"vipd/cluster/promise"
	"vipd/vrrp"
)

// LastRouter is the last reported state of a group's virtual router on any node.
type LastRouter struct {
	Node  string
	Next  vrrp.Event      // starts the router of a successor
	At    promise.Instant // when it was reported
	Ended bool            // its node no longer reports it, since At

	serial uint64
}

// LastRouter returns the last state of a group's virtual router, with which the next holder's router can continue: as master,
// or with the wait for a missing master. It returns false if none was reported.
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

// HeardRouters are the virtual routers that a node reported last, and how long ago that was.
type HeardRouters struct {
	Routers map[string]RouterStatus `json:"routers"` // by group
	Age     time.Duration           `json:"age"`
}

// HeardRouters returns the routers of all nodes that have some, by node. For node, they are what its former process reported,
// the one before run.
func (r *Reports) HeardRouters(node, run string) map[string]HeardRouters {
	r.mu.Lock()
	defer r.mu.Unlock()
	heard := map[string]HeardRouters{}
	for name, last := range r.reports {
		if name == node && last.Disk.Incarnation == run {
			last = r.formerProcess[name]
		}
		if len(last.Routers) > 0 {
			heard[name] = HeardRouters{last.Routers, r.clock.Now().Sub(last.at)}
		}
	}
	return heard
}

// Resume notes which routers another node has heard of. The first answer counts, even if it is that there are none. Until then this node
// starts no virtual router: it would not know whether the cluster had the master a moment ago, maybe on this very host.
func (r *Reports) Resume(heard map[string]HeardRouters) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.resumed {
		return
	}
	r.resumed = true
	for node, h := range heard {
		if _, known := r.reports[node]; known && node != r.self {
			continue
		}
		r.noteRouters(node, h.Routers, r.clock.Now())
		for group, last := range r.routers {
			if last.Node == node {
				last.Ended, last.At = true, r.clock.Now().Add(-h.Age) // as far as is known, until the node reports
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

// noteRouters notes the virtual routers that a node reports now. The caller holds mu.
func (r *Reports) noteRouters(node string, groups map[string]RouterStatus, now promise.Instant) {
	for group, last := range r.routers {
		if _, speaks := groups[group]; last.Node == node && !speaks && !last.Ended {
			last.Ended, last.At = true, now
			r.routers[group] = last
		}
	}
	for group, s := range groups {
		if s.WithoutLease && node != r.self || s.Generation < r.routers[group].serial {
			continue // nobody continues what another node holds without a lease
		}
		last := LastRouter{Node: node, Next: vrrp.Start{}, At: now, serial: s.Generation}
		switch {
		case s.IsMaster():
			last.Next = vrrp.Inherit{}
		case s.TakeoverIn != 0: // the report has just been sent, so no clock is compared with another node's
			last.Next = vrrp.Start{Wait: vrrp.Wait{Until: time.Now().Add(s.TakeoverIn), Missing: s.Missing}}
		}
		r.routers[group] = last
	}
}
