package metrics

import "github.com/prometheus/client_golang/prometheus"

// Scope registers metrics for the lifetime of one Member. The daemon's registry outlives it: a node that
// leaves and joins again creates its components, and their metrics, a second time.
type Scope struct {
	prometheus.Registerer
	counters   *Counters
	registered []prometheus.Collector
}

// NewScope returns a Scope on the daemon's registry.
func (c *Counters) NewScope() *Scope { return &Scope{Registerer: c.registry, counters: c} }

// Register implements prometheus.Registerer.
func (s *Scope) Register(c prometheus.Collector) error {
	if err := s.Registerer.Register(c); err != nil {
		return err
	}
	s.add(c)
	return nil
}

// MustRegister implements prometheus.Registerer.
func (s *Scope) MustRegister(collectors ...prometheus.Collector) {
	s.Registerer.MustRegister(collectors...)
	for _, c := range collectors {
		s.add(c)
	}
}

func (s *Scope) add(c prometheus.Collector) {
	s.registered = append(s.registered, c)
	if v, ok := c.(vector); ok {
		s.counters.mu.Lock()
		defer s.counters.mu.Unlock()
		s.counters.vectors[v] = true
	}
}

// Close unregisters all metrics that were registered through s.
func (s *Scope) Close() {
	s.counters.mu.Lock()
	defer s.counters.mu.Unlock()
	for _, c := range s.registered {
		s.Unregister(c)
		if v, ok := c.(vector); ok {
			delete(s.counters.vectors, v)
		}
	}
	s.registered = nil
}
