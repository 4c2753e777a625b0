// Package poll lets a test wait for a condition that becomes true asynchronously.
package poll

import (
	"testing"
	"time"
)

// limit only catches a test that hangs, so it is long enough for a busy machine.
const limit = time.Minute

// Until waits until a condition is true. what describes the condition, such as "the node has a lease".
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Within(t, limit, what, holds)
}

// Within is Until for a condition that has to become true within a given time.
func Within(t testing.TB, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > limit {
			t.Fatalf("not within %v: %s", limit, what)
		}
		time.Sleep(max(waited/50, time.Millisecond)) // An emulated machine spends most of a long wait on the condition.
	}
}
