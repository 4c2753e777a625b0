package harness

import (
	"context"
	"testing"
	"time"
)

// Scenario combines a test with its cluster. Its methods fail the test instead of returning errors.
type Scenario struct {
	*testing.T
	*Cluster
	Timeout time.Duration // bounds Wait and Await
}

// Must fails the test if err is not nil.
func (s *Scenario) Must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Within returns a context that expires after d, or when the test ends.
func (s *Scenario) Within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), d)
	s.Cleanup(cancel)
	return ctx
}

// Wait returns a context that expires after the scenario's Timeout.
func (s *Scenario) Wait() context.Context { return s.Within(s.Timeout) }

// Await is like the function [Await], with the scenario's Timeout.
func (s *Scenario) Await(what string, condition func(context.Context) error) {
	s.Helper()
	s.Must(Await(s.Wait(), what, condition))
}
