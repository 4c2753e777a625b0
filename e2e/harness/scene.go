package harness

import (
	"context"
	"testing"
	"time"
)

// Scene combines a test with its cluster. Its methods fail the test instead of returning errors.
type Scene struct {
	*testing.T
	*Cluster
	Timeout time.Duration // bounds Wait and Await
}

// Must fails the test if err is not nil.
func (s *Scene) Must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Within returns a context that expires after d, or when the test ends.
func (s *Scene) Within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), d)
	s.Cleanup(cancel)
	return ctx
}

// Wait returns a context that expires after the scene's Timeout.
func (s *Scene) Wait() context.Context { return s.Within(s.Timeout) }

// Await is like the function [Await], with the scene's Timeout.
func (s *Scene) Await(what string, condition func(context.Context) error) {
	s.Helper()
	s.Must(Await(s.Wait(), what, condition))
}
