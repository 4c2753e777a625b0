package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"

	"vipd/cluster/core/state"
)

// Counters are the metrics that last as long as the daemon, across memberships.
type Counters struct {
	registry *prometheus.Registry
	moves    *prometheus.CounterVec
	downtime *prometheus.HistogramVec
	leaders  prometheus.Counter
	diskSync prometheus.Histogram

	startedAt time.Time

	mu         sync.Mutex
	seen       uint64          // newest event that is counted
	vectors    map[vector]bool // all that are registered and may have a series for each group or check
	incomplete map[uint64]bool // counted moves whose downtime is not known yet, by Seq
}

// vector is a metric with labels, such as a [prometheus.CounterVec].
type vector interface {
	DeletePartialMatch(prometheus.Labels) int
}

// NewCounters returns counters that start at 0.
func NewCounters() *Counters {
	registry := prometheus.NewRegistry()
	with := promauto.With(registry)
	c := &Counters{
		registry:  registry,
		startedAt: time.Now(),
		moves: with.NewCounterVec(prometheus.CounterOpts{
			Name: "vipd_group_moves_total",
			Help: "Changes of a group's holder, by cause: failure, check, preempt, command, drill or stop.",
		}, []string{"group", "cause"}),
		downtime: with.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "vipd_group_interruption_seconds",
			Help:    "Upper bound of the downtime of a group, whether it moved or not.",
			Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"cause"}),
		leaders: with.NewCounter(prometheus.CounterOpts{
			Name: "vipd_leader_changes_total",
			Help: "Leader changes, as seen by this node.",
		}),
		diskSync: with.NewHistogram(prometheus.HistogramOpts{
			Name:    "vipd_disk_sync_seconds",
			Help:    "Duration of a sync in the data directory.",
			Buckets: prometheus.ExponentialBuckets(.0005, 2, 12),
		}),
	}
	c.vectors = map[vector]bool{c.moves: true}
	// Prometheus sees no increase in a series that begins with its first observation.
	for _, cause := range []string{"failure", "check", "preempt", "command", "drill", "stop"} {
		c.downtime.WithLabelValues(cause)
	}
	return c
}

// DiskSynced records the duration of a sync of the data directory.
func (c *Counters) DiskSynced(took time.Duration) { c.diskSync.Observe(took.Seconds()) }

// Gather returns the counters, after counting the new events of view. view is nil if the node is not a member.
func (c *Counters) Gather(view *state.State) ([]*dto.MetricFamily, error) {
	if view != nil {
		// The alert for a flapping group would miss the first failover of a series that begins with it.
		for group := range view.Groups {
			c.moves.WithLabelValues(group, "failure")
			c.moves.WithLabelValues(group, "check")
		}
		c.countHistory(view)
	}
	families, err := c.registry.Gather()
	if err == nil && view != nil && c.forgetDeleted(view, families) {
		return c.registry.Gather()
	}
	return families, err
}

// forgetDeleted removes the series of groups and checks that view no longer has, and reports whether there were any.
func (c *Counters) forgetDeleted(view *state.State, families []*dto.MetricFamily) (found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, family := range families {
		for _, series := range family.Metric {
			for _, label := range series.Label {
				name, value := label.GetName(), label.GetValue()
				if (name == "group" && view.Groups[value] == nil) || (name == "check" && view.Checks[value] == nil) {
					found = true
					for v := range c.vectors {
						v.DeletePartialMatch(prometheus.Labels{name: value})
					}
				}
			}
		}
	}
	return found
}

// countHistory counts new events in the cluster's history. It skips those from before the daemon's start, which would
// look like a burst.
func (c *Counters) countHistory(view *state.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := c.seen == 0
	incomplete := map[uint64]bool{}
	for _, e := range view.History {
		isNew := e.Seq > c.seen && (!first || e.At.After(c.startedAt))
		c.seen = max(c.seen, e.Seq)
		switch {
		case !isNew:
		case e.Kind == state.EventElected:
			c.leaders.Inc()
		case e.Kind == state.EventHolder && e.From != "" && e.Node != "":
			c.moves.WithLabelValues(e.Group, cause(e)).Inc()
		}

		endsOutage := e.Kind == state.EventHolder || e.Kind == state.EventActive
		uncounted := isNew || c.incomplete[e.Seq]
		switch {
		case !endsOutage || !uncounted:
		case e.Duration > 0:
			c.downtime.WithLabelValues(cause(e)).Observe(e.Duration.Seconds())
		case e.ServedAt.IsZero():
			incomplete[e.Seq] = true
		}
	}
	c.incomplete = incomplete
}

// cause returns the metric label for the reason of a move.
func cause(e *state.Event) string {
	switch {
	case e.Why.Cause.IsNodeFailure():
		return "failure"
	case e.Why.Cause == state.ByDrill:
		return "drill"
	case e.Why.Cause == state.NodeStopped:
		return "stop"
	case e.Why.Cause == state.ByOperator, e.Why.Cause == state.NodeDrained, e.Why.Cause == state.NodeLeaving:
		return "command"
	case e.Fault, e.Why.Cause == state.NodeUnhealthy: // The move that ends an outage has no previous holder to blame.
		return "check"
	}
	return "preempt"
}
