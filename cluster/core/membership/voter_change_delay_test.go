package membership

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

func TestVoterChangeDelay(t *testing.T) {
	const lease, margin = time.Second, 50 * time.Millisecond
	var d voterChangeDelay
	over := func(what string, at time.Duration, want bool) {
		t.Helper()
		clustertest.Diff(t, "a change may start "+what, want, d.Over(uptime.Instant(at), lease, margin))
	}
	over("before an election", time.Hour, false)
	d.Elected(0)
	over("while leases of the old voters may last", lease+margin, false)
	over("when they have expired", lease+lease/100+margin, true)
	d.Restart(uptime.Instant(2 * time.Second))
	over("right after a change", 3*time.Second, false)
	over("a lease after it", 4*time.Second, true)
	d.Deposed()
	over("after losing leadership", time.Hour, false)
}
