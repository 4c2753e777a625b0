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
				t.Fatalf("UntilTick() = %v, want between Tick/4 and 5*Tick/4", wait)
			}
			if late := time.Duration(time.Now().Add(wait+tickPhase).UnixNano()) % Tick; late != 0 {
				t.Fatalf("UntilTick() = %v, which ends %v after a tick", wait, late)
			}
		}
	})
}

func TestParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var done []time.Duration
		sleep := func(wait time.Duration) time.Duration {
			time.Sleep(wait)
			return time.Since(began)
		}
		for wait, took := range Parallel([]time.Duration{3 * time.Second, time.Second, 2 * time.Second}, sleep) {
			if took != wait || time.Since(began) != wait {
				t.Errorf("%v took %v, but was yielded after %v", wait, took, time.Since(began))
			}
			done = append(done, wait)
		}
		if len(done) != 3 {
			t.Errorf("yielded %v, want three results", done)
		}
	})
}
