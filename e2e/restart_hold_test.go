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

// holdDuration is the maximum duration of the restart.
const holdDuration = 6 * time.Second

// restartHold extends a node's lease for a restart.
func (s *scenario) restartHold(n *harness.Node) {
	s.Helper()
	result, err := api.Call(s.Wait(), n.Client, api.RestartHoldRequest{Duration: holdDuration})
	s.Must(err)
	if !s.reportsHold(n) {
		s.Errorf("%s does not warn of the hold: %q", n, s.status(n).Conditions)
	}
	if result.Left <= holdDuration/2 || result.Left > holdDuration {
		s.Errorf("%s has %v left of a hold of %v", n, result.Left, holdDuration)
	}
}

// reportsHold reports whether a node's status mentions a restart-hold.
func (s *scenario) reportsHold(n *harness.Node) bool {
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
	w.awaitHeld("web", n, web4, web6)
	generation := s.generation("web")
	at := time.Now()
	w.step("%s gets a restart-hold of %v", n, holdDuration)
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
	w.awaitHeld("web", n, web4, web6)
	w.step("the hold ends")
	<-time.After(time.Until(at.Add(holdDuration + time.Second)))
	s.awaitHealthy()
	w.awaitHeld("web", n, web4, web6)
	s.Await("the hold's warning clears", func(context.Context) error {
		if s.reportsHold(n) {
			return errors.New("the status still reports the hold")
		}
		return nil
	})
	w.checkUninterrupted(web4, at)
	w.checkUninterrupted(web6, at)
	if now := s.generation("web"); now != generation {
		s.Errorf("web moved: generation changed from %d to %d", generation, now)
	}
	other := s.Except(n)[0]
	w.step("failover from %s is as fast as before, although %s, which granted the long lease, just restarted", n, other)
	s.Must(other.Kill())
	s.Must(other.Restart(s.Wait()))
	s.awaitHealthy()
	failed := time.Now()
	s.Must(n.Kill())
	w.awaitTakeover("web", n, web4, web6)
	w.checkDowntime(web4, failed, failoverLimit)
}

// generation returns the generation of a group's assignment.
func (s *scenario) generation(group string) (generation uint64) {
	s.Helper()
	s.Must(s.AwaitGroup(s.Wait(), group, "is known", func(g api.GroupStatus) bool {
		generation = g.Generation
		return true
	}))
	return generation
}

// If the restarted daemon cannot resume the held lease, it releases the lease, and other nodes take over at once.
func TestRestartHoldAbandoned(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	w := s.watch(web4, web6)
	at := time.Now()
	s.restartHold(n)
	s.Must(n.Terminate(s.Wait()))
	w.step("another program removes the fence of %s", n)
	for _, family := range []string{"arp", "inet"} {
		if out, err := n.Host.Command(s.Context(), "nft", "delete", "table", family, "vipd").CombinedOutput(); err != nil {
			s.Fatalf("nft: %v: %s", err, out)
		}
	}
	w.step("%s starts", n)
	s.Must(n.Restart(s.Wait()))
	s.awaitHealthy()
	w.awaitServed("", web4, web6)
	w.checkDowntime(web4, at, holdDuration/2)
	next := s.holder("web")
	w.awaitHeld("web", next, web4, web6)
	if s.hasAddress(n, web4) != (next == n) {
		s.Errorf("%s holds web; %s has its address: %v", next, n, s.hasAddress(n, web4))
	}
}

// A witness cannot remove what its predecessor has left on the host, so no other node may serve before that lease has ended.
func TestHolderRestartsAsAWitness(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.holder("web")
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	s.restartHold(n)
	w.step("%s restarts as a witness", n)
	s.Must(n.Terminate(s.Wait()))
	s.editNodeFile(n, "listen:", "witness: true\nlisten:")
	s.Must(n.Start(s.Wait()))
	s.awaitCondition(n, condition.NodeUnfit, n.Name)
	w.awaitTakeover("web", n, web4, web6)
	w.observe(time.Second) // The watch fails the test if it has seen two holders.
}
