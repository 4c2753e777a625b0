package health

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Counters count for Prometheus what the parts of a node do.
type Counters struct {
	announcements *prometheus.CounterVec
	notifyRuns    *prometheus.CounterVec
	diskSync      prometheus.Histogram
}

// NewCounters returns counters that start at 0.
func NewCounters(registry prometheus.Registerer) *Counters {
	with := promauto.With(registry)
	return &Counters{
		announcements: with.NewCounterVec(prometheus.CounterOpts{Name: "vipd_announcements_total", Help: "Gratuitous ARP and unsolicited neighbour advertisements that this node sent."}, []string{"protocol"}),
		notifyRuns:    with.NewCounterVec(prometheus.CounterOpts{Name: "vipd_notify_runs_total", Help: "Notify scripts that ended on this node."}, []string{"group", "result"}),
		diskSync: with.NewHistogram(prometheus.HistogramOpts{Name: "vipd_disk_sync_seconds", Help: "How long a sync of the data directory took.",
			Buckets: prometheus.ExponentialBuckets(.0005, 2, 12)}),
	}
}

// Announced counts an announcement of an address.
func (c *Counters) Announced(ipv4 bool) {
	c.announcements.WithLabelValues(map[bool]string{true: "arp", false: "ndp"}[ipv4]).Inc()
}

// NotifyEnded counts a notify script; result is ok, failed or timeout.
func (c *Counters) NotifyEnded(group, result string) {
	c.notifyRuns.WithLabelValues(group, result).Inc()
}

// DiskSynced counts a sync of the data directory.
func (c *Counters) DiskSynced(took time.Duration) { c.diskSync.Observe(took.Seconds()) }
