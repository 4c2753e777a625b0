package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

// Every verdict ends after the damping time. Only the wait before the next retest grows.
func TestProbation(t *testing.T) {
	g := clustertest.Group("web", "10.0.0.1/24")
	var p Probation
	now := uptime.Instant(1)
	for generation, wait := range []time.Duration{time.Minute, 2 * time.Minute, 4 * time.Minute} {
		p = p.Failed(uint64(generation), now)
		p = p.Failed(uint64(generation), now) // The same tenure counts once.
		clustertest.Diff(t, "verdict", []bool{true, false},
			[]bool{p.HasVerdict(&g, now.Add(time.Minute-1)), p.HasVerdict(&g, now.Add(time.Minute))})
		clustertest.Diff(t, "waiting", []bool{true, false}, []bool{p.IsWaiting(&g, now.Add(wait-1)), p.IsWaiting(&g, now.Add(wait))})
		now = now.Add(wait)
	}
}
