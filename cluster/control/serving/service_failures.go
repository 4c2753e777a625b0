package serving

import (
	"maps"
	"slices"
	"sync"

	"vipd/cluster/control/check"
	"vipd/cluster/control/health"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
)

// serviceFailures remembers the groups whose service did not work on this node. It is safe for concurrent use.
//
// A failed service check has the effect of a failed prepare script: the node backs off, and is then the last choice until
// the service has worked there. The difference is that the node keeps the group for as long as no other node claims it.
type serviceFailures struct {
	mu       sync.Mutex
	groups   map[string]serviceFailure
	backoffs backoffs
}

type serviceFailure struct {
	why      string
	passedAt promise.Instant // when the check last passed
	checks   []string        // the group's service checks at that time
	// isOwn is false if only clients have failed to reach the service. That is reported, but has no effect.
	isOwn bool
	// isCurrent is set while the node holds the group and its own check fails.
	isCurrent bool
}

func newServiceFailures() *serviceFailures {
	return &serviceFailures{groups: map[string]serviceFailure{}, backoffs: newBackoffs(maxPrepareBackoff)}
}

// update applies the results of the checks, and reports whether the node's status has changed. served has the groups that
// this node serves.
func (s *serviceFailures) update(cluster health.Cluster, served map[string]uint64) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	view := cluster.State
	before := maps.Clone(s.groups)
	for name, failure := range s.groups {
		g := view.Groups[name]
		_, isServed := served[name]
		switch {
		case g == nil || !slices.Equal(failure.checks, view.ServiceChecks(g)):
			s.forget(name)
		case !isServed && cluster.Own().FailingCheck(view, g) != "":
			s.forget(name) // The host check has noticed the fault too, and will notice its repair.
		case !isServed && failure.isCurrent:
			s.backoffs.fail(name, failure.why, cluster.Now) // The backoff starts over, because the group has only now left.
			failure.isCurrent = false
			s.groups[name] = failure
		}
	}

	reports := sync.OnceValue(cluster.Current)
	for name := range served {
		if g := view.Groups[name]; g != nil && len(view.ServiceChecks(g)) > 0 {
			s.judge(cluster, g, health.ServiceVerdictOf(view, g, cluster.Self, reports()))
		}
	}
	same := func(a, b serviceFailure) bool { return a.why == b.why && a.isCurrent == b.isCurrent }
	return !maps.EqualFunc(before, s.groups, same)
}

// judge records or clears the failure of a group that this node serves. Only the node's own check starts a backoff. The
// caller holds mu.
func (s *serviceFailures) judge(cluster health.Cluster, g *state.Group, verdict health.ServiceVerdict) {
	failure := serviceFailure{checks: cluster.State.ServiceChecks(g)}
	switch {
	case verdict.Own.State == check.Failing:
		failure.why = verdict.DescribeOwn()
		failure.passedAt = cluster.ReportedAt(cluster.Self).Add(-verdict.Own.FailingFor)
		failure.isOwn = true
		failure.isCurrent = true
		if !s.groups[g.Name].isCurrent {
			s.backoffs.fail(g.Name, failure.why, cluster.Now)
		}
		s.groups[g.Name] = failure
	case verdict.Own.State != check.OK: // The service is still starting, so an earlier failure stays on record.
	case verdict.IsUnreachable():
		failure.why = verdict.DescribeClients()
		client := verdict.FailedClients[len(verdict.FailedClients)-1]
		failure.passedAt = cluster.ReportedAt(client).Add(-verdict.Client.FailingFor)
		s.groups[g.Name] = failure
	case s.groups[g.Name].isOwn || !verdict.AwaitsClient:
		// The backoff stays on record, so that it grows if the service keeps dying soon after its start.
		delete(s.groups, g.Name)
	}
}

// forget clears a group's failure. The caller holds mu.
func (s *serviceFailures) forget(group string) {
	delete(s.groups, group)
	s.backoffs.succeed(group)
}

// addTo adds the failures to the status of a node.
func (s *serviceFailures) addTo(status *Status, now promise.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	backingOff := s.backoffs.running(now)
	status.ServiceFailures = map[string]health.ServiceFailure{}
	for name, failure := range s.groups {
		status.ServiceFailures[name] = health.ServiceFailure{Why: failure.why, For: now.Sub(failure.passedAt)}
		if !failure.isOwn {
			continue
		}
		status.Avoided[name] = "its service failed when it last held the group"
		if failure.isCurrent || backingOff[name] != "" {
			status.Refused[name] = failure.why
		}
	}
}
