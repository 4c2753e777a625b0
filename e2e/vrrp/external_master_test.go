package vrrp

import (
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// While an external router is master, the cluster refuses to drop its VRRP section without --force, because it would
// then serve the addresses too.
func TestVRRPCannotBeRemovedUnderExternalMaster(t *testing.T) {
	t.Parallel()
	f := flavours[1]
	s := formCluster(t, 1)
	s.apply(group(f.section, f.address))
	s.awaitState("MASTER")
	s.peer.start(instance("  priority 200\n"+f.lines, f.address))
	s.awaitState("BACKUP")
	w := s.watch(f.addr())
	w.awaitServed(s.peer.host.Name)
	without := group(f.section, f.address)
	renumbered := group(f.section, f.address)
	without.VRRP = nil
	renumbered.VRRP.RouterID = 52
	for _, r := range []api.ApplyRequest{
		{Groups: []state.Group{without}}, {Partial: true, Groups: []state.Group{renumbered}},
		{Partial: true, Delete: []string{"web"}},
	} {
		_, err := api.Call(s.Wait(), s.Nodes[0].Client, r)
		if err == nil || !strings.Contains(err.Error(),
			"group web: "+s.peer.host.IPv4.Addr().String()+" is master of virtual router 51") {
			t.Errorf("apply %+v = %v, want a refusal that names the master", r, err)
		}
	}
	_, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Partial: true, Delete: []string{"web"}, Force: true})
	s.Must(err)

	s.apply(group(f.section, f.address))
	s.awaitState("BACKUP")
	s.peer.stop()
	s.awaitState("MASTER")
	s.apply(without)
	w.awaitServed(s.Nodes[0].Name)
}
