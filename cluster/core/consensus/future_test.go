package consensus

import (
	"testing"
)

// Raft never answers futures that are queued after its shutdown. synctest fails if a goroutine still waits for one.
func TestNoGoroutineLeaksAfterShutdown(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := threeVoters(t)
		if err := a.raft().Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		for range 20 { // Raft rejects or queues the request at random
			if a.Transfer(t.Context(), "b") == nil {
				t.Fatal("Transfer succeeded after shutdown")
			}
		}
	})
}
