package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// A standby sends nothing on an interface that has the holder's MAC address, or whose groups have `probe: false`. That
// includes `vipctl apply` and `vipctl doctor`.
func TestLongStandbyIsQuiet(t *testing.T) {
	t.Parallel()
	for name, sharedMAC := range map[string]bool{"shared MAC address": true, "probe false": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
			s.awaitHealthy()
			holder, standby := s.Nodes[0], s.Nodes[1]
			for _, n := range []*harness.Node{holder, standby} {
				s.Must(n.Host.Command(s.Wait(), "sysctl", "-qw", "net.ipv6.conf.eth0.disable_ipv6=1").Run())
				s.ip(n, "address", "flush", "dev", "eth0")
				if sharedMAC {
					s.ip(n, "link", "set", "eth0", "address", "02:00:00:00:00:77")
				}
			}
			group := func(name, address string, priority int) state.Group {
				g := harness.Group(name, address)
				g.Probe = sharedMAC
				g.Nodes = []string{holder.Name, standby.Name}
				g.Priorities = map[string]int{holder.Name: 2 * priority, standby.Name: priority}
				return g
			}
			before := s.framesSent(standby)
			uplink := group("uplink", web4.String()+"/24", 100)
			s.apply(uplink)
			w := s.watch(web4)
			w.awaitServed("", web4)

			// The doctor looks for other users of an address that no node holds.
			_, err := s.Apply(s.Wait(), uplink, group("unheld", "10.9.0.77/24", 0))
			s.Must(err)
			s.Await("the standby knows both groups", func(ctx context.Context) error {
				status, err := standby.Status(ctx)
				if err == nil && (len(status.Groups) != 2 || status.Groups[1].Holder != holder.Name) {
					return fmt.Errorf("the groups are %+v", status.Groups)
				}
				return err
			})
			s.runDoctor(standby)
			w.observe(time.Second) // long enough for three hellos
			if after := s.framesSent(standby); after != before {
				t.Errorf("the standby's count of sent frames rose from %d to %d", before, after)
			}
		})
	}
}

// framesSent returns the number of frames that a node's host has sent on eth0.
func (s *scenario) framesSent(n *harness.Node) (count uint64) {
	s.Helper()
	s.Must(n.Host.Do(func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil {
			count = link.Attrs().Statistics.TxPackets
		}
		return err
	}))
	return count
}
