package clustertest

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// Limit is a generous timeout for anything that normally takes milliseconds, so that tests pass on a loaded machine.
const Limit = 20 * time.Second

// Check fails the test if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Diff fails the test if got differs from want. what names the value.
func Diff[T any](t testing.TB, what string, want, got T) {
	t.Helper()
	options := cmp.Options{cmpopts.EquateEmpty(), cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})}
	if d := cmp.Diff(want, got, options); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
}

// Quiet returns a logger that discards everything.
func Quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// Await receives a value from a channel, and fails the test after Limit.
func Await[T any](t testing.TB, what string, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(Limit):
		t.Fatalf("waited %v for %s", Limit, what)
		panic("unreachable")
	}
}

// Runs runs a component in a goroutine until the test ends, and reports its error.
func Runs(t testing.TB, run func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := Await(t, "the component to stop", done); err != nil {
			t.Errorf("run: %v", err)
		}
	})
}
