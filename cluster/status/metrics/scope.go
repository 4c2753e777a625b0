package metrics

import "github.com/prometheus/client_golang/prometheus"

// Scope registers metrics for the lifetime of one Member. The daemon's registry outlives it: a node that
// leaves and joins again creates its components, and their metrics, a second time.
type Scope struct {
	prometheus.Registerer
	registered []prometheus.Collector
}

// NewScope returns a Scope on the daemon's registry.
func (c *Counters) NewScope() *Scope { return &Scope{Registerer: c.registry} }

// Register implements prometheus.Registerer.
func (s *Scope) Register(c prometheus.Collector) error {
	if err := s.Registerer.Register(c); err != nil {
		return err
	}
	s.registered = append(s.registered, c)
	return nil
}

// MustRegister implements prometheus.Registerer.
func (s *Scope) MustRegister(collectors ...prometheus.Collector) {
	s.Registerer.MustRegister(collectors...)
	s.registered = append(s.registered, collectors...)
}

// Close unregisters all metrics that were registered through s.
func (s *Scope) Close() {
	for _, c := range s.registered {
		s.Unregister(c)
	}
	s.registered = nil
}
