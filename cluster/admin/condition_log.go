package admin

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/loop"
	"vipd/cluster/status"
)

// sampleInterval is how often the daemon evaluates its conditions, and so the precision of their start times.
const sampleInterval = 2 * time.Second

// Run evaluates the conditions periodically until ctx ends. This gives each condition a start time even if no client
// requests the status, and puts the conditions into the log.
func (s *Server) Run(ctx context.Context) {
	var previous condition.List
	hadNoQuorum := false
	for loop.Sleep(ctx, sampleInterval) {
		in, _, err := s.input()
		if err != nil {
			continue // A request for the status returns this error.
		}
		current := status.Conditions(in)
		s.tracker.Stamp(current, in.Now)
		current = slices.DeleteFunc(current, func(c condition.Condition) bool { return !isLogged(c, s.options.Name) })
		// A node has no quorum for a moment after a start, an init or a join. That is a problem only if it lasts.
		hasNoQuorum := current.Has(condition.NoQuorum, s.options.Name)
		if !hadNoQuorum {
			current = slices.DeleteFunc(current, func(c condition.Condition) bool { return c.Code == condition.NoQuorum })
		}
		hadNoQuorum = hasNoQuorum
		for _, c := range missingFrom(previous, current) {
			s.options.Log.Warn("condition raised", "code", c.Code, "subject", c.Subject, "message", c.Message())
		}
		for _, c := range missingFrom(current, previous) {
			s.options.Log.Info("condition cleared", "code", c.Code, "subject", c.Subject)
		}
		previous = current
	}
}

// isLogged reports whether a node logs a condition. Each node logs only its own, so that a problem appears once in
// the logs of a cluster. Waiting for `vipctl init` is not a problem.
func isLogged(c condition.Condition, self string) bool {
	return c.Node == self && c.Severity != condition.Info && c.Code != condition.NotInCluster
}

// missingFrom returns the conditions of others that list does not have.
func missingFrom(list, others condition.List) condition.List {
	return slices.DeleteFunc(slices.Clone(others), func(c condition.Condition) bool { return list.Has(c.Code, c.Subject) })
}
