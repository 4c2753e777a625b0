package health

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Counters count for Prometheus what the parts of a node do.
type Counters struct {
	diskSync prometheus.Histogram
}

// NewCounters returns counters that start at 0.
func NewCounters(registry prometheus.Registerer) *Counters {
	with := promauto.With(registry)
	return &Counters{
		diskSync: with.NewHistogram(prometheus.HistogramOpts{Name: "vipd_disk_sync_seconds", Help: "How long a sync of the data directory took.",
			Buckets: prometheus.ExponentialBuckets(.0005, 2, 12)}),
	}
}

// DiskSynced counts a sync of the data directory.
func (c *Counters) DiskSynced(took time.Duration) { c.diskSync.Observe(took.Seconds()) }
