package serving

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	b := newBackoffs(8 * time.Second)
	now := uptime.Instant(time.Hour)
	for _, length := range []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second, 8 * time.Second} {
		clustertest.Diff(t, "a new backoff is a change", true, b.fail("web", "no buffer space", now))
		now = now.Add(time.Second) // the holder keeps trying while no other node takes the group
		clustertest.Diff(t, "the same failure is a change", false, b.fail("web", "no buffer space", now))
		clustertest.Diff(t, "running just before the end", 1, len(b.running(now.Add(length-1))))
		now = now.Add(length)
		clustertest.Diff(t, "running at the end", 0, len(b.running(now)))
	}
	clustertest.Diff(t, "a success is a change", true, b.succeed("web"))
	b.fail("web", "no buffer space", now)
	clustertest.Diff(t, "running after the shortest backoff", 0, len(b.running(now.Add(minBackoff))))
}
