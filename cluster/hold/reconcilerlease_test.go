package hold

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
)

func TestEverythingGoesWithThePromises(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.fence.Shut()
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"block 10.0.0.1", "stop 10.0.0.1", "set"}, actions)
	clustertest.Diff(t, "done", true, done)
}

// What was held by earlier promises is taken anew.
func TestNewPromisesOpenAnEmptyFence(t *testing.T) {
	s := sceneHolding(t, "10.0.0.1/24")
	s.fence.Shut()
	s.promiseAssigned()
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"block 10.0.0.1", "raise", "hold 10.0.0.1", "announce 10.0.0.1"}, actions)
	clustertest.Diff(t, "done", true, done)
}

// Without promises the fence is opened only for groups with a quorum-loss fallback.
func TestHoldsWithoutALease(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24"), clustertest.Group("db", "10.0.0.2/24")))
	s.commit(clustertest.Give(s.raft.View(), "a", "web", "db"))
	s.alone(FallbackPriorities{"web": 100})
	s.step()
	s.fence.AllowWithoutLease(s.raft.View().Groups["web"].IPs(), s.clock.now.Add(time.Hour))
	done, actions := s.step()
	clustertest.Diff(t, "actions", []string{"raise", "hold 10.0.0.1", "set 10.0.0.1/24", "announce 10.0.0.1"}, actions)
	clustertest.Diff(t, "done", true, done)
	clustertest.Diff(t, "takeovers for the history", 0, len(s.tookOver))
	s.alone(nil)
	s.fence.EndWithoutLease()
	_, actions = s.step()
	clustertest.Diff(t, "actions when that is over", []string{"block 10.0.0.1", "stop 10.0.0.1", "set"}, actions)
}

// A step for each datagram of promises would make the takeover of a thousand addresses three times as long.
func TestPromisesThatKeepComingAreTakenTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var addresses, prefixes []string
		for ip := netip.MustParseAddr("10.0.0.1"); len(addresses) < 5*promise.PerDatagram; ip = ip.Next() {
			addresses, prefixes = append(addresses, ip.String()), append(prefixes, ip.String()+"/16")
		}
		s := newScene(t)
		s.commit(clustertest.Groups(clustertest.Group("web", prefixes...)))
		s.commit(clustertest.Give(s.raft.View(), "a", "web"))
		clustertest.Runs(t, s.reconciler.Run)
		synctest.Wait()
		before := s.host.looks
		for datagram := range slices.Chunk(addresses, promise.PerDatagram) {
			s.promise(datagram...)
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		time.Sleep(2 * gatherGap)
		synctest.Wait()
		clustertest.Diff(t, "addresses on the host", len(addresses), len(s.host.have))
		clustertest.Diff(t, "steps that changed it", 2, s.host.looks-before)
	})
}
