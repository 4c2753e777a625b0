package health

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Counters count for Prometheus what the parts of a node do.
type Counters struct {
	leaseLeft     prometheus.Histogram
	leaseLosses   prometheus.Counter
	announcements *prometheus.CounterVec
	notifyRuns    *prometheus.CounterVec
	diskSync      prometheus.Histogram
}

// NewCounters returns counters that start at 0.
func NewCounters(registry prometheus.Registerer) *Counters {
	with := promauto.With(registry)
	return &Counters{
		leaseLeft: with.NewHistogram(prometheus.HistogramOpts{Name: "vipd_lease_left_ratio", Help: "Which part of this node's lease was left when it was renewed.",
			Buckets: []float64{.1, .2, .3, .4, .5, .6, .7, .8, .9}}),
		leaseLosses:   with.NewCounter(prometheus.CounterOpts{Name: "vipd_lease_losses_total", Help: "Leases of this node that ended without being renewed."}),
		announcements: with.NewCounterVec(prometheus.CounterOpts{Name: "vipd_announcements_total", Help: "Gratuitous ARP and unsolicited neighbour advertisements that this node sent."}, []string{"protocol"}),
		notifyRuns:    with.NewCounterVec(prometheus.CounterOpts{Name: "vipd_notify_runs_total", Help: "Notify scripts that ended on this node."}, []string{"group", "result"}),
		diskSync: with.NewHistogram(prometheus.HistogramOpts{Name: "vipd_disk_sync_seconds", Help: "How long a sync of the data directory took.",
			Buckets: prometheus.ExponentialBuckets(.0005, 2, 12)}),
	}
}

// LeaseRenewed counts a renewal, with what was left of the lease.
func (c *Counters) LeaseRenewed(left, of time.Duration) {
	c.leaseLeft.Observe(left.Seconds() / of.Seconds())
}

// LeaseLost counts a lease that ended.
func (c *Counters) LeaseLost() { c.leaseLosses.Inc() }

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
