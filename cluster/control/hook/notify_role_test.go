package hook

import (
	"testing"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestRoles(t *testing.T) {
	why := map[string]string{"web": "check x fails"}
	served := map[string]uint64{"web": 7}
	type change func(*roleInput, *state.Group)
	for _, tt := range []struct {
		name       string
		holder     string
		change     change
		role       role
		generation uint64
		reason     string
	}{
		{"holder", "a", func(in *roleInput, _ *state.Group) { in.active.Groups = served }, roleMaster, 7, "moved"},
		{
			"takeover that the log lacks", "b", func(in *roleInput, _ *state.Group) { in.active.Groups = served },
			roleMaster, 0, "the node was next in line",
		},
		{
			"fallback", "b",
			func(in *roleInput, _ *state.Group) {
				in.active = serving.ActiveGroups{Groups: served, WithoutLease: true}
			},
			roleMaster, 0, "the node lost quorum and is the VRRP master",
		},
		{"standby", "b", func(*roleInput, *state.Group) {}, roleBackup, 7, "moved"},
		{"not granted", "a", func(*roleInput, *state.Group) {}, roleBackup, 7, "the addresses have not been granted yet"},
		{
			"external master", "a", func(_ *roleInput, g *state.Group) { g.VRRP = &state.VRRP{} },
			roleBackup, 7, "the virtual router is not MASTER",
		},
		{
			"no lease", "a", func(in *roleInput, _ *state.Group) { in.hasLease = false }, roleBackup, 7,
			"the node has no lease",
		},
		{"no lease, with the fallback", "b", func(in *roleInput, g *state.Group) {
			in.hasLease = false
			g.OnQuorumLoss = state.QuorumLossVRRP
		}, roleBackup, 7, "the node has no lease and is not the VRRP master"},
		{
			"ineligible", "a", func(in *roleInput, _ *state.Group) { in.fitness.Ineligible = why }, roleFault, 7,
			"check x fails",
		},
		{
			"unfit", "b", func(in *roleInput, _ *state.Group) { in.fitness.Unfit = "no netlink" }, roleFault, 7,
			"no netlink",
		},
		{
			"drained", "b", func(in *roleInput, _ *state.Group) { in.view.Nodes["a"].Drained = true },
			roleBackup, 7, "the node is drained",
		},
		{"check not run yet", "b", func(in *roleInput, _ *state.Group) { in.fitness.Unknown = why }, roleUnknown, 7, ""},
		{
			"stopping", "a", func(in *roleInput, _ *state.Group) { in.active.Stopping = true }, roleStop, 7,
			"the daemon is stopping",
		},
		{"releasing", "b", func(in *roleInput, _ *state.Group) {
			in.active.Handovers = map[string]serving.Handover{"web": serving.Releasing}
		}, roleUnknown, 7, ""},
	} {
		g := &state.Group{Name: "web"}
		assignment := &state.Assignment{Holder: tt.holder, Generation: 7, Reason: state.Reason{Detail: "moved"}}
		in := roleInput{node: "a", hasLease: true, view: &state.State{
			Nodes:       map[string]*state.Node{"a": {Name: "a"}},
			Assignments: map[string]*state.Assignment{"web": assignment},
		}}
		tt.change(&in, g)
		got := in.transition(g)
		want := []any{tt.role, tt.generation, tt.reason}
		clustertest.Diff(t, tt.name, want, []any{got.role, got.generation, got.reason})
	}
}
