package loop

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPace(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		work     time.Duration
		lateness [3]time.Duration
		want     time.Duration
	}{
		"an idle host":            {ms, [3]time.Duration{ms, ms, ms}, 5 * ms},
		"a stall during the work": {time.Minute, [3]time.Duration{}, 200 * ms},
		"a stall during the rest": {ms, [3]time.Duration{time.Minute}, 5 * ms},
		"an overload":             {ms, [3]time.Duration{13 * ms, 0, 50 * ms}, 200 * ms},
		"an overload beyond hope": {ms, [3]time.Duration{time.Minute, time.Minute}, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			pace, began := Pace{Limit: time.Second, lateness: tt.lateness}, time.Now()
			pace.Rest(t.Context(), began.Add(-tt.work), 200*ms)
			if rest := time.Since(began); rest != tt.want {
				t.Errorf("after %s, the rest takes %v, want %v", name, rest, tt.want)
			}
		})
	}
}
