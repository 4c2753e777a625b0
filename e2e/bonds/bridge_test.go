package bonds

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// hypervisor gives a host a bridge with a bond and a guest, as Proxmox does.
func hypervisor(h *lab.Host) (string, error) {
	if _, err := h.AddPort("eth2"); err != nil {
		return "", err
	}
	return "", ipBatch(h.Namespace,
		"address flush dev eth0", "link set eth0 down",
		"link add bond0 type bond mode active-backup miimon 20", "link set eth0 master bond0", "link set eth2 master bond0",
		"link add vmbr0 address "+h.MAC.String()+" up type bridge", "link set bond0 master vmbr0 up",
		"link add guest up type veth peer name tap0", "link set tap0 master vmbr0 up",
		fmt.Sprintf("address add 192.168.1.%d/24 dev vmbr0", 9+h.MAC[5]))
}

// A VIP on a bridge is as healthy as the bond below it. The cluster has its own network, so the lease notices nothing.
func TestHostsBridgeOnBond(t *testing.T) {
	s := formCluster(t, harness.Options{Nodes: 2, Profile: "wan", Backbone: true, Prepare: hypervisor})
	node1, node2 := s.Nodes[0], s.Nodes[1]
	s.ip(s.Lab.Client.Namespace, "address add 192.168.1.200/24 dev eth0")
	group := harness.Group("web") // Without probes, only the state of the links can move it.
	group.Interface = "vmbr0"
	group.Addresses = []state.Address{{Prefix: netip.PrefixFrom(webVIP, 24), Interface: "vmbr0"}}
	group.Priorities = map[string]int{"node1": 110}
	_, err := api.Call(s.Wait(), node1.Client, api.ApplyRequest{Groups: []state.Group{group}})
	s.Must(err)
	s.Must(s.AwaitHolder(s.Wait(), "web", node1))
	w := s.watch()
	s.awaitBond(node1, "bond0", "two usable links", usable(2))
	s.checkContains(s.vipctl(node1, "bond"), "bridge on bond0")
	awaitCondition := func(code condition.Code) {
		s.Await("status has "+string(code), func(ctx context.Context) error {
			status, err := node2.Status(ctx)
			if err == nil && !status.Conditions.Has(code, node1.Name) {
				err = fmt.Errorf("conditions = %q", status.Conditions)
			}
			return err
		})
	}

	before := s.assignment()
	s.Must(node1.Host.Port.CutCarrier())
	awaitCondition(condition.BondDegraded)
	s.checkContains(s.vipctl(node1, "bond"), "eth0: no carrier")
	s.Must(w.Await(s.Wait(), webVIP, node1.Name))
	if after := s.assignment(); after != before {
		t.Errorf("one lost link has moved the group: %s, before %s", after, before)
	}

	unplugged := time.Now()
	s.Must(node1.Host.ExtraPorts[0].CutCarrier())
	s.Must(w.Await(s.Wait(), webVIP, node2.Name))
	if downtime := longestOutage(w, unplugged); downtime > moveLimit {
		t.Errorf("downtime after the loss of both links = %v, want at most %v", downtime, moveLimit)
	}
	awaitCondition(condition.SegmentIsolated)

	s.Must(node1.Host.Port.Repair())
	s.Must(node1.Host.ExtraPorts[0].Repair())
	s.Must(w.Await(s.Wait(), webVIP, node1.Name))
	s.checkNoSplitBrain(w)
}
