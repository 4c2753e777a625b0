package explain

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	leftAtRenewal prometheus.Histogram
	losses        prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	return metrics{
		leftAtRenewal: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    "vipd_lease_left_ratio",
			Help:    "Fraction of this node's lease that was left when it was renewed.",
			Buckets: []float64{.1, .2, .3, .4, .5, .6, .7, .8, .9},
		}),
		losses: factory.NewCounter(prometheus.CounterOpts{
			Name: "vipd_lease_losses_total",
			Help: "Leases of this node that expired without being renewed.",
		}),
	}
}
