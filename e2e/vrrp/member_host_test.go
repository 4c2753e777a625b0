package vrrp

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// The fence blocks a keepalived that runs on a member's own host. The cluster therefore keeps the addresses, whatever
// that keepalived's priority, and reports the host. keepalived takes over once the member has left the cluster.
func TestKeepalivedOnMemberHost(t *testing.T) {
	t.Parallel()
	f := flavours[1]
	s := formCluster(t, 3)
	g := group(f.section, f.address)
	g.Priorities = map[string]int{"node1": 120}
	s.apply(g)
	s.awaitState("MASTER")
	w := s.watch(f.addr())
	w.awaitServed("node1")

	other := s.Nodes[1]
	k := &keepalived{scenario: s, host: other.Host}
	k.start(instance("  priority 200\n"+f.lines, f.address))
	k.awaitLog("Entering MASTER STATE", 1)
	k.awaitLog("Entering BACKUP STATE", 2)
	before := s.awaitRouter("outranks keepalived", func(v api.VRRPStatus) bool {
		return v.State == "MASTER" && v.Priority == 201
	})
	awaitCondition := func(text string, wanted bool) {
		s.Await("the status is updated", func(ctx context.Context) error {
			status, err := s.Nodes[0].Status(ctx)
			if err == nil && strings.Contains(status.Conditions.String(), text) != wanted {
				err = errors.New(status.Conditions.String())
			}
			return err
		})
	}
	awaitCondition("foreign_vrrp (Another VRRP daemon is running on node2)", true)
	without := g
	without.VRRP = nil
	result, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{without}, DryRun: true})
	s.Must(err)
	if len(result.Warnings) != 1 || !strings.Contains(result.Warnings[0], "VRRP daemon is running on node2") {
		t.Errorf("warnings for removing VRRP = %q, want one about node2", result.Warnings)
	}
	s.awaitRouter("keeps advertising", func(v api.VRRPStatus) bool { return v.Sent > before.Sent+20 })
	if n := k.masters(); n != 1 {
		t.Errorf("keepalived was master %d times", n)
	}
	r := w.probe.Report()
	for _, outage := range r.Address(f.addr()).Echo.Outages {
		t.Logf("downtime = %v", outage.Duration)
		// Members report other VRRP daemons on their hosts once per second.
		if d := outage.Duration - outage.Stalled; d > time.Second+slack {
			t.Errorf("downtime = %v", d)
		}
	}

	t.Log("vipd stops on keepalived's host, and the cluster keeps the addresses")
	s.Must(other.Terminate(s.Wait()))
	before = s.awaitState("MASTER")
	s.awaitRouter("keeps advertising", func(v api.VRRPStatus) bool {
		return v.State == "MASTER" && v.Priority == 201 && v.Sent > before.Sent+20
	})
	awaitCondition("another program runs virtual router 51 with priority 200", true)
	s.Must(other.Restart(s.Wait()))
	s.Must(s.AwaitHealthy(s.Wait()))

	t.Log("the host leaves the cluster, and keepalived takes over")
	w.left = map[string]time.Time{other.Name: time.Now()}
	s.Must(api.Do(s.Wait(), other.Client, api.LeaveRequest{}))
	w.awaitServed(other.Name)
	awaitCondition("another program", false)
	awaitCondition("foreign_vrrp", false)
	k.stop()
	s.awaitRouter("has its own priority", func(v api.VRRPStatus) bool { return v.State == "MASTER" && v.Priority == 120 })
}
