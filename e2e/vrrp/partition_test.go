package vrrp

import (
	"context"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/e2e/lab"
)

var partitionFlavour = flavour{
	section: state.VRRP{Version: 3, AdvertInt: 500 * time.Millisecond}, address: "10.9.0.50/24",
	lines: "  version 3\n  advert_int 0.5\n",
}

// A client that was partitioned together with a keepalived of lower priority soon reaches the cluster again, even
// though the cluster never receives that keepalived's adverts.
func TestClientFindsCluster(t *testing.T) {
	t.Parallel()
	f := partitionFlavour
	s := formCluster(t, 1)
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	s.peer.start(instance("  priority 60\n"+f.lines, f.address))
	s.checkClientRecovers(f, s.Nodes[0].Host, 5*time.Second, 60,
		func() { s.peer.awaitLog("Entering MASTER STATE", 1) }, func() { s.peer.awaitLog("Entering BACKUP STATE", 2) })
}

// A client that was partitioned from a keepalived of higher priority soon reaches that keepalived again.
func TestClientFindsKeepalived(t *testing.T) {
	t.Parallel()
	f := partitionFlavour
	s := formCluster(t, 1)
	s.peer.start(instance("  priority 200\n"+f.lines, f.address))
	s.peer.awaitLog("Entering MASTER STATE", 1)
	s.apply(group(f.section, f.address))
	s.awaitState("BACKUP")
	s.checkClientRecovers(f, s.peer.host, 0, 100, func() { s.awaitState("MASTER") }, func() { s.awaitState("BACKUP") })
}

// checkClientRecovers cuts off the stronger router until the weaker one has taken over. After the partition heals and
// the weaker router has yielded, the client must reach the address within allowed.
func (s *scenario) checkClientRecovers(
	f flavour, stronger *lab.Host, allowed time.Duration, weaker uint8, awaitTakeover, awaitYield func(),
) {
	s.Helper()
	listener, began := s.listen(), time.Now()
	s.Must(s.Lab.Partition([]*lab.Host{stronger}, append(s.Lab.Hosts, s.Lab.Client)))
	awaitTakeover()
	s.awaitPing(f)
	// Wait for the end of the announcements that follow a takeover.
	time.Sleep(time.Until(began.Add(5500 * time.Millisecond)))
	listener.reset()
	s.Await("the weaker router advertises", func(context.Context) error { return listener.checkReceived(weaker) })
	s.Must(s.Lab.Heal()) // The stronger router now advertises first.
	awaitYield()
	at := time.Now()
	s.awaitPing(f)
	took := time.Since(at)
	s.Logf("the client reached the VIP after %v", took.Round(time.Millisecond))
	if took > allowed+slack {
		s.Errorf("the client reached the VIP after %v", took)
	}
}

// awaitPing waits until the client's own kernel, with its neighbour table, reaches the address.
func (s *scenario) awaitPing(f flavour) {
	s.Helper()
	s.Await("the client reaches "+f.address, func(ctx context.Context) error {
		return s.Lab.Client.Command(ctx, "ping", "-c", "1", "-W", "0.2", f.addr().String()).Run()
	})
}
