package lease

import (
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// Renewals records when each member's renewals have reached this voter. The control tier learns from it which nodes have failed.
// No grant depends on it. It is safe for concurrent use.
type Renewals struct {
	self      string
	clock     platform.Clock
	view      func() *state.State
	startedAt uptime.Instant

	mu          sync.Mutex
	latest      map[string]renewal // by node
	votingSince uptime.Instant     // 0 if this node does not vote
}

type renewal struct {
	at    uptime.Instant // when it arrived
	lease time.Duration  // what it asked for
}

func newRenewals(o Options) *Renewals {
	return &Renewals{self: o.Self.Node, clock: o.Clock, view: o.Replica.View, startedAt: o.Clock.Now(), latest: map[string]renewal{}}
}

func (r *Renewals) record(now uptime.Instant, node string, lease time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest[node] = renewal{at: now, lease: lease}
}

func (r *Renewals) setVoters(now uptime.Instant, names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !slices.Contains(names, r.self):
		r.votingSince = 0
	case r.votingSince == 0:
		r.votingSince = now
	}
}

func (r *Renewals) of(node string) renewal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[node]
}

// since returns the time since an instant, but at most the age of this process.
func (r *Renewals) since(t uptime.Instant) time.Duration {
	return max(0, r.clock.Now().Sub(max(r.startedAt, t)))
}

// VoterLongerThan reports whether this node has been a voter for longer than d. Only voters receive renewals, so
// SinceLastRenewal is meaningful only then.
func (r *Renewals) VoterLongerThan(d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.votingSince != 0 && r.clock.Now().Sub(r.votingSince) > d
}

// SinceLastRenewal returns how long this voter has received no renewal from node, at most the age of this process.
// A node that has not learned of a shorter profile yet is credited with the difference between the two leases.
func (r *Renewals) SinceLastRenewal(node string) time.Duration {
	view, last := r.view(), r.of(node)
	credit := max(0, min(last.lease, view.MaxLease)-view.Profile.Lease)
	return r.since(last.at.Add(credit))
}

// MaxDowntime returns an upper bound for the downtime of addresses that this node has just taken over from node.
func (r *Renewals) MaxDowntime(node string) time.Duration {
	view, downtime := r.view(), r.since(r.of(node).at)
	if !view.Votes(r.self) { // A learner receives no renewals.
		return min(downtime, view.Profile.Timing().PromiseDuration(view.LongestLease(0).Granted()))
	}
	return downtime
}
