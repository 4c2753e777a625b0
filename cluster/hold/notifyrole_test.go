package hold

import (
	"testing"

	"vipd/cluster/placement"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// notifierOf returns the notifier of node a, which has a lease.
func notifierOf(t *testing.T) *NotifyController {
	t.Helper()
	s := newScene(t)
	idle(s.reconciler.Keeper).setInTouch(true)
	return NewNotifyController(s.reconciler.Base, script.NewRunner(script.Policy{}), s.reconciler.Keeper, s.reconciler)
}

// What a node is to a group that it does not carry.
func TestInactiveRole(t *testing.T) {
	r := notifierOf(t)
	g := &state.Group{Name: "web"}
	for _, tt := range []struct {
		name, holder string
		vrrp, lost   bool
		health       placement.NodeHealth
		role         notifyRole
		reason       string
	}{
		{"another holds it", "b", false, false, placement.NodeHealth{}, roleBackup, "moved"},
		{"not here yet", "a", false, false, placement.NodeHealth{}, roleBackup, "its addresses are not here yet"},
		{"a router outside", "a", true, false, placement.NodeHealth{}, roleBackup, "its virtual router is not master"},
		{"no lease", "a", false, true, placement.NodeHealth{}, roleFault, "it has no lease from a majority"},
		{"no lease and no holder", "b", false, true, placement.NodeHealth{}, roleFault, "it has no lease from a majority"},
		{"ill", "a", false, false, placement.NodeHealth{Ineligible: map[string]string{"web": "check x fails"}}, roleFault, "check x fails"},
		{"ill for another group", "b", false, false, placement.NodeHealth{Ineligible: map[string]string{"db": "check x fails"}}, roleBackup, "moved"},
		{"not known", "b", false, false, placement.NodeHealth{Unknown: map[string]string{"web": "it has not run check x yet"}}, "", "moved"},
		{"stopping", "b", false, false, placement.NodeHealth{Unfit: "x", Stopping: true, Ineligible: map[string]string{"web": "x"}}, roleStop, "its daemon stops"},
		{"unfit", "b", false, false, placement.NodeHealth{Unfit: "it cannot read"}, roleFault, "it cannot read"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			idle(r.keeper).setInTouch(!tt.lost)
			g.VRRP = nil
			if tt.vrrp {
				g.VRRP = &state.VRRP{}
			}
			view := &state.State{Assignments: map[string]*state.Assignment{"web": {Holder: tt.holder, Generation: 7, Reason: state.Reason{Detail: "moved"}}}}
			m := r.transition(view, g, ActiveGroups{}, tt.health)
			if m.Role != tt.role || m.Reason != tt.reason || m.Generation != 7 {
				t.Errorf("it is %q with serial %d, because %s", m.Role, m.Generation, m.Reason)
			}
		})
	}
}

// Who would not take over is in FAULT: a drained node, and one without a lease, unless VRRP may decide then.
func TestRoleOfNodesThatWouldNotTakeOver(t *testing.T) {
	r := notifierOf(t)
	g := &state.Group{Name: "web"}
	a := &state.Node{Name: "a"}
	view := &state.State{Nodes: map[string]*state.Node{"a": a}, Assignments: map[string]*state.Assignment{"web": {Holder: "b", Reason: state.Reason{Detail: "moved"}}}}
	is := func(role notifyRole, reason string) {
		t.Helper()
		if m := r.transition(view, g, ActiveGroups{}, placement.NodeHealth{}); m.Role != role || m.Reason != reason {
			t.Errorf("it is %q, because %s; want %q, because %s", m.Role, m.Reason, role, reason)
		}
	}
	is(roleBackup, "moved")
	a.Drained = true
	is(roleFault, "it is drained")
	a.Drained = false
	is(roleBackup, "moved")
	idle(r.keeper).setInTouch(false)
	is(roleFault, "it has no lease from a majority")
	g.OnQuorumLoss = state.QuorumLossVRRP
	is(roleBackup, "it has no lease from a majority, and is not VRRP's master")
}

// A holder that stops gives its addresses up before its report says why. It is no BACKUP in between.
func TestRoleOfAHolderThatStops(t *testing.T) {
	r := notifierOf(t)
	r.addresses.Stop(true)
	view := &state.State{Assignments: map[string]*state.Assignment{"web": {Holder: "a"}}}
	if m := r.transition(view, &state.Group{Name: "web"}, ActiveGroups{}, placement.NodeHealth{}); m.Role != roleStop {
		t.Errorf("it is %q, because %s", m.Role, m.Reason)
	}
}

// A node has the addresses before the log says so. Its scripts wait for that, since the serial is their fencing token.
func TestMasterHasTheSerialOfItsTakeover(t *testing.T) {
	r := notifierOf(t)
	g := &state.Group{Name: "web"}
	for _, tt := range []struct {
		name, holder string
		active       ActiveGroups
		role         notifyRole
		serial       uint64
	}{
		{"the log has it for another", "b", ActiveGroups{Groups: map[string]uint64{"web": 7}}, "", 7},
		{"the addresses are here by an older serial", "a", ActiveGroups{Groups: map[string]uint64{"web": 6}}, "", 7},
		{"all is known", "a", ActiveGroups{Groups: map[string]uint64{"web": 7}}, roleMaster, 7},
		{"without a lease", "b", ActiveGroups{Groups: map[string]uint64{"web": 7}, WithoutLease: true}, roleMaster, 0},
	} {
		view := &state.State{Assignments: map[string]*state.Assignment{"web": {Holder: tt.holder, Generation: 7}}}
		if m := r.transition(view, g, tt.active, placement.NodeHealth{}); m.Role != tt.role || m.Generation != tt.serial {
			t.Errorf("%s: it is %q with serial %d", tt.name, m.Role, m.Generation)
		}
	}
}
