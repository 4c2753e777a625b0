package e2e

import (
	"context"
	"errors"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

const (
	// hold is the maximum duration of the restart.
	hold = 6 * time.Second
	// unnoticed limits the interruption by a restart during a restart-hold. The path of the packets does not change.
	unnoticed = 20 * time.Millisecond
)

// restartHold extends a node's lease for a restart.
func (s *scenario) restartHold(n *harness.Node) {
	s.Helper()
	result, err := api.Call(s.Wait(), n.Client, api.RestartHoldRequest{Duration: hold})
	s.Must(err)
	if !s.warned(n) {
		s.Errorf("%s does not warn of the hold: %q", n, s.status(n).Conditions)
	}
	if result.Left <= hold/2 || result.Left > hold {
		s.Errorf("%s has %v left of a hold of %v", n, result.Left, hold)
	}
}

// warned reports whether a node's status mentions a restart-hold.
func (s *scenario) warned(n *harness.Node) bool {
	s.Helper()
	return harness.HasCondition(s.status(n), condition.RestartHold, "")
}

// A restart during a restart-hold causes no interruption, and the holder does not change.
func TestRestartHold(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.leader()
	s.move("web", n)
	w := s.watch(web4, web6)
	w.held("web", n, web4, web6)
	serial := s.serial("web")
	at := time.Now()
	w.step("%s is told to hold for %v", n, hold)
	s.restartHold(n)
	w.step("%s is stopped", n)
	s.Must(n.Terminate(s.Wait()))
	if !s.hasAddress(n, web4) || !s.hasAddress(n, web6) {
		s.Errorf("%s lost addresses when it stopped", n)
	}
	<-time.After(time.Second)
	w.step("%s starts again", n)
	s.Must(n.Restart(s.Wait()))
	s.awaitHealthy()
	w.held("web", n, web4, web6)
	w.step("the hold ends")
	<-time.After(time.Until(at.Add(hold + time.Second)))
	s.awaitHealthy()
	w.held("web", n, web4, web6)
	s.Await("the hold is forgotten", func(context.Context) error {
		if s.warned(n) {
			return errors.New("the status speaks of it")
		}
		return nil
	})
	w.shorter(web4, at, unnoticed)
	w.shorter(web6, at, unnoticed)
	if now := s.serial("web"); now != serial {
		s.Errorf("web changed hands: serial %d, then %d", serial, now)
	}
	other := s.Except(n)[0]
	w.step("%s can fail over as before, even if %s, which granted so long a lease, has just started", n, other)
	s.Must(other.Kill())
	s.Must(other.Restart(s.Wait()))
	s.awaitHealthy()
	s.Must(n.Kill())
	failed := time.Now()
	w.taken("web", n, web4, web6)
	w.shorter(web4, failed, failoverLimit)
}

// serial returns the serial of a group's assignment.
func (s *scenario) serial(group string) (serial uint64) {
	s.Helper()
	s.Must(s.AwaitGroup(s.Wait(), group, "is known", func(g api.GroupStatus) bool {
		serial = g.Generation
		return true
	}))
	return serial
}

// If the restarted daemon cannot resume the held lease, it releases the lease, and other nodes take over at once.
func TestRestartHoldGivenUp(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	w := s.watch(web4, web6)
	at := time.Now()
	s.restartHold(n)
	s.Must(n.Terminate(s.Wait()))
	w.step("somebody removes the fence of %s", n)
	for _, family := range []string{"arp", "inet"} {
		if out, err := n.Host.Command(s.Context(), "nft", "delete", "table", family, "vipd").CombinedOutput(); err != nil {
			s.Fatalf("nft: %v: %s", err, out)
		}
	}
	w.step("%s starts", n)
	s.Must(n.Restart(s.Wait()))
	s.awaitHealthy()
	w.answered("", web4, web6)
	if took := time.Since(at); took > hold {
		s.Errorf("web came back %v after a hold of %v began", took, hold)
	}
	next := s.holder("web")
	w.held("web", next, web4, web6)
	if s.hasAddress(n, web4) != (next == n) {
		s.Errorf("%s holds web; %s has its address: %v", next, n, s.hasAddress(n, web4))
	}
}
