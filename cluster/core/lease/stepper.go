package lease

import (
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

// stepper lets one goroutine at a time use the state machines.
type stepper struct {
	begin func() (now uptime.Instant) // runs before each input, all of which has arrived by now
	end   func(now uptime.Instant)    // runs after it

	mu        loop.Mutex
	isRunning bool
}

// take runs one step. It drops the input before start and after stop.
func (s *stepper) take(input func(now uptime.Instant)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isRunning {
		now := s.begin()
		input(now)
		s.end(now)
	}
}

// between runs a function while no step does, whether or not steps are taken at all.
func (s *stepper) between(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// start runs first, and then permits steps.
func (s *stepper) start(first func()) {
	s.between(func() {
		first()
		s.isRunning = true
	})
}

// stop forbids further steps, and then runs last.
func (s *stepper) stop(last func()) {
	s.between(func() {
		s.isRunning = false
		last()
	})
}
