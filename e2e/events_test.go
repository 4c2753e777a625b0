package e2e

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// Neither fault waits for a timer. The check is never due, and the lease outlasts the limit.
func TestFaultsThatAnnounceThemselves(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	for _, n := range s.Nodes {
		s.ip(n, "link", "add", "up0", "up", "type", "veth", "peer", "name", "far0")
		s.ip(n, "link", "set", "far0", "up")
		s.awaitCarrier(n, "up0")
	}
	g := harness.Group("web", web4.String()+"/24")
	g.Preempt = false
	g.Checks = []state.CheckUse{{Name: "uplink"}}
	uplink := fastCheck("uplink", state.Check{Interface: "up0"})
	uplink.Interval = time.Hour
	_, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{uplink}})
	s.Must(err)
	const lease = 4 * time.Second
	s.vipctl(s.Nodes[0], "profile", "--lease", lease.String(), "--renew", "800ms")
	time.Sleep(lease) // Successors do not claim a new address at once.

	w := s.watch(web4)
	s.step("a tracked interface loses its carrier", func(s *scenario) {
		holder := s.holder("web")
		s.ip(holder, "link", "set", "far0", "down")
		w.awaitTakeover("web", holder, web4)
		s.ip(holder, "link", "set", "far0", "up")
		s.awaitCheck("uplink", holder, "ok")
	})
	s.step("the daemon crashes", func(s *scenario) {
		holder := s.holder("web")
		for _, n := range s.Except(holder) {
			s.awaitEligible("web", n)
		}
		s.vipctl(holder, "status", "--wait")
		at := time.Now()
		s.Must(holder.Kill())
		w.awaitTakeover("web", holder, web4)
		if took := time.Since(at); took > lease/2 {
			s.Errorf("the takeover took %v", took)
		}
	})
}
