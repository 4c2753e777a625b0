package wiring

import "github.com/prometheus/client_golang/prometheus"

// scopedRegisterer registers metrics for the lifetime of one Member. The daemon's registry outlives it: a node that
// leaves and joins again creates its components, and their metrics, a second time.
type scopedRegisterer struct {
	prometheus.Registerer
	registered []prometheus.Collector
}

// Register implements prometheus.Registerer.
func (s *scopedRegisterer) Register(c prometheus.Collector) error {
	if err := s.Registerer.Register(c); err != nil {
		return err
	}
	s.registered = append(s.registered, c)
	return nil
}

// MustRegister implements prometheus.Registerer.
func (s *scopedRegisterer) MustRegister(collectors ...prometheus.Collector) {
	s.Registerer.MustRegister(collectors...)
	s.registered = append(s.registered, collectors...)
}

// Close unregisters all metrics that were registered through s.
func (s *scopedRegisterer) Close() error {
	for _, c := range s.registered {
		s.Unregister(c)
	}
	s.registered = nil
	return nil
}
