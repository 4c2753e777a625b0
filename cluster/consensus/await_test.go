package consensus

import (
	"testing"
)

// Raft never answers what it had queued when it shut down. Virtual time ends only if nobody waits for that.
func TestNobodyWaitsForARaftThatIsShutDown(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, _, _ := three(t)
		if err := a.raft().Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		for range 20 { // Raft chooses by chance between refusing and queuing
			if a.Transfer(t.Context(), "b") == nil {
				t.Fatal("it passes on a leadership")
			}
		}
	})
}
