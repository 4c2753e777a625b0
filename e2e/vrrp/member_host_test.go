package vrrp

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

// The fence blocks a keepalived that runs on a member's own host. The cluster therefore keeps the addresses, whatever
// that keepalived's priority, and reports the host. keepalived takes over once the member has left the cluster.
func TestKeepalivedOnMemberHost(t *testing.T) {
	t.Parallel()
	f := flavours[1]
	s := form(t, 3)
	g := group(f.section, f.address)
	g.Priorities = map[string]int{"node1": 120}
	s.apply(g)
	s.becomes("MASTER")
	w := s.watch(f.addr())
	w.answered("node1")

	other := s.Nodes[1]
	k := &keepalived{scenario: s, host: other.Host}
	k.start(instance("  priority 200\n"+f.lines, f.address))
	k.said("Entering MASTER STATE", 1)
	k.said("Entering BACKUP STATE", 2)
	before := s.router("outranks it", func(v api.VRRPStatus) bool { return v.State == "MASTER" && v.Priority == 201 })
	warns := func(text string, wanted bool) {
		s.Await("status says so", func(ctx context.Context) error {
			status, err := s.Nodes[0].Status(ctx)
			if err == nil && strings.Contains(status.Conditions.String(), text) != wanted {
				err = errors.New(status.Conditions.String())
			}
			return err
		})
	}
	warns("foreign_vrrp (Another VRRP daemon is running on node2)", true)
	without := g
	without.VRRP = nil
	result, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{without}, DryRun: true})
	s.Must(err)
	if len(result.Warnings) != 1 || !strings.Contains(result.Warnings[0], "VRRP daemon is running on node2") {
		t.Errorf("before VRRP ends, apply warns %q", result.Warnings)
	}
	s.router("still does", func(v api.VRRPStatus) bool { return v.Sent > before.Sent+20 })
	if n := k.masters(); n != 1 {
		t.Errorf("keepalived was master %d times", n)
	}
	r := w.probe.Report()
	for _, silence := range r.Address(f.addr()).Echo.Outages {
		t.Logf("nobody answered for %v", silence.Duration)
		if d := silence.Duration - silence.Stalled; d > time.Second+loaded { // members report each second what runs on their hosts
			t.Errorf("nobody answered for %v", d)
		}
	}

	t.Log("vipd stops there, and the cluster still has the addresses")
	s.Must(other.Terminate(s.Wait()))
	before = s.becomes("MASTER")
	s.router("goes on", func(v api.VRRPStatus) bool {
		return v.State == "MASTER" && v.Priority == 201 && v.Sent > before.Sent+20
	})
	warns("another program runs virtual router 51 with priority 200", true)
	s.Must(other.Restart(s.Wait()))
	s.Must(s.AwaitHealthy(s.Wait()))

	t.Log("it leaves the cluster, and keepalived has them")
	w.left = map[string]time.Time{other.Name: time.Now()}
	s.Must(api.Do(s.Wait(), other.Client, api.LeaveRequest{}))
	w.answered(other.Name)
	warns("another program", false)
	warns("foreign_vrrp", false)
	k.stop()
	s.router("has its own priority", func(v api.VRRPStatus) bool { return v.State == "MASTER" && v.Priority == 120 })
}
