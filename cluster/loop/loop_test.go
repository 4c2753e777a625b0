package loop

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// All components wake at the same instants, and never immediately.
func TestUntilTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 1000 {
			time.Sleep(rand.N(2 * Tick))
			wait := UntilTick()
			if wait < Tick/4 || wait > Tick*5/4 {
				t.Fatalf("waits %v", wait)
			}
			if late := time.Duration(time.Now().Add(wait+tickPhase).UnixNano()) % Tick; late != 0 {
				t.Fatalf("waits %v, %v beyond a beat", wait, late)
			}
		}
	})
}

func TestParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var done []time.Duration
		for wait, took := range Parallel([]time.Duration{3 * time.Second, time.Second, 2 * time.Second}, func(wait time.Duration) time.Duration {
			time.Sleep(wait)
			return time.Since(began)
		}) {
			if took != wait || time.Since(began) != wait {
				t.Errorf("%v took %v, but was yielded after %v", wait, took, time.Since(began))
			}
			done = append(done, wait)
		}
		if len(done) != 3 {
			t.Errorf("done: %v", done)
		}
	})
}
